/* SPDX-License-Identifier: MIT
 *
 * Runs libevent's HTTP server (evhttp), and adds the security headers to the router's replies.
 * evhttp itself answers requests that it cannot parse or that exceed its size limits.
 */
#include "server/http.h"

#include <jobqueue/sys/array.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/connections.h"
#include "server/libevent.h"
#include "server/router.h"

#if JOBQ__HAVE_LIBEVENT

/* These limits are small, because a request is buffered before its access token is checked. */
enum { MAX_HEADER_BYTES = 32 * 1024, MAX_BODY_BYTES = 32 * 1024 };

/* SIGPIPE is handled so that a client that disconnects does not end the process. */
static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
enum { SIGNAL_COUNT = JOBQ_ARRAY_LENGTH(signals) };

typedef struct {
    jobq__server *server;
    struct event_base *base;
    struct evhttp *http;
    struct event *timer, *signal_events[SIGNAL_COUNT];
    jobq__connections connections;
} event_loop;

static const char *method_name(enum evhttp_cmd_type method)
{
    if (method == EVHTTP_REQ_GET || method == EVHTTP_REQ_HEAD)
        return "GET";
    return method == EVHTTP_REQ_POST ? "POST" : "";
}

static jobq__http_request read_request(struct evhttp_request *request)
{
    const struct evkeyvalq *headers = jobq__ev.evhttp_request_get_input_headers(request);
    struct evbuffer *body = jobq__ev.evhttp_request_get_input_buffer(request);
    char *client = NULL;
    ev_uint16_t port;

    jobq__ev.evhttp_connection_get_peer(jobq__ev.evhttp_request_get_connection(request),
                                        (void *)&client, &port);
    return (jobq__http_request){
        .method = method_name(jobq__ev.evhttp_request_get_command(request)),
        .target = jobq__ev.evhttp_request_get_uri(request),
        .client = client ? client : "unknown",
        .host = jobq__ev.evhttp_find_header(headers, "Host"),
        .origin = jobq__ev.evhttp_find_header(headers, "Origin"),
        .authorization = jobq__ev.evhttp_find_header(headers, "Authorization"),
        .body = jobq__ev.evbuffer_pullup(body, -1),
        .body_length = jobq__ev.evbuffer_get_length(body),
    };
}

/* Returns false if out of memory, without having sent anything. */
static bool send_reply(struct evhttp_request *request, const jobq__http_reply *reply)
{
    struct evkeyvalq *headers = jobq__ev.evhttp_request_get_output_headers(request);
    const enum evhttp_cmd_type method = jobq__ev.evhttp_request_get_command(request);
    int failed = jobq__ev.evhttp_add_header(headers, "Content-Type", reply->content_type);

    for (const jobq__http_header *header = jobq__security_headers; header->name; header++)
        failed |= jobq__ev.evhttp_add_header(headers, header->name, header->value);
    if (reply->header_name)
        failed |= jobq__ev.evhttp_add_header(headers, reply->header_name, reply->header_value);
    /* evhttp does not read the request body of some methods, and would parse it as the next
     * request. Closing the connection prevents that. */
    if (method != EVHTTP_REQ_GET && method != EVHTTP_REQ_POST)
        failed |= jobq__ev.evhttp_add_header(headers, "Connection", "close");
    if (!failed && method != EVHTTP_REQ_HEAD)
        failed = jobq__ev.evbuffer_add(jobq__ev.evhttp_request_get_output_buffer(request),
                                       reply->body, reply->length);
    if (!failed)
        jobq__ev.evhttp_send_reply(request, reply->status, NULL, NULL);
    return !failed;
}

static void on_request(struct evhttp_request *request, void *user_data)
{
    event_loop *loop = user_data;
    const jobq__http_request http = read_request(request);
    struct evhttp_connection *connection = jobq__ev.evhttp_request_get_connection(request);
    const bool is_body_lost = http.body_length > 0 && !http.body; /* for lack of memory */
    jobq__http_reply reply = {0};

    jobq__connections_renew(&loop->connections,
                            jobq__ev.evhttp_connection_get_bufferevent(connection));
    if (is_body_lost || !jobq__router_handle(loop->server, &http, &reply) ||
        !send_reply(request, &reply))
        jobq__ev.evhttp_send_error(request, HTTP_INTERNAL, "Out of memory");
    free(reply.body);
}

static struct bufferevent *on_connection(struct event_base *base, void *connections)
{
    return jobq__connections_add(connections, base);
}

static void on_timer(evutil_socket_t unused, short events, void *connections)
{
    (void)unused;
    (void)events;
    jobq__connections_tick(connections);
}

static void on_signal(evutil_socket_t number, short events, void *base)
{
    (void)events;
    if (number != SIGPIPE)
        jobq__ev.event_base_loopbreak(base);
}

static bool open_loop(event_loop *loop)
{
    loop->base = jobq__ev.event_base_new();
    loop->http = loop->base ? jobq__ev.evhttp_new(loop->base) : NULL;
    if (!loop->http)
        return false;

    /* Let every method through. The router rejects with 405, whereas evhttp would send 501. */
    jobq__ev.evhttp_set_allowed_methods(loop->http, UINT16_MAX);
    jobq__ev.evhttp_set_max_headers_size(loop->http, MAX_HEADER_BYTES);
    jobq__ev.evhttp_set_max_body_size(loop->http, MAX_BODY_BYTES);
    jobq__ev.evhttp_set_bevcb(loop->http, on_connection, &loop->connections);
    jobq__ev.evhttp_set_gencb(loop->http, on_request, loop);
    for (size_t i = 0; i < SIGNAL_COUNT; i++) {
        loop->signal_events[i] = jobq__ev.event_new(loop->base, signals[i], EV_SIGNAL | EV_PERSIST,
                                                    on_signal, loop->base);
        if (!loop->signal_events[i] || jobq__ev.event_add(loop->signal_events[i], NULL) != 0)
            return false;
    }
    loop->timer = jobq__ev.event_new(loop->base, -1, EV_PERSIST, on_timer, &loop->connections);
    return loop->timer && jobq__ev.event_add(loop->timer, &(struct timeval){.tv_sec = 1}) == 0;
}

static void close_loop(event_loop *loop)
{
    jobq__connections_close_all(&loop->connections);
    if (loop->http)
        jobq__ev.evhttp_free(loop->http);
    if (loop->timer)
        jobq__ev.event_free(loop->timer);
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        if (loop->signal_events[i])
            jobq__ev.event_free(loop->signal_events[i]);
    if (loop->base)
        jobq__ev.event_base_free(loop->base);
}

int jobq__http_run(jobq__server *server, int listener, const char *url)
{
    event_loop loop = {.server = server};
    int rc = 0;

    if (!open_loop(&loop) || jobq__ev.evhttp_accept_socket(loop.http, listener) != 0) {
        close(listener);
        rc = jobq__server_fail(server, JOBQ_ENOMEM,
                               "cannot start the event loop: out of memory or file descriptors");
    } else {
        jobq__server_report(server, JOBQ_SERVER_LISTENING, "%s", url);
        if (jobq__ev.event_base_dispatch(loop.base) < 0)
            rc = jobq__server_fail(server, JOBQ_EIO, "the server's event loop failed");
    }
    close_loop(&loop);
    return rc;
}

#else

int jobq__http_run(jobq__server *server, int listener, const char *url)
{
    (void)url;
    close(listener);
    return jobq__libevent_load(server); /* reports that this build has no server */
}

#endif
