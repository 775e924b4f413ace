/* SPDX-License-Identifier: MIT
 *
 * Running totals of the history of completed jobs (history.h), per queue and day. They count its
 * jobs and bytes, so that its size is known without reading it.
 *
 * The history is stored in chunks of jobs. Whoever changes a chunk also writes one of the entries
 * below to the store's table of time series (activity_log.h), which adds it to that day's totals.
 *
 * `max_mb_text` is the worker's option `history_size` in decimal. It is stored so that readers can
 * show the limit. The entries borrow the string.
 */
#ifndef JOBQ_CORE_HISTORY_TOTALS_H
#define JOBQ_CORE_HISTORY_TOTALS_H

#include <jobqueue/sys/history.h>

#include "core/activity_log.h"

/* Returns the entry for a new chunk, whose first job ended at `first_at_ms`. */
jobq_activity jobq__history_totals_added(const jobq_activity *chunk, int64_t first_at_ms,
                                         const char *max_mb_text);
/* Returns the entry for evicted jobs, the latest of which ended at `until_ms`. */
jobq_activity jobq__history_totals_evicted(jobq_slice queue, int64_t until_ms, int64_t jobs,
                                           int64_t bytes, const char *max_mb_text);
/* Returns the entry for jobs that were deleted from a chunk. Their bytes count as used until the
 * chunk is evicted. */
jobq_activity jobq__history_totals_deleted(const jobq_activity *chunk, int64_t jobs);

/* Reads the size and time span of the history of `queue`, or of all queues if queue.p is NULL.
 * Returns 0 or an error code. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out);

#endif
