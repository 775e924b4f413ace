/* SPDX-License-Identifier: MIT
 *
 * Limits the number of connections, their duration and their buffered input. libevent 2.1 has only
 * an idle timeout, which a client can evade by sending one byte at a time.
 */
#ifndef JOBQ_SERVER_CONNECTIONS_H
#define JOBQ_SERVER_CONNECTIONS_H

#include <stddef.h>

struct bufferevent;
struct event_base;

enum { JOBQ__MAX_CONNECTIONS = 256 };

typedef struct {
    struct {
        struct bufferevent *socket;
        int seconds_left;
    } list[JOBQ__MAX_CONNECTIONS]; /* longest idle first */
    size_t count;
} jobq__connections; /* zero-initialise */

/* Creates the socket object for a new connection, or returns NULL if out of memory. At the limit,
 * it closes the connection that has been idle longest, so idle clients cannot lock others out. */
struct bufferevent *jobq__connections_add(jobq__connections *connections, struct event_base *base);
/* Gives a connection time to receive a reply and send its next request. */
void jobq__connections_renew(jobq__connections *connections, const struct bufferevent *socket);
void jobq__connections_tick(jobq__connections *connections);
void jobq__connections_close_all(jobq__connections *connections);

#endif
