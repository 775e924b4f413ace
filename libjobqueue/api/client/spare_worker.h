/* SPDX-License-Identifier: MIT
 *
 * The worker record in whose name jobq_queue_reserve fetches jobs.
 *
 * In the store, a lease belongs to a worker and covers all its jobs. A job from jobq_queue_reserve
 * needs a lease of its own, and thus a worker record of its own. The queue handle keeps one "spare"
 * record ready. A delivered job takes it, and gives it back when the attempt ends.
 */
#ifndef JOBQ_API_CLIENT_SPARE_WORKER_H
#define JOBQ_API_CLIENT_SPARE_WORKER_H

#include "core/queue.h"

/* Adds to the queues that the record lists for monitoring. They accumulate, because Laravel's
 * queue:work asks for one queue at a time. Returns 0 or JOBQ_ENOMEM. */
int jobq__spare_worker_add_queues(jobq_queue *queue, const jobq_slice *names, size_t count);
/* Ensures that the handle has a spare worker record with at least half of its lease left. Returns
 * 0 or an error code. */
int jobq__spare_worker_ensure(jobq_queue *queue, int64_t lease_ms);
/* Call after an error that may have left a job reserved under the spare record, although the
 * application never received it. The record becomes queue->in_doubt_worker, and is no longer
 * used. */
void jobq__spare_worker_abandon(jobq_queue *queue);
/* Requeues the jobs of queue->in_doubt_worker, which must be set, and deletes that record. Returns
 * 0 or an error code. */
int jobq__spare_worker_requeue_abandoned(jobq_queue *queue, int64_t lease_ms);

#endif
