/* SPDX-License-Identifier: MIT
 *
 * Collects a worker's statistics for the dashboard: the recently completed jobs, the metrics per
 * job name, and each queue's backlog (its waiting and reserved jobs). They are written to the
 * activity log, the store's table of time series (activity_log.h).
 *
 * metrics.c calls these functions, and admin/activity.c reads the log. The statistics are best
 * effort: what is still buffered is lost if the process dies.
 */
#ifndef JOBQ_CORE_ACTIVITY_H
#define JOBQ_CORE_ACTIVITY_H

#include "core/history.h"

typedef struct jobq__queue_activity jobq__queue_activity;
typedef struct {
    jobq__queue_activity **queues; /* sorted by name */
    size_t count;
    int64_t now_ms;              /* when the last attempt ended */
    int64_t period;              /* now_ms / JOBQ__NAME_PERIOD_MS at the last flush, or 0 */
    int64_t sample_steps;        /* calls of jobq__activity_sample_backlog that used the store */
    jobq__arena arena;           /* temporary memory for decoding a header */
    jobq__buf header, arguments; /* likewise for encoding a summary */
} jobq__activity;                /* zero-initialise */

/* Buffers the statistics of an attempt. Both flags are false if it has neither completed nor failed
 * the job, as after a release. Nothing is recorded if memory runs out. */
void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure);
/* Writes the buffered entries and discards them, even if that fails. Returns 0 or an error code. */
int jobq__activity_flush(jobq__activity *activity, jobq__store *store);
/* Counts and stores the queue's backlog if a sample is due, and returns when to call again. The
 * first sample is due a few seconds after the first call, and the others about once a minute. A
 * large queue takes several calls. Times are on the monotonic clock. Errors are ignored and do not
 * change the last error. */
int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms);
/* Whether the queue's latest sample found jobs. */
bool jobq__activity_has_backlog(const jobq__activity *activity, jobq_slice queue);
void jobq__activity_free(jobq__activity *activity); /* it can be reused */

#endif
