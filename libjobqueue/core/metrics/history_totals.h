/* SPDX-License-Identifier: MIT
 *
 * Running totals of the history of completed jobs (history.h). They count its jobs and bytes per
 * day, for each queue and for the whole store, so that its size is known without reading it.
 */
#ifndef JOBQ_CORE_METRICS_HISTORY_TOTALS_H
#define JOBQ_CORE_METRICS_HISTORY_TOTALS_H

#include <jobqueue/sys/history.h>

#include "core/metrics/activity_log.h"

/* The unit of a chunk's `weight`, which is its estimated size in the store. */
enum { JOBQ__BYTES_PER_WEIGHT = 128 };

/* ---- writing --------------------------------------------------------------------------------- */

/* Whoever changes a chunk also calls one of these, and writes the entries that it appends to `out`,
 * an array of jobq_activity. */

/* Counts a new chunk, whose first job ended at `first_at_ms`. */
void jobq__history_count_added(jobq__buf *out, const jobq_activity *chunk, int64_t first_at_ms);
void jobq__history_count_evicted(jobq__buf *out, const jobq_activity *chunk);
/* The bytes of deleted jobs count as used until their chunk is evicted. */
void jobq__history_count_deleted(jobq__buf *out, const jobq_activity *chunk, int64_t jobs);

/* Stores the budget that a worker applies, so that readers can show it. Returns 0 or an error. */
int jobq__history_write_budget(jobq__store *store, int64_t now_ms, int64_t max_bytes,
                               bool is_limited_by_memory);

/* ---- reading; these return 0 or an error code ------------------------------------------------ */

/* Reads only `bytes` and the budget, at a cost that does not depend on the number of queues.
 * `max_bytes` is -1 if no worker has stored a budget. */
int jobq__history_read_store_totals(jobq__store *store, int64_t now_ms, jobq_history *out);
/* Reads the budget, and the size and time span of the history of `queue`, or of all queues if
 * queue.p is NULL. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out);

typedef struct {
    jobq_slice name;
    int64_t bytes;
} jobq__queue_size;

/* Zero-initialise it, and free `memory` even after an error. */
typedef struct {
    jobq__queue_size *queues;
    size_t count;
    jobq_batch memory;
} jobq__queue_sizes;

int jobq__history_read_queue_sizes(jobq__store *store, int64_t now_ms, jobq__queue_sizes *sizes);

#endif
