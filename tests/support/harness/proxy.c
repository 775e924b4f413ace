/* SPDX-License-Identifier: MIT
 *
 * A TCP proxy that injects network faults (see proxy.h). The proxy process runs a poll loop. The
 * test sends it commands over a socket pair and receives the current counters in reply.
 */
#include "harness/proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { MAX_CONNECTIONS = 64, CHUNK_SIZE = 32768 };

typedef enum {
    GET_COUNTERS,
    CLEAR_FAULTS,
    DELAY,
    DISCARD,
    CUT,
    HALF_CLOSE,
    FREEZE,
    DROP,
    REFUSE
} opcode;

typedef struct {
    int opcode, direction;
    int64_t value;
} command;

typedef struct {
    int64_t forwarded[2]; /* bytes, indexed by proxy_direction */
    int connections, cuts;
} counters;

struct proxy {
    pid_t pid;
    int control, port;
};

/* ---- the proxy's process --------------------------------------------------------------------- */

/* Buffered data for one direction of a connection. */
typedef struct {
    char bytes[CHUNK_SIZE];
    size_t from, to; /* the range of `bytes` that is still to be written */
    int64_t due_ms;  /* when the chunk may be forwarded */
    bool closed;     /* this direction is closed */
} flow;

typedef struct {
    int fd[2];      /* 0: server socket, 1: client socket; both are -1 if unused */
    flow *flows[2]; /* by direction: read from fd[1 - direction], written to fd[direction] */
} connection;

static connection connections[MAX_CONNECTIONS];
static int listener, control;
static uint16_t listen_port;
static int target_port;
static char target_socket[108];
static counters counts;
static bool frozen;
/* The faults to inject, indexed by proxy_direction. */
static int delay_ms[2];
static bool discarding[2];
static int64_t cut_after[2] = {-1, -1}; /* bytes until the cut, or -1 if none is scheduled */
static bool cut_half[2];                /* the cut closes only this direction */

static int64_t now_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

static void open_listener(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                  .sin_port = htons(listen_port)};
    socklen_t n = sizeof(address);
    const int enable = 1;

    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &enable, sizeof(enable));
    if (bind(listener, (struct sockaddr *)&address, n) < 0 || listen(listener, 64) < 0)
        _exit(1);
    getsockname(listener, (struct sockaddr *)&address, &n);
    listen_port = ntohs(address.sin_port);
}

static int connect_to_server(void)
{
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                             .sin_port = htons((uint16_t)target_port)};
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    int fd = socket(target_port ? AF_INET : AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), rc;

    memcpy(un.sun_path, target_socket, sizeof(un.sun_path));
    rc = target_port ? connect(fd, (struct sockaddr *)&in, sizeof(in))
                     : connect(fd, (struct sockaddr *)&un, sizeof(un));
    if (rc == 0)
        return fd;
    close(fd);
    return -1;
}

static void close_connection(connection *conn, bool reset)
{
    const struct linger abortive = {.l_onoff = 1};

    for (int i = 0; i < 2; i++) {
        if (reset)
            setsockopt(conn->fd[i], SOL_SOCKET, SO_LINGER, &abortive, sizeof(abortive));
        close(conn->fd[i]);
        free(conn->flows[i]);
        conn->fd[i] = -1;
        conn->flows[i] = NULL;
    }
}

static void accept_client(void)
{
    int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK), server;
    connection *conn = connections;

    if (client < 0)
        return;
    counts.connections++;
    while (conn < connections + MAX_CONNECTIONS && conn->fd[0] >= 0)
        conn++;
    server = conn < connections + MAX_CONNECTIONS ? connect_to_server() : -1;
    if (server < 0) {
        close(client);
        return;
    }
    fcntl(server, F_SETFL, O_NONBLOCK);
    conn->fd[0] = server;
    conn->fd[1] = client;
    for (int i = 0; i < 2; i++)
        if (!(conn->flows[i] = calloc(1, sizeof(*conn->flows[i]))))
            _exit(1);
}

/* Counts the chunk just read and applies the configured faults. Returns false if the connection was
 * closed. */
