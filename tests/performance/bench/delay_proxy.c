/* SPDX-License-Identifier: MIT
 *
 * A TCP proxy on the loopback interface that simulates network latency and counts round trips.
 *
 *     delay_proxy SERVER_PORT MICROSECONDS
 *
 * It delays each direction by MICROSECONDS. It prints its own port, then answers each line of its
 * input with the number of round trips so far, and exits when the input ends.
 *
 * harness/proxy.c is not suitable here: it counts whole milliseconds, and it does not read from a
 * connection while a chunk is delayed.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND INT64_C(1000000000)

/* Indexes in `polled`. A connection takes two entries: the client's, then the server's socket. */
enum { INPUT, LISTENER, FIRST_SOCKET, MAX_SOCKETS = 512 };

/* Data that waits to be forwarded. An empty chunk closes the socket. */
typedef struct chunk {
    struct chunk *next;
    int64_t due_ns;
    int fd;
    size_t size;
    char data[];
} chunk;

static struct pollfd polled[MAX_SOCKETS];
static size_t polled_count = FIRST_SOCKET;
static bool awaits_reply[MAX_SOCKETS / 2];
static long round_trips;
static int64_t delay_ns;
/* All chunks have the same delay, so this list is ordered by the time at which they are due. */
static chunk *first, *last;

static _Noreturn void die(const char *operation)
{
    perror(operation);
    exit(1);
}

static int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * NS_PER_SECOND + t.tv_nsec;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static int listen_and_print_port(void)
{
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (fd < 0 || bind(fd, (struct sockaddr *)&address, size) || listen(fd, SOMAXCONN) ||
        getsockname(fd, (struct sockaddr *)&address, &size))
        die("delay_proxy: listen");
    printf("%d\n", ntohs(address.sin_port));
    return fd;
}

static void accept_client(uint16_t server_port)
{
    struct sockaddr_in address = loopback(server_port);
    int fds[2] = {accept(polled[LISTENER].fd, NULL, NULL), socket(AF_INET, SOCK_STREAM, 0)};
    size_t at = FIRST_SOCKET;

    while (at < polled_count && polled[at].fd >= 0)
        at += 2;
    if (at == MAX_SOCKETS || fds[0] < 0 || fds[1] < 0 ||
        connect(fds[1], (struct sockaddr *)&address, sizeof(address)))
        die("delay_proxy: add a connection");
    if (at == polled_count)
        polled_count += 2;
    awaits_reply[at / 2] = false;
    for (size_t i = 0; i < 2; i++) {
        setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        polled[at + i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
    }
}

static void enqueue(int fd, const char *data, size_t size)
{
    chunk *c = malloc(sizeof(*c) + size);

    if (!c)
        die("delay_proxy: allocate");
    *c = (chunk){.due_ns = now_ns() + delay_ns, .fd = fd, .size = size};
    memcpy(c->data, data, size);
    *(first ? &last->next : &first) = c;
    last = c;
}

static void receive(size_t from)
{
    static char buffer[1 << 16];
    size_t to = from ^ 1;
    bool from_client = from < to;
    ssize_t size = read(polled[from].fd, buffer, sizeof(buffer));

    if (size <= 0) {
        enqueue(polled[from].fd, "", 0);
        enqueue(polled[to].fd, "", 0);
        polled[from] = polled[to] = (struct pollfd){.fd = -1};
        return;
    }
    enqueue(polled[to].fd, buffer, (size_t)size);
    round_trips += !from_client && awaits_reply[from / 2];
    awaits_reply[from / 2] = from_client;
}

/* Returns the time until the next chunk is due. */
static struct timespec forward_due_chunks(void)
{
    while (first) {
        chunk *c = first;
        int64_t left = c->due_ns - now_ns();

        if (left > 0)
            return (struct timespec){left / NS_PER_SECOND, left % NS_PER_SECOND};
        /* If sending fails, the next read of that socket closes the connection. */
        if (c->size)
            send(c->fd, c->data, c->size, MSG_NOSIGNAL);
        else
            close(c->fd);
        first = c->next;
        free(c);
    }
    return (struct timespec){.tv_sec = 1};
}

int main(int argc, char **argv)
{
    char line[16];

    if (argc != 3) {
        fputs("usage: delay_proxy SERVER_PORT MICROSECONDS\n", stderr);
        return 2;
    }
    delay_ns = strtoll(argv[2], NULL, 10) * 1000;
    prctl(PR_SET_TIMERSLACK, 1); /* by default, Linux extends each wait by 50 microseconds */
    setvbuf(stdout, NULL, _IOLBF, 0);
    polled[INPUT] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    polled[LISTENER] = (struct pollfd){.fd = listen_and_print_port(), .events = POLLIN};
    for (;;) {
        struct timespec timeout = forward_due_chunks();

        if (ppoll(polled, polled_count, &timeout, NULL) <= 0)
            continue;
        for (size_t i = FIRST_SOCKET; i < polled_count; i++)
            if (polled[i].revents)
                receive(i);
        if (polled[LISTENER].revents)
            accept_client((uint16_t)strtol(argv[1], NULL, 10));
        if (polled[INPUT].revents) {
            if (!fgets(line, sizeof(line), stdin))
                return 0;
            printf("%ld\n", round_trips);
        }
    }
}
