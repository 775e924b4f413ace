/* SPDX-License-Identifier: MIT
 *
 * Reports on "blocked" jobs, for job listings and queue statistics. A blocked job is held back by a
 * pause, a concurrency limit or a rate limit, or waits for its turn.
 */
#ifndef JOBQ_API_ADMIN_BLOCKED_H
#define JOBQ_API_ADMIN_BLOCKED_H

#include "core/job/info.h"
#include "core/queue.h"

/* Sets `blocked_by` and `blocked_until_ms` of blocked jobs that are all in the same queue. It takes
 * one read, or none if no job is blocked. Returns 0 or an error code. */
int jobq__explain_blocked_jobs(jobq_queue *queue, jobq_info *const *infos, size_t count);

/* If the queue has blocked jobs and no live worker, raises *age_ms to the time for which the first
 * of those jobs has waited. Returns 0 or an error code. */
int jobq__add_unserved_age(jobq_queue *queue, jobq_slice name, const jobq_counts *counts,
                           int64_t *age_ms);

#endif
