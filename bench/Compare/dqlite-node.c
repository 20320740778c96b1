// Runs one node of dqlite, which is a library. Usage: dqlite-node ID ADDRESS FOLDER [ELECTION_TIMEOUT_MS]
#include <arpa/inet.h>
#include <dqlite.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// dqlite's own function leaves Nagle's algorithm on, which delays some commits by 40 ms. Its usual host, go-dqlite, turns it off too.
static int connect_without_delay(void *unused, const char *address, int *fd) {
    struct sockaddr_in peer = {AF_INET, htons(atoi(strchr(address, ':') + 1)), {htonl(INADDR_LOOPBACK)}};
    *fd = socket(AF_INET, SOCK_STREAM, 0);
    if (setsockopt(*fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) || connect(*fd, (struct sockaddr *)&peer, sizeof peer)) {
        close(*fd);
        return DQLITE_ERROR;
    }

    return 0;
}

int main(int count, char **arguments) {
    dqlite_node *node;

    // The election timeout is 15 times the declared latency. With a busy timeout, concurrent writers wait in a queue instead of failing.
    if (dqlite_node_create(atoi(arguments[1]), arguments[2], arguments[3], &node) || dqlite_node_set_bind_address(node, arguments[2])
        || (count > 4 && dqlite_node_set_network_latency_ms(node, atoi(arguments[4]) / 15)) || dqlite_node_set_busy_timeout(node, 30000)
        || dqlite_node_set_connect_func(node, connect_without_delay, NULL) || dqlite_node_start(node)) {
        fprintf(stderr, "%s\n", dqlite_node_errmsg(node));
        return 1;
    }

    for (;;) pause();
}
