/* SPDX-License-Identifier: MIT
 *
 * Reads the activity log. A series is all entries with the same queue and label.
 */
#ifndef JOBQ_API_ADMIN_ACTIVITY_H
#define JOBQ_API_ADMIN_ACTIVITY_H

#include "core/activity_log.h"
#include "core/queue.h"

/* Returns a query for the entries of one kind from `from_ms` on, to be allocated in `memory`. */
jobq_activity_range jobq__activity_since(uint8_t kind, int64_t from_ms, jobq_batch *memory);
/* Runs the query for one queue, or for all if `queue_name` is NULL. Fills the linked list
 * range->entries, newest first. */
int jobq__activity_read(jobq_queue *queue, const char *queue_name, jobq_activity_range *range);

/* Returns an array of the entries, sorted by queue, label and time, or NULL if out of memory. It is
 * allocated in the query's memory. */
const jobq_activity **jobq__activity_by_series(const jobq_activity_range *range, size_t *count_out);
/* Whether sorted[i] is the first entry of its series. */
bool jobq__activity_starts_series(const jobq_activity **sorted, size_t i);
/* A NULL `label` matches an empty one. */
bool jobq__activity_is_in_series(const jobq_activity *entry, const char *queue_name,
                                 const char *label);

/* Clears the last error, and checks the range of the argument whose name is `what`. */
int jobq__check_from_1_to(const char *what, int64_t value, int64_t max);

/* Adds a counter to a sum, which stops at INT64_MAX instead of overflowing. */
static inline void jobq__add_to_sum(int64_t *sum, int64_t value)
{
    *sum = value < INT64_MAX - *sum ? *sum + value : INT64_MAX;
}

#endif
