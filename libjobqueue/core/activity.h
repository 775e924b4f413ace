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
#include "core/history_budget.h"

/* The buffered statistics of one queue. */
typedef struct jobq__queue_activity jobq__queue_activity;

/* The buffered statistics of all queues. Zero-initialise it. */
typedef struct {
    jobq__queue_activity **queues; /* sorted by name */
    size_t count;
    int64_t last_attempt_ms; /* when the latest attempt to run a job ended */
    /* Job names are counted in periods of ten minutes (JOBQ__NAME_PERIOD_MS), and the first flush
     * in a period also deletes expired entries. This is the number of the last flush's period, or 0
     * before the first flush. */
    int64_t flushed_period;
    /* Counts the calls of jobq__activity_sample_backlog that have queried the store. metrics.c uses
     * it to limit how much sampling it does at a time. */
    int64_t sample_steps;

    jobq__history_budget history_budget;
    /* Temporary memory for building the entry of a recently completed job. */
    jobq__summary_scratch scratch;
} jobq__activity;

/* Discards what is buffered, and leaves `activity` ready for reuse. */
void jobq__activity_free(jobq__activity *activity);

/* ---- completed jobs and metrics per name ----------------------------------------------------- */

/* Buffers the statistics of one attempt to run a job. Both flags are false if it has neither
 * succeeded nor failed, as when the handler releases the job back to its queue. Nothing is recorded
 * if memory runs out. */
void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure);
/* Writes the buffered entries and discards them, even if that fails. Returns 0 or an error code. */
int jobq__activity_flush(jobq__activity *activity, jobq__store *store);

/* ---- backlogs -------------------------------------------------------------------------------- */

/* Counts and stores the queue's backlog if a sample is due, and returns when to call again. The
 * first sample is due a few seconds after the first call, and the others about once a minute. A
 * large queue takes several calls. Times are on the monotonic clock. Errors are ignored and do not
 * change the last error. */
int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms);
/* Whether the queue's latest sample found jobs. */
bool jobq__activity_has_backlog(const jobq__activity *activity, jobq_slice queue);

#endif
