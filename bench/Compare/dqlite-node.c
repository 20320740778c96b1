// Runs one node of dqlite, which is a library. Usage: dqlite-node ID ADDRESS FOLDER [ELECTION_TIMEOUT_MS]
#include <dqlite.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int count, char **arguments) {
    dqlite_node *node;

    // The election timeout is 15 times the declared latency. With a busy timeout, concurrent writers wait in a queue instead of failing.
    if (dqlite_node_create(atoi(arguments[1]), arguments[2], arguments[3], &node) || dqlite_node_set_bind_address(node, arguments[2])
        || (count > 4 && dqlite_node_set_network_latency_ms(node, atoi(arguments[4]) / 15)) || dqlite_node_set_busy_timeout(node, 30000)
        || dqlite_node_start(node)) {
        fprintf(stderr, "%s\n", dqlite_node_errmsg(node));
        return 1;
    }

    for (;;) pause();
}
