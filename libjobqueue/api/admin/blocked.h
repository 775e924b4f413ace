/* SPDX-License-Identifier: MIT
 *
 * Reports on "blocked" jobs, for job listings and queue statistics. A blocked job is held back by a
 * pause, a concurrency limit or a rate limit, or waits for its turn.
 */
#ifndef JOBQ_API_ADMIN_BLOCKED_H
#define JOBQ_API_ADMIN_BLOCKED_H

#include "core/job/info.h"
#include "core/queue.h"

/* Finds out why each blocked job among `infos` waits, and until when, and sets its `blocked_by` and
 * `blocked_until_ms`. The jobs must all be in the same queue. This takes one store read, or none if
 * no job is blocked. Returns 0 or an error code. */
int jobq__explain_blocked_jobs(jobq_queue *queue, jobq_info *const *infos, size_t count);

/* Corrects the statistic "age of the oldest ready job" (*age_ms) if no live worker serves the queue
 * `name`, whose job counts are `counts`.
 *
 * Only workers make blocked jobs ready. Such a queue could thus have 1000 blocked jobs and report
 * an age of 0, which would trigger no alert. The age is therefore raised to the time for which the
 * first blocked job has waited. Returns 0 or an error code. */
int jobq__add_unserved_age(jobq_queue *queue, jobq_slice name, const jobq_counts *counts,
                           int64_t *age_ms);

#endif
