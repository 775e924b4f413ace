/* SPDX-License-Identifier: MIT */
#include "api/flows/push_tracker.h"

#include "util/alloc.h"
#include "util/error.h"

typedef struct jobq__tracked_push {
    struct jobq__tracked_push *next;
    jobq_info *info;
} tracked_push;

int jobq__push_tracker_add(jobq__push_tracker *tracker, const jobq_push *push,
                           bool has_dependencies)
{
    const jobq_state own_state = push->delay_ms > 0 || push->at_ms > 0 ? JOBQ_DELAYED : JOBQ_READY;
    tracked_push *entry = jobq__zalloc(sizeof(*entry));

    if (entry)
        entry->info = jobq__info_from_push(push, has_dependencies ? JOBQ_BLOCKED : own_state);
    if (!entry || !entry->info) {
        jobq__free(entry);
        return jobq__error_nomem();
    }
    if (tracker->count++ > 0)
        tracker->last->next = entry;
    else
        tracker->first = entry;
    tracker->last = entry;
    return 0;
}

void jobq__push_tracker_mark_stored(jobq__push_tracker *tracker)
{
    tracker->stored_count = tracker->count;
}

static jobq_info *take_first(jobq__push_tracker *tracker)
{
    tracked_push *entry = tracker->first;
    jobq_info *info = entry->info;

    tracker->first = entry->next;
    tracker->count--;
    jobq__free(entry);
    return info;
}

jobq_info *jobq__push_tracker_next_stored(jobq__push_tracker *tracker)
{
    if (tracker->stored_count == 0)
        return NULL;
    tracker->stored_count--;
    return take_first(tracker);
}

void jobq__push_tracker_free(jobq__push_tracker *tracker)
{
    while (tracker->first)
        jobq_info_free(take_first(tracker));
}
