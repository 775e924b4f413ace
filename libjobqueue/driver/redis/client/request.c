/* SPDX-License-Identifier: MIT
 *
 * Opens connections, and runs requests on several of them at once without blocking.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/platform.h"

enum { KEEPALIVE_IDLE_S = 30, KEEPALIVE_INTERVAL_S = 10, KEEPALIVE_PROBES = 3 };

/* ---- connecting ------------------------------------------------------------------------------ */

static void set_options(int fd)
{
    static const struct {
        int level, name, value;
    } options[] = {{SOL_SOCKET, SO_KEEPALIVE, 1},
                   {IPPROTO_TCP, TCP_NODELAY, 1},
                   {IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S},
                   {IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S},
                   {IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(options); i++)
        setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                   sizeof(options[i].value));
}

static int connect_error(const rds_address *address, int error)
{
    if (address->port == 0) /* a Unix socket */
        return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", error,
                                      "redis: cannot connect to %s: %s", address->host,
                                      strerror(error));
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", error,
                                  "redis: cannot connect to %s port %d: %s", address->host,
                                  address->port, strerror(error));
}

/* Starts to connect a new socket. Returns 0 or an errno value. */
static int connect_socket(rds_conn *conn, const struct sockaddr *address, socklen_t n)
{
    if (conn->fd >= 0)
        close(conn->fd);
    conn->fd = jobq__os_socket(address->sa_family, SOCK_STREAM);
    if (conn->fd < 0)
        return errno;
    return connect(conn->fd, address, n) == 0 || errno == EINPROGRESS || errno == EINTR ? 0 : errno;
}

static int connect_unix(rds_conn *conn)
{
    const char *path = conn->request.address.host;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int error;

    if (strlen(path) >= sizeof(address.sun_path))
        return jobq__redis_config_error("the socket path is too long (allowed: %zu bytes)",
                                        sizeof(address.sun_path) - 1);
    memcpy(address.sun_path, path, strlen(path) + 1);
    error = connect_socket(conn, (const void *)&address, sizeof(address));
    return error ? connect_error(&conn->request.address, error) : 0;
}

/* Tries the host's remaining addresses until a connection attempt starts. `error` is the errno
 * value of the previous attempt, which is reported if no address remains. It must not be 0. */
static int connect_next_address(rds_conn *conn, int error)
{
    rds_request *request = &conn->request;

    for (; error && request->untried; request->untried = request->untried->ai_next)
        error = connect_socket(conn, request->untried->ai_addr, request->untried->ai_addrlen);
    if (error)
        return connect_error(&request->address, error);
    set_options(conn->fd);
    return 0;
}

static int connect_tcp(rds_conn *conn)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
    rds_request *request = &conn->request;
    char service[8];
    int rc;

    snprintf(service, sizeof(service), "%d", request->address.port);
    rc = getaddrinfo(request->address.host, service, &hints, &request->resolved);
    if (rc != 0)
        return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", rc,
                                      "redis: cannot resolve the host %s: %s",
                                      request->address.host, gai_strerror(rc));
    request->untried = request->resolved;
    return connect_next_address(conn, EHOSTUNREACH);
}

int jobq__redis_open_conn(rds_tls_settings *tls, const rds_address *address, rds_conn *conn)
{
    int rc;

    jobq__redis_close_conn(conn);
    conn->reader = jobq__redis_reader_new(conn);
    if (!conn->reader)
        return jobq__error_nomem();
    conn->request =
        (rds_request){.stage = RDS_CONNECTING, .events = POLLOUT, .address = *address, .tls = tls};
    rc = address->port == 0 ? connect_unix(conn) : connect_tcp(conn);
    if (rc < 0)
        jobq__redis_close_conn(conn);
    return rc;
}

/* ---- requests -------------------------------------------------------------------------------- */

void jobq__redis_request_start(rds_conn *conn)
{
    conn->request.stage = RDS_SENDING;
    conn->request.events = POLLOUT;
    conn->request.reply_count = 0;
}

