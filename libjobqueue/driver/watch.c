/* SPDX-License-Identifier: MIT
 *
 * Collects a driver's answer to a worker that asks which of its many queues have work (see
 * watch.h). The answer has a flag for each queue, and says whether some work can be done now
 * (is_due) and when further work can be (timer_ms).
 */
#include "driver/watch.h"

#include <stdlib.h>
#include <string.h>

#include "util/clock.h"

/* Returns the queue's index, or watch->count if it is not watched. */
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

/* Notes that the queue has work that is due in `due_in_ms`. If another process has locked that
 * work, `claimed_ms` is the time until the lock ends. Work that is due soon sets the queue's flag
 * too, so that a busy worker can set a timer for it. */
void jobq__watch_report(jobq_watch *watch, jobq_slice queue, int64_t due_in_ms, int64_t claimed_ms)
{
    const size_t i = jobq__watch_find(watch, queue);
    /* The work can start once it is due and the other process's lock has ended. */
    const int64_t wait_ms = jobq__min(jobq__max(due_in_ms, claimed_ms), INT32_MAX);

    if (i == watch->count)
        return;
    watch->has_work[i] |= due_in_ms <= JOBQ__WATCH_AHEAD_MS;
    if (wait_ms <= 0)
        watch->is_due = true;
    else
        jobq__keep_earliest(&watch->timer_ms, jobq__clock_mono_ms() + wait_ms);
}
