/* SPDX-License-Identifier: MIT
 *
 * Limits the number, duration and buffered input of HTTP connections, so that slow or idle clients
 * cannot exhaust the server.
 *
 * libevent's HTTP server (evhttp) does not report when it closes a connection, so the list holds a
 * reference to each socket object and checks whether evhttp has released it.
 */
#include "server/connections.h"

#include "server/libevent.h"

#if JOBQ__HAVE_LIBEVENT

#include <string.h>
#include <sys/socket.h>

enum { FIRST_REQUEST_SECONDS = 10, NEXT_REQUEST_SECONDS = 75, MAX_INPUT_BYTES = 64 * 1024 };

/* Shuts the socket down. evhttp then reads the end of the stream and frees the connection. */
static void disconnect(struct bufferevent *socket)
{
    shutdown(jobq__ev.bufferevent_getfd(socket), SHUT_RDWR);
}

static void append(jobq__connections *connections, struct bufferevent *socket, int seconds)
{
    connections->list[connections->count].socket = socket;
    connections->list[connections->count++].seconds_left = seconds;
}

static struct bufferevent *remove_at(jobq__connections *connections, size_t i)
{
    struct bufferevent *socket = connections->list[i].socket;

    connections->count--;
    memmove(connections->list + i, connections->list + i + 1,
            (connections->count - i) * sizeof(connections->list[0]));
    return socket;
}

static void close_at(jobq__connections *connections, size_t i)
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

static void close_finished(jobq__connections *connections)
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

struct bufferevent *jobq__connections_add(jobq__connections *connections, struct event_base *base)
{
    struct bufferevent *socket = jobq__ev.bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);

    if (!socket)
        return NULL;
    close_finished(connections);
    if (connections->count == JOBQ__MAX_CONNECTIONS)
        close_at(connections, 0);
    jobq__ev.evbuffer_add_cb(jobq__ev.bufferevent_get_input(socket), limit_input, socket);
    jobq__ev.bufferevent_incref(socket);
    append(connections, socket, FIRST_REQUEST_SECONDS);
    return socket;
}

void jobq__connections_renew(jobq__connections *connections, const struct bufferevent *socket)
{
    for (size_t i = 0; i < connections->count; i++)
        if (connections->list[i].socket == socket) {
            append(connections, remove_at(connections, i), NEXT_REQUEST_SECONDS);
            return;
        }
}

/* Runs once a second and closes the connections that have timed out. It counts calls instead of
 * reading a clock, so that clients do not time out while a slow handler blocks the event loop. */
void jobq__connections_tick(jobq__connections *connections)
{
    for (size_t i = 0; i < connections->count; i++)
        connections->list[i].seconds_left--;
    close_finished(connections);
}

void jobq__connections_close_all(jobq__connections *connections)
{
    while (connections->count > 0)
        close_at(connections, connections->count - 1);
}

#endif
