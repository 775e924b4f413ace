/* SPDX-License-Identifier: MIT
 *
 * Collects a worker's metrics in memory, so that it writes them to the store about once a second
 * instead of once per job. Metrics are best effort: the buffer is lost if the process dies.
 *
 * Parameters named `now_ms` are on the store's clock, and `mono_ms` is the local monotonic clock.
 */
#ifndef JOBQ_CORE_METRICS_METRICS_H
#define JOBQ_CORE_METRICS_METRICS_H

#include <jobqueue/inspect.h>

#include "core/metrics/activity.h"
#include "core/retry/retry.h"
#include "driver/driver.h"

/* ---- the stored form ------------------------------------------------------------------------- */

/* The metrics of one queue in one minute. */
typedef struct {
    jobq_slice queue;
    jobq_metrics metrics;
} jobq__metrics_cell;

/* In the store, a jobq_metrics is a flat list of this many counters. */
enum { JOBQ__METRIC_COUNTERS = 2 + JOBQ_METRICS + 2 * JOBQ_RUN_BUCKETS };
/* Returns the field at position `number` of that list, or NULL beyond its end. */
int64_t *jobq__metrics_counter(jobq_metrics *metrics, size_t number);

/* ---- the buffer ------------------------------------------------------------------------------ */

/* All that has been counted but not written yet. Zero-initialise it. */
typedef struct {
    jobq__metrics_cell *cells;
    size_t count, capacity;
    size_t last_push_cell, last_outcome_cell; /* indexes that a lookup tries first */
    int64_t flush_at_ms;                      /* monotonic; 0 if no flush is scheduled */
    int64_t fork_generation; /* keeps a forked child from flushing its parent's counts */
    jobq__arena names;       /* owns the cells' queue names */
    jobq__activity activity; /* the dashboard's other statistics; flushed with the cells */
} jobq__metrics_buffer;

/* ---- counting -------------------------------------------------------------------------------- */

/* Nothing is counted if the buffer is full or memory runs out, nor for the queues of failure
 * hooks. */

/* Counts a push under the minute of `enqueued_at_ms`. The process that pushes does not call this:
 * the worker does, when it receives the job for the first time. */
void jobq__metrics_count_push(jobq__metrics_buffer *buffer, jobq_slice queue,
                              int64_t enqueued_at_ms, int64_t now_ms);

/* Counts a finished attempt, after its outcome has been stored. */
void jobq__metrics_count_outcome(jobq__metrics_buffer *buffer, const jobq__ended_attempt *attempt,
                                 jobq_outcome outcome, const jobq__disposition *disposition);

/* Returns when a job's current wait began (rule N3). */
int64_t jobq__due_time_ms(const jobq_record *record);
/* Returns how long a job has been due at `now_ms`. */
int64_t jobq__metrics_wait_ms(const jobq_record *record, int64_t now_ms);

/* ---- writing to the store -------------------------------------------------------------------- */

/* Records the queues' backlogs, skipping those that were measured recently. Returns the monotonic
 * time at which to call again.
 *
 * The caller cannot start jobs while this waits for the store. The remaining queues are
 * therefore left to the next call after 50 ms or, with `one_queue`, after one has been queried. */
int64_t jobq__metrics_sample_backlogs(jobq__metrics_buffer *buffer, jobq__store *store,
                                      const jobq_slice *queues, size_t count, bool one_queue);

/* Returns the monotonic time of the next flush, or 0 if the buffer is empty. If no flush is
 * scheduled yet, this schedules one in a second. */
int64_t jobq__metrics_next_flush(jobq__metrics_buffer *buffer, int64_t mono_ms);
/* Whether that time has come. */
bool jobq__metrics_flush_is_due(jobq__metrics_buffer *buffer, int64_t mono_ms);

/* Writes up to 256 cells and removes them from the buffer. Returns 0 or an error code. A failed
 * write is normally repeated by the next flush. If it may have succeeded, as when the reply was
 * lost, the cells are dropped, so that no job is counted twice. */
int jobq__metrics_buffer_flush(jobq__metrics_buffer *buffer, jobq__store *store);

/* Discards the contents. The buffer can be used again. */
void jobq__metrics_buffer_free(jobq__metrics_buffer *buffer);

#endif
