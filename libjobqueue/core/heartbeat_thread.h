/* SPDX-License-Identifier: MIT
 *
 * Renews leases from a thread while application code blocks the caller: those of manual
 * reservations (jobq_job_keep_alive), and that of an inline worker whose job has no timeout.
 *
 * One thread serves all leases of a queue handle, and exists only while there are any. It blocks
 * all signals and runs no application code. It connects at the first renewal, so a job that ends
 * before then causes no store traffic.
 */
#ifndef JOBQ_CORE_HEARTBEAT_THREAD_H
#define JOBQ_CORE_HEARTBEAT_THREAD_H

#include <jobqueue/queue.h>

#include "driver/interface.h"

/* The leases that are being renewed for one queue handle. */
typedef struct jobq__heartbeat_list jobq__heartbeat_list;
/* The renewal of one lease. */
typedef struct jobq__heartbeat jobq__heartbeat;

/* Starts renewing the lease of `worker_id`. Each renewal also reports that the reserved job that
 * `token` identifies is running. The bytes of both slices must outlive the heartbeat. Returns 0 or
 * an error code. On the memory store, it does nothing and leaves *heartbeat_out unchanged. */
int jobq__heartbeat_start(jobq_queue *queue, jobq_slice worker_id, jobq_slice job_queue,
                          jobq_lease_token token, int64_t lease_ms,
                          jobq__heartbeat **heartbeat_out);
/* Whether a renewal came too late: the lease had expired and the job was requeued. False for
 * NULL. */
bool jobq__heartbeat_lost_lease(const jobq__heartbeat *heartbeat);
/* Waits for a renewal in progress and frees the heartbeat. It does not use the queue handle, which
 * may be in use by another thread or freed already. Does nothing for NULL or after a fork. */
void jobq__heartbeat_stop(jobq__heartbeat *heartbeat);
/* Drops the queue handle's reference to its list, which may be NULL. */
void jobq__heartbeat_list_release(jobq__heartbeat_list *list);

#endif
