/* SPDX-License-Identifier: MIT */
#include "worker/process/connections.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/os/launch.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "util/str.h"

typedef struct {
    union {
        struct sockaddr any;
        struct sockaddr_un local;
        struct sockaddr_storage storage;
    } peer;
    socklen_t peer_size;
    char address[128]; /* "10.0.0.5:6379", "[::1]:6379", "/run/redis.sock" or "@abstract" */
} connection_info;

/* ---- classifying a descriptor ---------------------------------------------------------------- */

static bool format_unix_address(connection_info *info)
{
    const char *path = info->peer.local.sun_path; /* at most 108 bytes, possibly unterminated */

    if (path[0] != '\0') {
        snprintf(info->address, sizeof(info->address), "%.108s", path);
        return true;
    }
    /* An abstract address starts with a NUL byte, which is shown as "@". */
    snprintf(info->address, sizeof(info->address), "@%.107s", path + 1);
    /* On Linux it may consist only of NUL bytes, and is then recognized by its length. */
    return path[1] != '\0' || (JOBQ__LINUX && info->peer_size > sizeof(sa_family_t));
}

/* Fills info->address. Returns false if the peer has no address, as in a socket pair. */
static bool format_address(connection_info *info)
{
    char host[64], port[8];

    if (info->peer.any.sa_family == AF_UNIX)
        return format_unix_address(info);
    if (getnameinfo(&info->peer.any, info->peer_size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return false;
    snprintf(info->address, sizeof(info->address), strchr(host, ':') ? "[%s]:%s" : "%s:%s", host,
             port);
    return true;
}

static bool contains(const char *list, const char *item)
{
    return list && jobq__str_list_contains(list, item, strlen(item));
}

static bool is_worker_output(const jobq_worker *worker, int fd)
{
    jobq__fd_identity identity;

    return jobq__fd_identify(fd, &identity) &&
           (jobq__fd_is(STDOUT_FILENO, &identity) || jobq__fd_is(STDERR_FILENO, &identity) ||
            (worker->sink.kind == JOBQ__SINK_FD && jobq__fd_is(worker->sink.fd, &identity)));
}

/* Returns true, and fills `info`, if `fd` is a connection that only one process may use. */
static bool is_exclusive(const jobq_worker *worker, int fd, connection_info *info)
{
    int type;
    socklen_t size = sizeof(type);

    memset(info, 0, sizeof(*info));
    info->peer_size = sizeof(info->peer);
    if (fd <= STDERR_FILENO || getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) != 0)
        return false;
    if (type != SOCK_STREAM && type != SOCK_SEQPACKET)
        return false;
    if (getpeername(fd, &info->peer.any, &info->peer_size) != 0 || !format_address(info))
        return false;
    return !is_worker_output(worker, fd) &&
           !contains(worker->run_conf->s.shared_sockets, info->address);
}

/* ---- acting on all connections --------------------------------------------------------------- */

static int open_disconnected_socket(void)
{
    int pair[2];

    if (jobq__os_socket_pair(pair) != 0)
        return -1;
    close(pair[1]);
    return pair[0];
}

typedef struct {
    const jobq_worker *worker;
    jobq__buf *addresses; /* only for append_address */
} scan_context;

/* Replaces the socket instead of closing it. Otherwise the application's client would write to the
 * next file that gets this descriptor number. */
static int detach_one(void *user_data, int fd)
{
    const scan_context *context = user_data;
    connection_info info;
    int replacement;

    if (!is_exclusive(context->worker, fd, &info))
        return 0;
    replacement = open_disconnected_socket();
    if (replacement < 0) {
        dprintf(STDERR_FILENO, "error: cannot detach a child from the connection to %s: %s\n",
                info.address, strerror(errno));
        _exit(1);
    }
    fcntl(replacement, F_SETFL, fcntl(fd, F_GETFL));
    jobq__os_replace_fd(replacement, fd);
    close(replacement);
    return 0;
}

void jobq__connections_detach(const jobq_worker *worker)
{
    jobq__process_each_fd(detach_one, &(scan_context){.worker = worker});
}

static int set_close_on_exec(void *user_data, int fd)
{
    const scan_context *context = user_data;
    connection_info info;

    if (is_exclusive(context->worker, fd, &info))
        fcntl(fd, F_SETFD, FD_CLOEXEC);
    return 0;
}

void jobq__connections_close_on_exec(const jobq_worker *worker)
{
    jobq__process_each_fd(set_close_on_exec, &(scan_context){.worker = worker});
}

static int append_address(void *user_data, int fd)
{
    const scan_context *context = user_data;
    connection_info info;

    if (is_exclusive(context->worker, fd, &info) &&
        !contains(jobq__buf_text(context->addresses), info.address))
        jobq__buf_addf(context->addresses, "%s%s", context->addresses->n ? ", " : "", info.address);
    return 0;
}

void jobq__connections_list(const jobq_worker *worker, jobq__buf *out)
{
    jobq__process_each_fd(append_address, &(scan_context){.worker = worker, .addresses = out});
}

/* ---- listening ports ------------------------------------------------------------------------- */

static bool is_listening(int fd)
{
    struct sockaddr_storage peer;
    int value = 0;
    socklen_t size = sizeof(value), peer_size = sizeof(peer);

    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &value, &size) == 0)
        return value != 0;
    /* macOS cannot read that option. A stream socket that has a port but no peer is a listener. */
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &value, &size) == 0 && value == SOCK_STREAM &&
           getpeername(fd, (struct sockaddr *)&peer, &peer_size) != 0 && errno == ENOTCONN;
}

/* Returns 0 unless `fd` is an IPv4 or IPv6 socket with a port. */
static uint16_t read_port(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address = {.v6 = {0}};
    socklen_t size = sizeof(address);

    if (getsockname(fd, &address.any, &size) != 0)
        return 0;
    if (address.any.sa_family == AF_INET)
        return ntohs(address.v4.sin_port);
    return address.any.sa_family == AF_INET6 ? ntohs(address.v6.sin6_port) : 0;
}

static int add_port(void *user_data, int fd)
{
    jobq__ports *ports = user_data;
    const uint16_t port = read_port(fd);

    if (port && is_listening(fd) && !jobq__launch_inherited(fd))
        ports->numbers[ports->count++] = port;
    return ports->count == JOBQ__PORTS_MAX;
}

jobq__ports jobq__connections_find_ports(void)
{
    jobq__ports ports = {0};

    jobq__process_each_fd(add_port, &ports);
    return ports;
}
