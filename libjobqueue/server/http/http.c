/* SPDX-License-Identifier: MIT
 *
 * Runs libevent's HTTP server (evhttp), and adds the security headers to the router's replies.
 * evhttp itself answers requests that it cannot parse or that exceed its size limits.
 */
#include "server/http/http.h"

#include <jobqueue/sys/array.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/http/libevent.h"
#include "server/http/router.h"

#if JOBQ__HAVE_LIBEVENT

/* These limits are small, because a request is buffered before its access token is checked. */
enum { MAX_HEADER_BYTES = 32 * 1024, MAX_BODY_BYTES = 32 * 1024 };

/* SIGPIPE is handled so that a client that disconnects does not end the process. */
static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
enum { SIGNAL_COUNT = JOBQ_ARRAY_LENGTH(signals) };

enum { FIRST_REQUEST_SECONDS = 10, NEXT_REQUEST_SECONDS = 75, MAX_INPUT_BYTES = 64 * 1024 };
enum { MAX_CONNECTIONS = 256 };

typedef struct {
    struct {
        struct bufferevent *socket;
        int seconds_left;
    } list[MAX_CONNECTIONS]; /* longest idle first */
    size_t count;
} connection_list; /* zero-initialise */

typedef struct {
    jobq__server *server;
    struct event_base *base;
    struct evhttp *http;
    struct event *timer, *signal_events[SIGNAL_COUNT];
    connection_list connections;
} event_loop;

/* ---- connections ----------------------------------------------------------------------------- */

/* Limits the number of connections, their duration and their buffered input. libevent 2.1 has only
 * an idle timeout, which a client can evade by sending one byte at a time.
 *
 * evhttp does not report when it closes a connection, so the list holds a reference to each socket
 * object and checks whether evhttp has released it. */

/* Shuts the socket down. evhttp then reads the end of the stream and frees the connection. */
static void disconnect(struct bufferevent *socket)
{
    shutdown(jobq__ev.bufferevent_getfd(socket), SHUT_RDWR);
}

static void append(connection_list *connections, struct bufferevent *socket, int seconds)
{
    connections->list[connections->count].socket = socket;
    connections->list[connections->count++].seconds_left = seconds;
}

static struct bufferevent *remove_at(connection_list *connections, size_t i)
{
    struct bufferevent *socket = connections->list[i].socket;

    connections->count--;
    memmove(connections->list + i, connections->list + i + 1,
            (connections->count - i) * sizeof(connections->list[0]));
    return socket;
}

static void close_at(connection_list *connections, size_t i)
{
    struct bufferevent *socket = remove_at(connections, i);

    disconnect(socket);
    jobq__ev.bufferevent_decref(socket);
}

/* Whether evhttp is done with the socket. It then calls bufferevent_free, which clears the
 * callbacks even though our reference keeps the object alive. */
static bool is_released(struct bufferevent *socket)
{
    bufferevent_event_cb on_event = NULL;

    jobq__ev.bufferevent_getcb(socket, NULL, NULL, &on_event, NULL);
    return !on_event;
}

static void close_finished(connection_list *connections)
{
    for (size_t i = connections->count; i-- > 0;)
        if (connections->list[i].seconds_left < 0 || is_released(connections->list[i].socket))
            close_at(connections, i);
}

/* Disconnects a client that has sent too much unprocessed input. evhttp's own size limits do not
 * cover what a client sends while a reply is being written. */
static void limit_input(struct evbuffer *input, const struct evbuffer_cb_info *change, void *socket)
{
    (void)change;
    if (jobq__ev.evbuffer_get_length(input) > MAX_INPUT_BYTES)
        disconnect(socket);
}

/* Creates the socket object for a new connection, or returns NULL if out of memory. At the limit,
 * it closes the connection that has been idle longest, so idle clients cannot lock others out. */
static struct bufferevent *add_connection(connection_list *connections, struct event_base *base)
{
    struct bufferevent *socket = jobq__ev.bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);

    if (!socket)
        return NULL;
    close_finished(connections);
    if (connections->count == MAX_CONNECTIONS)
        close_at(connections, 0);
    jobq__ev.evbuffer_add_cb(jobq__ev.bufferevent_get_input(socket), limit_input, socket);
    jobq__ev.bufferevent_incref(socket);
    append(connections, socket, FIRST_REQUEST_SECONDS);
    return socket;
}

/* Gives a connection time to receive a reply and send its next request. */
static void renew_connection(connection_list *connections, const struct bufferevent *socket)
{
    for (size_t i = 0; i < connections->count; i++)
        if (connections->list[i].socket == socket) {
            append(connections, remove_at(connections, i), NEXT_REQUEST_SECONDS);
            return;
        }
}

/* Runs once a second and closes the connections that have timed out. It counts calls instead of
 * reading a clock, so that clients do not time out while a slow handler blocks the event loop. */
static void expire_connections(connection_list *connections)
{
    for (size_t i = 0; i < connections->count; i++)
        connections->list[i].seconds_left--;
    close_finished(connections);
}

static void close_connections(connection_list *connections)
{
    while (connections->count > 0)
        close_at(connections, connections->count - 1);
}

/* ---- requests and the event loop ------------------------------------------------------------- */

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

    renew_connection(&loop->connections, jobq__ev.evhttp_connection_get_bufferevent(connection));
    if (is_body_lost || !jobq__router_handle(loop->server, &http, &reply) ||
        !send_reply(request, &reply))
        jobq__ev.evhttp_send_error(request, HTTP_INTERNAL, "Out of memory");
    free(reply.body);
}

static struct bufferevent *on_connection(struct event_base *base, void *connections)
{
    return add_connection(connections, base);
}

static void on_timer(evutil_socket_t unused, short events, void *connections)
{
    (void)unused;
    (void)events;
    expire_connections(connections);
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
    close_connections(&loop->connections);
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
