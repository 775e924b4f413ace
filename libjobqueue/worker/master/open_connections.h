/* SPDX-License-Identifier: MIT
 *
 * Finds connections of the application that forked children could not share.
 */
#ifndef JOBQ_WORKER_MASTER_OPEN_CONNECTIONS_H
#define JOBQ_WORKER_MASTER_OPEN_CONNECTIONS_H

#include "worker/common/worker_state.h"

/* Returns whether the application has a connection that forked children could not share, and if so
 * appends a description to `out`. */
bool jobq__open_connection_find(const jobq_worker *worker, const char *client, jobq__buf *out);

#endif