static int finish_connecting(rds_conn *conn)
{
    rds_request *request = &conn->request;
    int error = 0;
    socklen_t size = sizeof(error);

    getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error)
        return connect_next_address(conn, error);
    request->stage = request->tls ? RDS_STARTING_TLS : RDS_SENDING;
    return request->tls ? jobq__redis_tls_start(request->tls, request->address.host, conn) : 0;
}

/* Reads the replies that have arrived, and ends the request once all are there. */
static int receive_replies(rds_conn *conn)
{
    rds_request *request = &conn->request;

    for (; request->reply_count < conn->commands; request->reply_count++) {
        const int rc = jobq__redis_try_receive(conn, &request->replies[request->reply_count]);

        if (rc <= 0)
            return rc;
    }
    request->stage = RDS_NO_REQUEST;
    jobq__redis_reset_pipeline(conn);
    return 0;
}

/* Continues a request whose socket is ready. */
static int advance_request(rds_conn *conn, int64_t deadline_ms)
{
    rds_request *request = &conn->request;
    int rc;

    switch (request->stage) {
    case RDS_CONNECTING:
        return finish_connecting(conn);

    case RDS_STARTING_TLS:
        rc = jobq__redis_tls_handshake(conn->tls, &request->events);
        if (rc == 0 && !request->events)
            jobq__redis_request_start(conn);
        return rc;

    case RDS_SENDING: /* a request fits into the socket's buffer, so this does not wait */
        request->stage = RDS_RECEIVING;
        request->events = POLLIN;
        return jobq__redis_send(conn, deadline_ms);

    default:
        return receive_replies(conn);
    }
}

int jobq__redis_as_connect_error(int rc)
{
    struct jobq_error cause;

    if (rc != JOBQ_EIO && rc != JOBQ_ETIMEOUT)
        return rc;
    jobq__error_save(&cause);
    return jobq__error_set_driver(JOBQ_ECONNECT, cause.flags, "redis", cause.native, "%s",
                                  cause.message);
}

/* Returns the index of a request whose socket is ready, or n if there is none by the deadline. */
static size_t poll_requests(rds_conn *const *conns, size_t n, int64_t deadline_ms)
{
    struct pollfd fds[RDS_MAX_REQUESTS];
    int64_t remaining_ms;
    size_t i;
    int ready;

    for (i = 0; i < n; i++)
        fds[i] = (struct pollfd){.fd = conns[i]->fd, .events = conns[i]->request.events};
    do {
        remaining_ms = deadline_ms - jobq__clock_mono_ms();
        ready = poll(fds, n, remaining_ms > 0 ? (int)remaining_ms : 0);
    } while ((ready < 0 && errno == EINTR) || (ready == 0 && remaining_ms > 0));
    for (i = 0; i < n; i++)
        if (fds[i].revents)
            break;
    return i;
}

int jobq__redis_request_wait(rds_conn *const *conns, size_t n, int64_t deadline_ms,
                             size_t *index_out)
{
    for (;;) {
        const size_t index = poll_requests(conns, n, deadline_ms);
        int rc;

        *index_out = index;
        if (index == n)
            return 0;

        rc = advance_request(conns[index], deadline_ms);
        if (rc < 0)
            jobq__redis_close_conn(conns[index]);
        if (!jobq__redis_has_request(conns[index]))
            return jobq__redis_as_connect_error(rc);
    }
}

int jobq__redis_request_time_out(rds_conn *conn)
{
    const rds_request *request = &conn->request;

    if (request->stage == RDS_CONNECTING)
        connect_error(&request->address, ETIMEDOUT);
    else
        jobq__error_set_driver(
            JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", ETIMEDOUT, "redis: %s %s: %s",
            request->stage == RDS_STARTING_TLS ? "cannot complete the TLS handshake with"
                                               : "no reply from the server",
            request->address.host, strerror(ETIMEDOUT));
    jobq__redis_close_conn(conn);
    return JOBQ_ECONNECT;
}
