/* SPDX-License-Identifier: MIT
 *
 * The periodic maintenance of jobq_queue_reserve: makes due jobs ready, and requeues the jobs of
 * dead workers. Workers normally do this, but an application that runs its own loop may have none.
 */
#ifndef JOBQ_API_CLIENT_MAINTENANCE_H
#define JOBQ_API_CLIENT_MAINTENANCE_H

#include "core/queue.h"

/* Runs maintenance, and sets queue->maintain_at_mono_ms to the time of the next run. `names` and
 * `lease_ms` are the queues and the lease that the application has asked for. If a worker's lease
 * has just expired, this may sleep to let that worker renew it. Returns 0 or an error code. */
int jobq__reserve_maintain(jobq_queue *queue, const jobq_slice *names, size_t count,
                           int64_t lease_ms);

#endif
