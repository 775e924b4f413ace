/* SPDX-License-Identifier: MIT
 *
 * Remembers the members of a new flow until they have been stored.
 */
#ifndef JOBQ_API_FLOWS_PUSH_TRACKER_H
#define JOBQ_API_FLOWS_PUSH_TRACKER_H

#include "core/job/info.h"

/* The added members, oldest first. The bindings fire the event job.pushed for each, but only once
 * it is stored, which can be long after it was added. */
typedef struct {
    struct jobq__tracked_push *first, *last;
    size_t count;
    size_t stored_count; /* how many at the front of the list are stored */
} jobq__push_tracker;

int jobq__push_tracker_add(jobq__push_tracker *tracker, const jobq_push *push,
                           bool has_dependencies);
void jobq__push_tracker_mark_stored(jobq__push_tracker *tracker);
/* Removes and returns the oldest stored job, which the caller frees. NULL means none. */
jobq_info *jobq__push_tracker_next_stored(jobq__push_tracker *tracker);
void jobq__push_tracker_free(jobq__push_tracker *tracker);

#endif
