/* SPDX-License-Identifier: MIT
 *
 * Keeps children from sharing the application's connections. Two processes that use one connection
 * receive each other's replies.
 */
#ifndef JOBQ_WORKER_COMMON_CONNECTIONS_H
#define JOBQ_WORKER_COMMON_CONNECTIONS_H

#include "util/buf.h"
#include "worker/common/worker_state.h"

/* Replaces each stream connection of this process by a socket whose peer has closed, without
 * sending anything. Clients react as they do to a server restart.
 *
 * These sockets are not changed: datagram and listening sockets, socket pairs, the worker's output,
 * and the addresses in the option shared_sockets. */
void jobq__connections_detach(const jobq_worker *worker);
/* Marks the same connections close-on-exec instead. */
void jobq__connections_close_on_exec(const jobq_worker *worker);
/* Appends the addresses of the connections that detach would close, separated by ", ". */
void jobq__connections_list(const jobq_worker *worker, jobq__buf *out);

#endif
