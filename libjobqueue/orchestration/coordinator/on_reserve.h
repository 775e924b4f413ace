/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator (limits, schedules and flows) for callers of jobq_queue_reserve, which may
 * be the only consumers of their queues.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_ON_RESERVE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_ON_RESERVE_H

#include "core/queue.h"

/* Runs the rounds that `fetch`, a successful exchange for one job, has reported as due. Returns 1
 * if the caller should fetch again, because a job may now be ready that goes before the fetched one
 * (if any). Otherwise returns 0 or JOBQ_ENOMEM. A round that fails is not an error. */
int jobq__coordinate_after_fetch(jobq_queue *queue, const jobq_exchange *fetch);
/* Runs one round after a settlement that wrote to the journal. Errors are ignored, because the next
 * round by any process does the same work. */
void jobq__coordinate_after_settlement(jobq_queue *queue, jobq_slice name);

#endif
