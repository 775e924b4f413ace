/* SPDX-License-Identifier: MIT */
#include "driver/common/watch.h"

#include <stdlib.h>
#include <string.h>

#include "util/clock.h"

size_t jobq__watch_find(const jobq_watch *watch, jobq_slice queue)
{
    const jobq_slice *found =
        bsearch(&queue, watch->queues, watch->count, sizeof(queue), jobq__compare_slices);

    return found ? (size_t)(found - watch->queues) : watch->count;
}

void jobq__watch_clear(jobq_watch *watch)
{
    memset(watch->has_work, 0, watch->count * sizeof(*watch->has_work));
    watch->is_due = false;
    watch->timer_ms = 0;
}

void jobq__watch_report(jobq_watch *watch, jobq_slice queue, int64_t due_in_ms, int64_t claimed_ms)
{
    const size_t i = jobq__watch_find(watch, queue);
    const int64_t wait_ms = jobq__min(jobq__max(due_in_ms, claimed_ms), INT32_MAX);

    if (i == watch->count)
        return;
    watch->has_work[i] |= due_in_ms <= JOBQ__WATCH_AHEAD_MS;
    if (wait_ms <= 0)
        watch->is_due = true;
    else
        jobq__keep_earliest(&watch->timer_ms, jobq__clock_mono_ms() + wait_ms);
}
