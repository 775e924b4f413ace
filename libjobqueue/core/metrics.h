/* SPDX-License-Identifier: MIT
 *
 * Buffers metrics by queue and minute, so that a consumer writes them about once a second instead
 * of once per job. Metrics are best effort: the buffer is lost if the process dies.
 */
#ifndef JOBQ_CORE_METRICS_H
#define JOBQ_CORE_METRICS_H

#include <jobqueue/inspect.h>

#include "core/activity.h"
#include "core/job/retry.h"
#include "driver/driver.h"

/* The number of counters in a jobq_metrics: two total times, the event counts and two histograms.
 *
 * They are stored in the activity log (activity_log.h), whose entries hold only four counters each.
 * The entry with the label 0 has counters 0 to 3, that with the label 1 has counters 4 to 7, and so
 * on. An entry whose counters are all 0 is left out. */
enum { JOBQ__METRIC_COUNTERS = 2 + JOBQ_METRICS + 2 * JOBQ_RUN_BUCKETS };
/* Returns the counter with this number, or NULL if there is none. */
int64_t *jobq__metrics_counter(jobq_metrics *metrics, size_t number);

typedef struct {
    jobq_slice queue;
    jobq_metrics metrics;
} jobq__metrics_cell;

typedef struct {
    jobq__metrics_cell *cells; /* one per queue and minute; `names` owns the queue names */
    size_t count, capacity;
    size_t last_push_cell, last_outcome_cell; /* indexes of the cells used last */
    int64_t flush_at_ms;                      /* time of the next flush; 0 if none is scheduled */
    int64_t fork_generation; /* keeps a forked child from flushing its parent's counts */
    jobq__arena names;
    jobq__activity activity; /* the dashboard's other statistics; flushed with the cells */
} jobq__metrics_buffer;      /* zero-initialise */

/* Counts a push when the job is first delivered. `now_ms` is on the store's clock. Nothing is
 * counted for the internal queues that hold `failed` callbacks, if memory runs out, or if 2048
 * cells are already waiting. */
void jobq__metrics_count_push(jobq__metrics_buffer *buffer, jobq_slice queue,
                              int64_t enqueued_at_ms, int64_t now_ms);
/* Counts an outcome that the store has confirmed. `disposition` is the retry policy's decision. */
void jobq__metrics_count_outcome(jobq__metrics_buffer *buffer, const jobq__ended_attempt *attempt,
                                 jobq_outcome outcome, const jobq__disposition *disposition);
/* Counts and stores the backlog (waiting and reserved jobs) of each queue whose sample is due.
 * Returns the monotonic time at which to call again. So as not to hold up the caller, it returns
 * early after 50 ms or, with `one_step`, after the first queue for which it has used the store. */
int64_t jobq__metrics_sample_backlogs(jobq__metrics_buffer *buffer, jobq__store *store,
                                      const jobq_slice *queues, size_t count, bool one_step);
/* Returns how long a job had been ready when it was delivered at `now_ms`. */
int64_t jobq__metrics_wait_ms(const jobq_record *record, int64_t now_ms);
/* Schedules a flush unless one is scheduled, and returns its monotonic time. Returns 0 if the
 * buffer is empty. */
int64_t jobq__metrics_next_flush(jobq__metrics_buffer *buffer, int64_t mono_ms);
bool jobq__metrics_flush_is_due(jobq__metrics_buffer *buffer, int64_t mono_ms);
/* Writes one batch to the store. Counts are kept for a retry only if they were not applied. */
int jobq__metrics_buffer_flush(jobq__metrics_buffer *buffer, jobq__store *store);
void jobq__metrics_buffer_free(jobq__metrics_buffer *buffer); /* the buffer can be reused */

#endif
