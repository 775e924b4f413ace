/* SPDX-License-Identifier: MIT
 *
 * Remembers the jobs that are added to a chain, batch or graph until they have been stored.
 *
 * PHP and Python fire the event job.pushed for each job, but only once it is in the store. That can
 * be long after it was added, because many jobs are stored with one commit.
 */
#ifndef JOBQ_API_FLOWS_PUSH_TRACKER_H
#define JOBQ_API_FLOWS_PUSH_TRACKER_H

#include "core/job/info.h"

/* A list of jobs, oldest first. Zero-initialize it. */
typedef struct {
    struct jobq__tracked_push *first, *last;
    size_t count;
    size_t stored_count; /* how many at the front of the list are stored */
} jobq__push_tracker;

/* Appends a description of the job. Returns 0 or JOBQ_ENOMEM. */
int jobq__push_tracker_add(jobq__push_tracker *tracker, const jobq_push *push,
                           bool has_dependencies);
/* Notes that all jobs added so far are stored. */
void jobq__push_tracker_mark_stored(jobq__push_tracker *tracker);
/* Removes and returns the oldest stored job, which the caller frees. NULL means none. */
jobq_info *jobq__push_tracker_next_stored(jobq__push_tracker *tracker);
void jobq__push_tracker_free(jobq__push_tracker *tracker);

#endif
