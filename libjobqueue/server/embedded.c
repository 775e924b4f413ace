/* SPDX-License-Identifier: MIT
 *
 * Serves the dashboard from a route of a Laravel, Symfony or Django application. The application
 * authorizes the request and calls jobq_dashboard_handle, which passes it to the same router that
 * `jobqueue serve` uses.
 */
#include <arpa/inet.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/dashboard.h>
#include <jobqueue/sys/persistent.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "server/cache/sampler.h"
#include "server/http/access.h"
#include "server/http/router.h"
#include "util/error.h"

/* The headers that list host names or client addresses. */
static const char *const headers[] = {
    "Host",      "Forwarded",        "X-Forwarded-Host", "X-Original-Host", "X-Forwarded-For",
    "X-Real-IP", "CF-Connecting-IP", "True-Client-IP"};

/* Nobody can register a name in these domains: reserved ones, and those of the Symfony CLI, DDEV,
 * Lando and Docksal. */
static const char *const local_domains[] = {".localhost", ".test",      ".local",
                                            ".internal",  ".home.arpa", ".wip",
                                            ".ddev.site", ".lndo.site", ".docksal.site"};

/* ---- requests -------------------------------------------------------------------------------- */

static void free_sampler(void *sampler)
{
    jobq__sampler_stop(sampler);
}

/* The sampler is stored with the queue's connection, so that it lasts from one request to the next.
 * Returns NULL if out of memory. */
static jobq__sampler *get_or_create_sampler(jobq_queue *queue)
{
    jobq__sampler *sampler = jobq_queue_attachment(queue);

    if (!sampler) {
        sampler = jobq__sampler_new(/* is_inline */ true);
        if (!sampler)
            return NULL;
        jobq_queue_attach(queue, sampler, free_sampler);
    }
    jobq__sampler_use_queue(sampler, queue);
    return sampler;
}

static void add_header(jobq_dashboard_reply *reply, const char *name, const char *value)
{
    const size_t i = reply->header_count++;

    reply->headers[i].name = name;
    snprintf(reply->headers[i].value, sizeof(reply->headers[i].value), "%s", value);
}

int jobq_dashboard_handle(jobq_queue *queue, const jobq_dashboard_request *request,
                          jobq_dashboard_reply *reply_out)
{
    jobq__server server = {
        .queue = queue,
        .options = {.read_only = request->read_only, .hide_payloads = request->hide_payloads},
        .embedded = request,
        .sampler = get_or_create_sampler(queue),
    };
    const size_t size = strlen(request->target) + sizeof("/");
    char *target = malloc(size);
    const jobq__http_request http = {
        .method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method,
        .target = target,
        .client = request->user && *request->user ? request->user : "an anonymous dashboard user",
        .body = request->body,
        .body_length = request->body_length,
    };
    jobq__http_reply reply = {0};
    bool has_memory = server.sampler && target;

    if (has_memory) {
        /* The target may lack the slash that the router needs. */
        snprintf(target, size, "%s%s", *request->target == '/' ? "" : "/", request->target);
        has_memory = jobq__router_handle(&server, &http, &reply);
    }

    free(target);
    if (!has_memory) {
        free(reply.body);
        return jobq__error_nomem();
    }

    *reply_out =
        (jobq_dashboard_reply){.status = reply.status, .body = reply.body, .length = reply.length};
    add_header(reply_out, "Content-Type", reply.content_type);
    for (const jobq__http_header *header = jobq__security_headers; header->name; header++)
        add_header(reply_out, header->name, header->value);
    if (reply.header_name)
        add_header(reply_out, reply.header_name, reply.header_value);
    return 0;
}

void jobq_dashboard_reply_free(jobq_dashboard_reply *reply)
{
    free(reply->body);
    reply->body = NULL;
}

/* ---- local requests -------------------------------------------------------------------------- */

