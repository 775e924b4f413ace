/* SPDX-License-Identifier: MIT
 *
 * Reports on blocked jobs, for job listings and a queue's health.
 */
#ifndef JOBQ_API_INSPECT_BLOCKED_H
#define JOBQ_API_INSPECT_BLOCKED_H

#include <jobqueue/sys/health.h>

#include "core/queue.h"
#include "core/record/info.h"

/* Finds out why each blocked job among `infos` waits, and until when, and sets its `blocked_by` and
 * `blocked_until_ms`. The jobs must all be in the same queue. This takes one store read, or none if
 * no job is blocked. Returns 0 or an error code. */
int jobq__explain_blocked_jobs(jobq_queue *queue, jobq_info *const *infos, size_t count);

/* Replaces *oldest if a blocked job of the queue is older and not paused. The stores cannot sort
 * blocked jobs by age, so this examines the first jobs of each lane, in up to 1000 groups. Returns
 * 0 or an error code. */
int jobq__sample_blocked_jobs(jobq__store *store, jobq_slice queue, jobq_oldest_due *oldest);

#endif
