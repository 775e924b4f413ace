/* SPDX-License-Identifier: MIT
 *
 * Completes jobs without running them, for an adapter that uses jobs as keys with an expiry.
 */
#ifndef JOBQ_API_CLIENT_COMPLETE_H
#define JOBQ_API_CLIENT_COMPLETE_H

#include "core/queue.h"

/* Completes the ready jobs of the named queue, many per store call. Each is then kept, with its
 * payload, for its `idempotent_for`. Pauses and limits do not apply, and no metrics are recorded.
 * Returns 0 or an error code. */
int jobq__complete_ready_jobs(jobq_queue *queue, jobq_slice name);

#endif