static bool apply_faults(connection *conn, int direction, flow *f)
{
    const int64_t n = (int64_t)(f->to - f->from);

    if (cut_after[direction] < 0 || n < cut_after[direction]) {
        cut_after[direction] -= cut_after[direction] < 0 ? 0 : n;
        counts.forwarded[direction] += n;
        if (discarding[direction])
            f->to = f->from;
        return true;
    }
    f->to = f->from + (size_t)cut_after[direction];
    counts.forwarded[direction] += cut_after[direction];
    counts.cuts++;
    cut_after[direction] = -1;
    if (f->to > f->from && write(conn->fd[direction], f->bytes + f->from, f->to - f->from) < 0)
        f->to = f->from;
    f->to = f->from = 0;
    if (cut_half[direction]) {
        shutdown(conn->fd[direction], SHUT_WR);
        f->closed = true;
        return true;
    }
    close_connection(conn, /* reset */ false);
    return false;
}

/* Returns false if the connection was closed. */
static bool read_chunk(connection *conn, int direction)
{
    flow *f = conn->flows[direction];
    ssize_t n = read(conn->fd[1 - direction], f->bytes, CHUNK_SIZE);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return true;
    if (n <= 0) {
        close_connection(conn, n < 0);
        return false;
    }
    f->from = 0;
    f->to = (size_t)n;
    f->due_ms = now_ms() + delay_ms[direction];
    return apply_faults(conn, direction, f);
}

static bool write_chunk(connection *conn, int direction)
{
    flow *f = conn->flows[direction];
    ssize_t n = write(conn->fd[direction], f->bytes + f->from, f->to - f->from);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return true;
    if (n < 0) {
        close_connection(conn, /* reset */ true);
        return false;
    }
    f->from += (size_t)n;
    return true;
}

static void close_all(void)
{
    for (int i = 0; i < MAX_CONNECTIONS; i++)
        if (connections[i].fd[0] >= 0)
            close_connection(&connections[i], /* reset */ true);
}

static void clear_faults(void)
{
    frozen = false;
    memset(delay_ms, 0, sizeof(delay_ms));
    memset(discarding, 0, sizeof(discarding));
    cut_after[0] = cut_after[1] = -1;
    if (listener < 0)
        open_listener();
}

static void execute_command(const command *c)
{
    switch ((opcode)c->opcode) {
    case GET_COUNTERS:
        break;
    case CLEAR_FAULTS:
        clear_faults();
        break;
    case DELAY:
        delay_ms[c->direction] = (int)c->value;
        break;
    case DISCARD:
        discarding[c->direction] = true;
        break;
    case CUT:
    case HALF_CLOSE:
        cut_after[c->direction] = c->value;
        cut_half[c->direction] = c->opcode == HALF_CLOSE;
        break;
    case FREEZE:
        frozen = true;
        break;
    case REFUSE:
        close(listener);
        listener = -1;
        close_all();
        break;
    case DROP:
        close_all();
    }
}

static void handle_command(void)
{
    command c;

    if (read(control, &c, sizeof(c)) != sizeof(c))
        _exit(0); /* the test is gone */
    execute_command(&c);
    if (write(control, &counts, sizeof(counts)) != sizeof(counts))
        _exit(0);
}

/* Sets the poll events for both sockets. Returns the milliseconds until a delayed chunk is due, or
 * -1. */
static int watch_connection(const connection *conn, struct pollfd *fds, int64_t now)
{
    int wait_ms = -1;

    for (int i = 0; i < 2; i++)
        fds[i] = (struct pollfd){.fd = conn->fd[i]};
    for (int direction = 0; direction < 2; direction++) {
        const flow *f = conn->flows[direction];

        if (f->closed)
            continue;
        if (f->from == f->to)
            fds[1 - direction].events |= POLLIN;
        else if (f->due_ms <= now)
            fds[direction].events |= POLLOUT;
        else if (wait_ms < 0 || f->due_ms - now < wait_ms)
            wait_ms = (int)(f->due_ms - now);
    }
    return wait_ms;
}

static void serve_connection(connection *conn, const struct pollfd *fds)
{
    const int64_t now = now_ms();

    for (int direction = 0; direction < 2; direction++) {
        const flow *f = conn->flows[direction];

        if (f->closed && !(fds[1 - direction].revents & (POLLERR | POLLHUP)))
            continue;
        if (f->from != f->to) {
            if (f->due_ms <= now && !write_chunk(conn, direction))
                return;
        } else if (fds[1 - direction].revents && !read_chunk(conn, direction)) {
            return;
        }
    }
}

