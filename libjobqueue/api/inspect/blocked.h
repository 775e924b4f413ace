/* SPDX-License-Identifier: MIT
 *
 * Reports what jobs wait for, for job listings and a queue's health.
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

/* Finds the age of the oldest due job, given the queue's jobq_queue_stats. The stores cannot sort
 * jobs by due time, so this examines the sample of rule N12. Returns 0 or an error code. */
int jobq__find_oldest_due(jobq__store *store, jobq_slice queue, const int64_t *stats,
                          jobq_oldest_due *oldest);

#endif