/* Decides whether a request comes from the developer's own machine or network. In development, a
 * Laravel or Symfony dashboard without an access rule is open only to such requests. The adapter
 * calls jobq_dashboard_check_local for the peer's address and for each header.
 *
 * A tunnel such as ngrok connects from the local host, so the peer's address is not enough. The
 * tunnel either keeps its public name in Host, as DNS rebinding does, or adds a forwarding header.
 * A header can only cause a refusal, so it does not matter which proxies the application trusts. */

/* Accepts 0.0.0.0/8, 10.0.0.0/8, 127.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12 and 192.168.0.0/16. */
static bool is_private_ipv4(const unsigned char *bytes)
{
    return bytes[0] == 0 || bytes[0] == 10 || bytes[0] == 127 ||
           (bytes[0] == 169 && bytes[1] == 254) ||
           (bytes[0] == 172 && bytes[1] >= 16 && bytes[1] < 32) ||
           (bytes[0] == 192 && bytes[1] == 168);
}

/* Accepts loopback, link-local and unique local (fc00::/7) addresses, and mapped private IPv4
 * ones. */
static bool is_private_ipv6(const struct in6_addr *address)
{
    const unsigned char *bytes = address->s6_addr;

    if (IN6_IS_ADDR_V4MAPPED(address))
        return is_private_ipv4(bytes + 12);
    return IN6_IS_ADDR_LOOPBACK(address) || IN6_IS_ADDR_LINKLOCAL(address) ||
           (bytes[0] & 0xfe) == 0xfc;
}

/* Whether a host name is in one of local_domains or has no dot, like "localhost" and the names of
 * machines and containers. */
static bool is_local_name(const char *name)
{
    for (const char *dot = strchr(name, '.'); dot; dot = strchr(dot + 1, '.'))
        for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(local_domains); i++)
            if (strcasecmp(dot, local_domains[i]) == 0)
                return true;
    /* A proxy that hides its client writes "unknown" or a name with a leading underscore. */
    return !strchr(name, '.') && name[0] != '_' && strcasecmp(name, "unknown") != 0;
}

/* `item` is a name or an address, with an optional port. */
static bool is_local(const char *item)
{
    char host[JOBQ__HOST_MAX + 1];
    const char *port;
    struct in6_addr address;

    if (inet_pton(AF_INET6, item, &address) == 1)
        return is_private_ipv6(&address);
    if (!jobq__address_split(item, host, &port))
        return false;
    if (inet_pton(AF_INET, host, &address) == 1)
        return is_private_ipv4(address.s6_addr);
    return inet_pton(AF_INET6, host, &address) == 1 ? is_private_ipv6(&address)
                                                    : is_local_name(host);
}

/* Returns 0 if every name and address in a header's value is local. Otherwise sets an error that
 * names the header (`source`). A value such as "for=10.0.0.1;proto=https" needs no real parser,
 * because "for", "proto" and "https" have no dot and so count as local names. */
static int check_items(const char *source, const char *list)
{
    static const char separators[] = ",;=\" \t";

    list += strspn(list, separators);
    while (*list) {
        const size_t n = strcspn(list, separators);
        char item[JOBQ__HOST_MAX + 1] = "";

        memcpy(item, list, n < sizeof(item) ? n : sizeof(item) - 1);
        if (n >= sizeof(item) || !is_local(item))
            return jobq__error_set(JOBQ_EINVAL, "\"%s\" (%s) is not local", item, source);
        list += n;
        list += strspn(list, separators);
    }
    return 0;
}

/* nginx gives the peer's address as "unix:" for a Unix socket. */
int jobq_dashboard_check_local(const char *header, const char *value)
{
    jobq__error_clear();
    if (!header)
        return strcmp(value, "unix:") == 0 ? 0 : check_items("the client's address", value);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(headers); i++)
        if (strcasecmp(header, headers[i]) == 0)
            return check_items(headers[i], value);
    return 0;
}