static void run_proxy(void)
{
    for (;;) {
        /* The control socket, the listener, and then the two sockets of each connection. */
        struct pollfd fds[2 + 2 * MAX_CONNECTIONS] = {
            {.fd = control, .events = POLLIN}, {.fd = frozen ? -1 : listener, .events = POLLIN}};
        const int64_t now = now_ms();
        int wait_ms = -1;

        for (int i = 0; i < MAX_CONNECTIONS; i++) {
            int ms = -1;

            fds[2 + 2 * i].fd = fds[3 + 2 * i].fd = -1;
            if (connections[i].fd[0] >= 0 && !frozen)
                ms = watch_connection(&connections[i], fds + 2 + 2 * i, now);
            if (ms >= 0 && (wait_ms < 0 || ms < wait_ms))
                wait_ms = ms;
        }
        poll(fds, 2 + 2 * MAX_CONNECTIONS, wait_ms);
        for (int i = 0; i < MAX_CONNECTIONS && !frozen; i++)
            if (connections[i].fd[0] >= 0 && fds[2 + 2 * i].fd >= 0)
                serve_connection(&connections[i], fds + 2 + 2 * i);
        if (fds[1].revents)
            accept_client();
        if (fds[0].revents)
            handle_command();
    }
}

static void proxy_main(int fd, pid_t parent)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(0);
    signal(SIGPIPE, SIG_IGN);
    setpgid(0, 0);
    control = fd;
    for (int i = 0; i < MAX_CONNECTIONS; i++)
        connections[i].fd[0] = connections[i].fd[1] = -1;
    run_proxy();
}

/* ---- the test's side ------------------------------------------------------------------------- */

static counters send_command(proxy *p, opcode op, int direction, int64_t value)
{
    const command c = {.opcode = (int)op, .direction = direction, .value = value};
    counters r = {0};

    if (write(p->control, &c, sizeof(c)) != sizeof(c) ||
        read(p->control, &r, sizeof(r)) != sizeof(r))
        fail_msg("the proxy has died");
    return r;
}

proxy *proxy_start(int port, const char *socket_path)
{
    proxy *p = calloc(1, sizeof(*p));
    const pid_t parent = getpid();
    int ends[2];

    assert_non_null(p);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
    target_port = port;
    snprintf(target_socket, sizeof(target_socket), "%s", port ? "" : socket_path);
    listen_port = 0;
    open_listener();
    p->port = listen_port;
    p->pid = fork();
    assert_true(p->pid >= 0);
    if (p->pid == 0) {
        close(ends[0]);
        proxy_main(ends[1], parent);
    }
    close(listener);
    close(ends[1]);
    p->control = ends[0];
    return p;
}

void proxy_stop(proxy *p)
{
    close(p->control);
    kill(p->pid, SIGKILL);
    waitpid(p->pid, NULL, 0);
    free(p);
}

int proxy_port(const proxy *p)
{
    return p->port;
}

const char *proxy_dsn(const proxy *p, const char *dsn, int server_port)
{
    static char result[512];
    char old[16];
    const char *match;

    snprintf(old, sizeof(old), ":%d", server_port);
    match = strstr(dsn, old);
    assert_non_null(match);
    snprintf(result, sizeof(result), "%.*s:%d%s", (int)(match - dsn), dsn, p->port,
             match + strlen(old));
    return result;
}

void proxy_clear_faults(proxy *p)
{
    send_command(p, CLEAR_FAULTS, 0, 0);
}

void proxy_delay(proxy *p, proxy_direction direction, int ms)
{
    send_command(p, DELAY, (int)direction, ms);
}

void proxy_discard(proxy *p, proxy_direction direction)
{
    send_command(p, DISCARD, (int)direction, 0);
}

void proxy_cut(proxy *p, proxy_direction direction, int64_t bytes)
{
    send_command(p, CUT, (int)direction, bytes);
}

void proxy_half_close(proxy *p, proxy_direction direction, int64_t bytes)
{
    send_command(p, HALF_CLOSE, (int)direction, bytes);
}

void proxy_freeze(proxy *p)
{
    send_command(p, FREEZE, 0, 0);
}

void proxy_drop(proxy *p)
{
    send_command(p, DROP, 0, 0);
}

void proxy_refuse(proxy *p)
{
    send_command(p, REFUSE, 0, 0);
}

int64_t proxy_bytes(proxy *p, proxy_direction direction)
{
    return send_command(p, GET_COUNTERS, 0, 0).forwarded[direction];
}

int proxy_connections(proxy *p)
{
    return send_command(p, GET_COUNTERS, 0, 0).connections;
}

int proxy_cuts(proxy *p)
{
    return send_command(p, GET_COUNTERS, 0, 0).cuts;
}
