/* SPDX-License-Identifier: MIT
 *
 * Keeps a worker's child processes from sharing the connections that the application opened before
 * the fork, for example to its database. Two processes that use one connection receive each other's
 * replies.
 *
 * A connection here is a connected stream socket. These sockets are assumed to be shared on
 * purpose, and are left alone: datagram and listening sockets, socket pairs, the worker's output,
 * and the addresses in the option shared_sockets.
 */
#ifndef JOBQ_WORKER_PROCESS_CONNECTIONS_H
#define JOBQ_WORKER_PROCESS_CONNECTIONS_H

#include "util/buf.h"
#include "worker/application/worker_state.h"

/* Cuts this process off from its connections, as a forked child must before it runs jobs. Each is
 * replaced by a socket whose peer has closed, so its client library reacts as to a server restart.
 * Nothing is sent, so the parent's connection stays usable. */
void jobq__connections_detach(const jobq_worker *worker);
/* Marks the connections close-on-exec, for a child that is about to execute the program again. */
void jobq__connections_close_on_exec(const jobq_worker *worker);
/* Appends the addresses of the connections for a message, as in "10.0.0.5:6379, /run/db.sock". */
void jobq__connections_list(const jobq_worker *worker, jobq__buf *out);

/* Returns the TCP ports on which this process listens. It omits the sockets that the process was
 * started with, because a new worker inherits those too. */
jobq__ports jobq__connections_find_ports(void);

#endif
