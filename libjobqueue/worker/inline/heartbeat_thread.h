/* SPDX-License-Identifier: MIT
 *
 * Renews the lease of an inline worker (one that runs handlers in its own process) from a thread
 * while a job without a timeout runs. The thread blocks all signals and runs no application code.
 * It opens its own connection at the first renewal, so a job shorter than a third of the lease
 * causes no extra store traffic.
 */
#ifndef JOBQ_WORKER_INLINE_HEARTBEAT_THREAD_H
#define JOBQ_WORKER_INLINE_HEARTBEAT_THREAD_H

#include <jobqueue/queue.h>
#include <jobqueue/sys/driver.h>

typedef struct jobq__heartbeat_thread jobq__heartbeat_thread;

/* Starts renewing the lease of `worker_id`, listing `token` as running. `queue` and the bytes of
 * `worker_id` must outlive the heartbeat. Returns NULL if the thread cannot be started. */
jobq__heartbeat_thread *jobq__heartbeat_thread_start(const jobq_queue *queue, jobq_slice worker_id,
                                                     jobq_lease_token token, int64_t lease_ms);
/* Whether a renewal found that the job had been taken away because the lease expired. False for
 * NULL. */
bool jobq__heartbeat_thread_lost_lease(const jobq__heartbeat_thread *heartbeat);
/* Waits for a renewal in progress and frees the heartbeat. No-op for NULL or after a fork. */
void jobq__heartbeat_thread_stop(jobq__heartbeat_thread *heartbeat);

#endif
