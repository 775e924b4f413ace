/* SPDX-License-Identifier: MIT
 *
 * Starts `jobqueue serve`: validates the options, opens the listening socket and runs the event
 * loop.
 */
#include "server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/cache/sampler.h"
#include "server/http/access.h"
#include "server/http/http.h"
#include "server/http/libevent.h"
#include "server/routes/background.h"
#include "util/rng.h"
#include "util/str.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

static int set_prefix(jobq__server *server)
{
    const char *prefix = server->options.path_prefix ? server->options.path_prefix : "/";
    size_t n = strlen(prefix);

    if (*prefix != '/' || n > JOBQ__PREFIX_MAX || strspn(prefix, NAME_CHARACTERS "~/") != n ||
        strstr(prefix, "//") || strstr(prefix, "/."))
        return jobq__server_fail(server, JOBQ_ECONF,
                                 "--path-prefix must be a path such as /jobs, made of letters, "
                                 "digits and \"-._~/\", got \"%s\"",
                                 prefix);
    memcpy(server->prefix, prefix, prefix[n - 1] == '/' ? n - 1 : n);
    return 0;
}

static int check_options(const jobq__server *server)
{
    const jobq_server_options *options = &server->options;
    char host[JOBQ__HOST_MAX + 1], index_path[4096];
    const char *port;

    for (size_t i = 0; i < options->allowed_host_count; i++)
        if (!jobq__address_split(options->allowed_hosts[i], host, &port) || *port != '\0' ||
            strspn(host, NAME_CHARACTERS ":") != strlen(host))
            return jobq__server_fail(server, JOBQ_ECONF,
                                     "--allow-host must be a host name without a scheme or port, "
                                     "such as jobs.example.com, got \"%s\"",
                                     options->allowed_hosts[i]);
    if (!options->assets)
        return 0;

    snprintf(index_path, sizeof(index_path), "%s/index.html", options->assets);
    if (access(index_path, R_OK) != 0)
        return jobq__server_fail(server, JOBQ_ECONF, "--assets: cannot read \"%s\": %s", index_path,
                                 strerror(errno));
    return 0;
}

/* Sets server->listen_host. Free *address_out with freeaddrinfo. */
static int resolve_address(jobq__server *server, struct addrinfo **address_out)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    const char *listen = server->options.listen, *port;
    int error;

    if (!jobq__address_split(listen, server->listen_host, &port) || !*port ||
        strtol(port, NULL, 10) > UINT16_MAX)
        return jobq__server_fail(server, JOBQ_ECONF,
                                 "--listen must be HOST:PORT, such as 127.0.0.1:8079 or "
                                 "[::1]:8079, got \"%s\"",
                                 listen);
    error = getaddrinfo(server->listen_host, port, &hints, address_out);
    if (error)
        return jobq__server_fail(server, JOBQ_ECONF, "--listen: cannot resolve \"%s\": %s",
                                 server->listen_host, gai_strerror(error));
    return 0;
}

static bool is_loopback(const struct addrinfo *address)
{
    const struct sockaddr_in *v4 = (const void *)address->ai_addr;
    const struct sockaddr_in6 *v6 = (const void *)address->ai_addr;

    if (address->ai_family == AF_INET)
        return ntohl(v4->sin_addr.s_addr) >> 24 == 127;
    return address->ai_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

static int set_token(jobq__server *server, const struct addrinfo *address)
{
    unsigned char bytes[24];

    if (server->options.token_file)
        return jobq__access_read_token(server);
    if (!is_loopback(address))
        return jobq__server_fail(server, JOBQ_ECONF,
                                 "--token-file is required, because %s is not a loopback address",
                                 server->listen_host);
    jobq__rng_bytes(bytes, sizeof(bytes));
    jobq__put_hex(server->token, bytes, sizeof(bytes));
    return 0;
}

/* Returns the socket or an error code. Stores the port that the system has chosen in `address`. */
static int open_listener(const jobq__server *server, struct addrinfo *address)
{
    enum { LISTEN_BACKLOG = 128 };
    const int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM, 0), error;

    if (fd >= 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
        bind(fd, address->ai_addr, address->ai_addrlen) == 0 && listen(fd, LISTEN_BACKLOG) == 0 &&
        getsockname(fd, address->ai_addr, &address->ai_addrlen) == 0)
        return fd;

    error = errno;
    if (fd >= 0)
        close(fd);
    return jobq__server_fail(server, JOBQ_EIO,
                             "cannot listen on %s: %s; choose another address with --listen",
                             server->options.listen, strerror(error));
}

/* Formats the dashboard's URL, which is shown at startup. A generated token goes into the fragment,
 * which browsers do not send to servers or proxies. */
static void format_url(const jobq__server *server, const struct addrinfo *address, char *out,
                       size_t size)
{
    const bool is_ipv6 = strchr(server->listen_host, ':') != NULL;
    const bool show_token = !server->options.token_file;
    char port[8] = "";

    getnameinfo(address->ai_addr, address->ai_addrlen, NULL, 0, port, sizeof(port), NI_NUMERICSERV);
    snprintf(out, size, "http://%s%s%s:%s%s/%s%s", is_ipv6 ? "[" : "", server->listen_host,
             is_ipv6 ? "]" : "", port, server->prefix, show_token ? "#token=" : "",
             show_token ? server->token : "");
}

static int serve(jobq__server *server, struct addrinfo *address)
{
    const int listener = open_listener(server, address);
    char url[1024];
    int rc;

    if (listener < 0)
        return listener;

    rc = jobq__sampler_start(server);
    if (rc < 0) {
        close(listener);
        return rc;
    }
    format_url(server, address, url, sizeof(url));
    rc = jobq__http_run(server, listener, url);
    jobq__sampler_stop(server->sampler);
    return rc;
}

int jobq_server_run(jobq_queue *queue, const jobq_server_options *options)
{
    jobq__server server = {.queue = queue};
    struct addrinfo *address = NULL;
    int rc;

    /* The caller may have been compiled with an older, shorter version of the struct. */
    memcpy(&server.options, options,
           options->size < sizeof(server.options) ? options->size : sizeof(server.options));
    if (!server.options.listen)
        server.options.listen = "127.0.0.1:8079";
    if (set_prefix(&server) < 0 || check_options(&server) < 0 ||
        resolve_address(&server, &address) < 0)
        return JOBQ_ECONF;

    rc = set_token(&server, address);
    if (rc == 0)
        rc = jobq__libevent_load(&server);
    if (rc == 0)
        rc = serve(&server, address);
    jobq__background_stop(&server);
    freeaddrinfo(address);
    return rc;
}
