/* SPDX-License-Identifier: MIT
 *
 * The functions of libevent that the server calls. They are loaded when the server starts, so that
 * producers and workers do not need libevent. Without its headers, the server is left out.
 */
#ifndef JOBQ_SERVER_HTTP_LIBEVENT_H
#define JOBQ_SERVER_HTTP_LIBEVENT_H

#include "server/server.h"

#if __has_include(<event2/http.h>)
#define JOBQ__HAVE_LIBEVENT 1

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>

#define JOBQ__LIBEVENT_FUNCTIONS(X)      \
    X(bufferevent_decref)                \
    X(bufferevent_get_input)             \
    X(bufferevent_getcb)                 \
    X(bufferevent_getfd)                 \
    X(bufferevent_incref)                \
    X(bufferevent_socket_new)            \
    X(evbuffer_add)                      \
    X(evbuffer_add_cb)                   \
    X(evbuffer_get_length)               \
    X(evbuffer_pullup)                   \
    X(event_add)                         \
    X(event_base_dispatch)               \
    X(event_base_free)                   \
    X(event_base_loopbreak)              \
    X(event_base_new)                    \
    X(event_free)                        \
    X(event_new)                         \
    X(evhttp_accept_socket)              \
    X(evhttp_add_header)                 \
    X(evhttp_connection_get_bufferevent) \
    X(evhttp_connection_get_peer)        \
    X(evhttp_find_header)                \
    X(evhttp_free)                       \
    X(evhttp_new)                        \
    X(evhttp_request_get_command)        \
    X(evhttp_request_get_connection)     \
    X(evhttp_request_get_input_buffer)   \
    X(evhttp_request_get_input_headers)  \
    X(evhttp_request_get_output_buffer)  \
    X(evhttp_request_get_output_headers) \
    X(evhttp_request_get_uri)            \
    X(evhttp_send_error)                 \
    X(evhttp_send_reply)                 \
    X(evhttp_set_allowed_methods)        \
    X(evhttp_set_bevcb)                  \
    X(evhttp_set_gencb)                  \
    X(evhttp_set_max_body_size)          \
    X(evhttp_set_max_headers_size)

/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is the name of a member. */
#define JOBQ__LIBEVENT_MEMBER(name) __typeof__(name) *name;
typedef struct {
    JOBQ__LIBEVENT_FUNCTIONS(JOBQ__LIBEVENT_MEMBER)
} jobq__libevent;

/* Valid after jobq__libevent_load has succeeded. */
extern jobq__libevent jobq__ev;

#else
#define JOBQ__HAVE_LIBEVENT 0
#endif

/* Loads libevent and fills jobq__ev. Returns 0, or reports an error and returns
 * JOBQ_EUNSUPPORTED. */
int jobq__libevent_load(const jobq__server *server);

#endif
