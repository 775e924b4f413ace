/* SPDX-License-Identifier: MIT
 *
 * Buffers the part of a worker's statistics that is finer than a queue's metrics: the summaries of
 * completed jobs, the metrics per job name and the backlog samples.
 */
#ifndef JOBQ_CORE_METRICS_ACTIVITY_H
#define JOBQ_CORE_METRICS_ACTIVITY_H

#include "core/metrics/history.h"
#include "core/metrics/history_budget.h"

typedef struct jobq__queue_activity jobq__queue_activity;

/* The buffered statistics of all queues. Zero-initialise it. */
typedef struct {
    jobq__queue_activity **queues; /* sorted by name */
    size_t count;
    int64_t last_attempt_ms; /* when the latest attempt to run a job ended */
    /* The number of the last flush's period (JOBQ__NAME_PERIOD_MS), or 0 before the first flush. */
    int64_t flushed_period;
    /* The calls of jobq__activity_sample_backlog that have queried the store. */
    int64_t sample_steps;

    jobq__history_budget history_budget;
    jobq__summary_scratch scratch;
} jobq__activity;

/* Discards what is buffered, and leaves `activity` ready for reuse. */
void jobq__activity_free(jobq__activity *activity);

/* ---- completed jobs and metrics per name ----------------------------------------------------- */

/* Both flags are false if the attempt has neither succeeded nor failed, as after a release. Nothing
 * is recorded if memory runs out. */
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
