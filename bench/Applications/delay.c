// Proxies on loopback that delay all data by the microseconds in the argument. Each line on standard input adds one, and has its address,
// its port and the server's port. The program answers with an empty line, and ends with its input.
//
// It is a program of its own, because a proxy in the client's process took so much processor time that PostgreSQL lost an eighth of its
// rate, and DistDb somewhat less.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { descriptors_max = 1 << 16, events_max = 64, chunk_bytes = 16 << 10 };

// Data on its way. The delay is constant, so the order of arrival is also the order of delivery. Without bytes, it ends the connection.
struct chunk {
  struct chunk *next;
  long due_ns;
  int to, length;
  char bytes[];
};

static struct chunk *first, **last = &first;
static int poller, partner_of[descriptors_max], server_port_of[descriptors_max], open_directions[descriptors_max];

static long now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000L + now.tv_nsec;
}

static struct sockaddr_in address_of(const char *host, int port) {
  return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = inet_addr(host)};
}

static void watch(int descriptor, int partner, int server_port) {
  struct epoll_event event = {.events = EPOLLIN, .data.fd = descriptor};
  if (descriptor >= descriptors_max || epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event)) err(1, "cannot watch a connection");
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  partner_of[descriptor] = partner;
  server_port_of[descriptor] = server_port;
  open_directions[descriptor] = 2;
}

static void add_proxy(void) {
  char host[16];
  int port, server_port, listener = socket(AF_INET, SOCK_STREAM, 0);
  if (scanf("%15s %d %d", host, &port, &server_port) != 3) exit(0);
  struct sockaddr_in own = address_of(host, port);
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(listener, (struct sockaddr *)&own, sizeof own) || listen(listener, SOMAXCONN)) err(1, "cannot listen on port %d", port);
  watch(listener, -1, server_port);
  puts("");
  fflush(stdout);
}

static void accept_client(int listener) {
  int client = accept(listener, NULL, NULL), server = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in address = address_of("127.0.0.1", server_port_of[listener]);
  if (client >= 0 && connect(server, (struct sockaddr *)&address, sizeof address) == 0) {
    watch(client, server, 0);
    watch(server, client, 0);
  } else {
    // The server has not started yet. The client sees a closed connection.
    close(client);
    close(server);
  }
}

static void receive(int from, long delay_ns) {
  static char buffer[chunk_bytes];
  int length = read(from, buffer, sizeof buffer);
  if (length <= 0) {
    length = 0;
    epoll_ctl(poller, EPOLL_CTL_DEL, from, NULL);
  }

  struct chunk *chunk = malloc(sizeof *chunk + length);
  *chunk = (struct chunk){.due_ns = now_ns() + delay_ns, .to = partner_of[from], .length = length};
  memcpy(chunk->bytes, buffer, length);
  *last = chunk;
  last = &chunk->next;
}

static void deliver_first(void) {
  struct chunk *chunk = first;
  int to = chunk->to, from = partner_of[to];
  if (chunk->length > 0) {
    // If the receiver has closed its connection, the other direction reports that to the sender.
    send(to, chunk->bytes, chunk->length, MSG_NOSIGNAL);
  } else if ((open_directions[from] = --open_directions[to]) > 0) {
    shutdown(to, SHUT_RDWR);
  } else {
    close(to);
    close(from);
  }

  first = chunk->next;
  last = first ? last : &first;
  free(chunk);
}

int main(int count, char **arguments) {
  if (count != 2) errx(2, "usage: delay MICROSECONDS");
  long delay_ns = atol(arguments[1]) * 1000;
  prctl(PR_SET_TIMERSLACK, 1000);
  poller = epoll_create1(0);
  watch(STDIN_FILENO, -1, 0);
  for (struct epoll_event events[events_max];;) {
    while (first && first->due_ns <= now_ns()) deliver_first();
    long left_ns = first ? first->due_ns - now_ns() : 1000000000L;
    struct timespec left = {left_ns / 1000000000L, left_ns > 0 ? left_ns % 1000000000L : 0};
    for (int i = epoll_pwait2(poller, events, events_max, &left, NULL) - 1; i >= 0; i--) {
      int descriptor = events[i].data.fd;
      if (descriptor == STDIN_FILENO) add_proxy();
      else if (server_port_of[descriptor]) accept_client(descriptor);
      else receive(descriptor, delay_ns);
    }
  }
}
