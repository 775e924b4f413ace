/* SPDX-License-Identifier: MIT
 *
 * Writes the store's activity log (jobq_activity in driver/interface.h): the recently completed
 * jobs, the metrics per job name and the past backlogs of each queue. Entries are buffered and
 * written after those of the per-minute metrics (metrics.h), and like those they are best effort.
 * admin/activity.c reads them.
 */
#ifndef JOBQ_CORE_ACTIVITY_H
#define JOBQ_CORE_ACTIVITY_H

#include "core/history.h"

typedef struct jobq__queue_activity jobq__queue_activity;
typedef struct {
    jobq__queue_activity **queues; /* sorted by name */
    size_t count;
    int64_t now_ms;              /* when the last attempt ended */
    int64_t period;              /* the number of the period of the last flush */
    int64_t sample_steps;        /* calls of jobq__activity_sample_backlog that used the store */
    jobq__arena arena;           /* temporary memory for decoding a header */
    jobq__buf header, arguments; /* likewise for encoding a summary */
} jobq__activity;                /* zero-initialise */

/* Nothing is recorded if memory runs out. */
void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure);
/* Writes the buffered entries and discards them, even if that fails. Returns 0 or an error code. */
int jobq__activity_flush(jobq__activity *activity, jobq__store *store);
/* Records the queue's backlog if that is due, which it is about once a minute, and first a few
 * seconds after the first call. Returns when it is due next. Times are on the monotonic clock.
 * A large queue takes several calls. Errors are ignored and do not change the last error. */
int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms);
/* Whether the queue's latest sample found jobs. */
bool jobq__activity_has_backlog(const jobq__activity *activity, jobq_slice queue);
void jobq__activity_free(jobq__activity *activity); /* it can be reused */

#endif
