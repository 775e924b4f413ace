/* SPDX-License-Identifier: MIT */
#include "orchestration/schedules/clock_change.h"

#include "orchestration/schedules/schedule.h"

enum { CHECKS_PER_ROUND = 100 };

/* Brings a schedule's next tick forward if it is too far ahead. The timer is set even if the tick
 * is unchanged, because a tick that could not be pushed has a retry timer, which may be far in the
 * future too. A schedule that is paused or moving to another queue has no tick to correct. */
static void correct_schedule(jobq__txn *txn, jobq_slice key)
{
    jobq__schedule schedule;
    int64_t old_next_ms;

    if (!jobq__schedule_decode(jobq__txn_get(txn, key), &schedule) || schedule.is_paused ||
        schedule.held == JOBQ__HELD_MOVING)
        return;
    old_next_ms = schedule.next_ms;
    jobq__schedule_limit_next(txn, &schedule);
    if (schedule.next_ms != old_next_ms) {
        jobq__timer_cancel(txn, jobq__schedule_timer(schedule.name, old_next_ms));
        jobq__schedule_put(txn, &schedule);
    }
    jobq__timer_set(txn, jobq__schedule_timer(schedule.name, schedule.next_ms));
}

/* Corrects one page of schedules, as far as the commit has room. If some remain, requests another
 * round and returns the key at which to continue. Otherwise it returns a NULL slice. */
static jobq_slice correct_page(jobq__txn *txn, jobq_kv_range *page)
{
    size_t done = 0;

    if (!jobq__txn_next_page(txn, page))
        page->count = 0;
    for (size_t i = 0; i < page->count; i++)
        jobq__txn_prefetch(txn, page->items[i].key);
    for (; done < page->count && jobq__txn_has_room(txn); done++)
        correct_schedule(txn, page->items[done].key);
    if (done == page->count && !page->more)
        return jobq__slice(NULL, 0);

    jobq__txn_wake_by(txn, txn->now_ms);
    /* The next round repeats the last corrected schedule, which is harmless. */
    return done > 0 ? page->items[done - 1].key : page->from;
}

void jobq__schedules_check_clock(jobq__txn *txn)
{
    const jobq__schedule_clock clock = jobq__schedule_clock_get(txn);
    const bool has_stepped_back = clock.latest_ms > txn->now_ms + JOBQ__CLOCK_STEP_MS;
    const bool is_continuing = !has_stepped_back && clock.cursor.p;

    if (has_stepped_back || is_continuing) {
        jobq_kv_range page = jobq__schedule_range(txn, CHECKS_PER_ROUND);
        jobq_slice cursor;

        if (is_continuing)
            page.from = clock.cursor;
        cursor = correct_page(txn, &page);
        jobq__schedule_clock_put(txn, (jobq__schedule_clock){txn->now_ms, cursor});
    }
}
