/* SPDX-License-Identifier: MIT */
#include "orchestration/schedules/update.h"

/* Makes the schedule continue with the first tick after now. */
static void restart_timing(jobq__txn *txn, jobq__schedule *schedule)
{
    jobq__timing timing;
    const int rc = jobq__timing_load(&schedule->timing, &timing);

    jobq__txn_fail(txn, rc);
    if (rc < 0)
        return;
    schedule->next_ms = jobq__timing_next(&timing, txn->now_ms);
    jobq__timing_free(&timing);
}

/* Stores `schedule`, and moves its timer from old_next_ms (0 for a new schedule) to its next
 * tick. */
static void put_with_timer(jobq__txn *txn, jobq__schedule *schedule, int64_t old_next_ms)
{
    schedule->held = JOBQ__HELD_NO;
    jobq__schedule_limit_next(txn, schedule); /* in case the clock was set back */
    jobq__schedule_put(txn, schedule);
    if (old_next_ms > 0)
        jobq__timer_cancel(txn, jobq__schedule_timer(schedule->name, old_next_ms));
    if (!schedule->is_paused)
        jobq__timer_set(txn, jobq__schedule_timer(schedule->name, schedule->next_ms));
}

void jobq__schedule_put_paused(jobq__txn *txn, const jobq__schedule_ref *ref, const void *argument)
{
    const bool paused = *(const bool *)argument;
    jobq__schedule schedule;
    int64_t old_next_ms;

    if (!jobq__schedule_get(txn, ref->name, &schedule)) {
        if (!txn->error)
            jobq__txn_fail(txn, jobq__schedule_fail_not_found(ref->name));
        return;
    }

    if (schedule.is_paused == paused)
        return;
    old_next_ms = schedule.next_ms;
    schedule.is_paused = paused;
    /* A resumed schedule skips the ticks that fell into its pause. */
    if (!paused && schedule.next_ms <= txn->now_ms)
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old_next_ms);
}

static bool has_same_timing(const jobq__schedule *a, const jobq__schedule *b)
{
    return a->timing.every_ms == b->timing.every_ms &&
           jobq__slice_equal(a->timing.cron, b->timing.cron) &&
           jobq__slice_equal(a->timing.timezone, b->timing.timezone);
}

bool jobq__schedule_same_definition(const jobq__schedule *a, const jobq__schedule *b)
{
    return has_same_timing(a, b) && a->missed == b->missed && a->overlap == b->overlap &&
           a->is_declared == b->is_declared && jobq__slice_equal(a->job.name, b->job.name) &&
           jobq__slice_equal(a->job.header, b->job.header) &&
           jobq__slice_equal(a->job.body, b->job.body) &&
           jobq__slice_equal(a->job.unique, b->job.unique) &&
           jobq__slice_equal(a->job.group, b->job.group) && a->job.version == b->job.version &&
           a->job.priority == b->job.priority && a->job.delay_ms == b->job.delay_ms &&
           a->job.tracked == b->job.tracked && a->job.dedup_ms == b->job.dedup_ms;
}

void jobq__schedule_put_definition(jobq__txn *txn, const jobq__schedule_ref *ref,
                                   const void *definition)
{
    jobq__schedule schedule = *(const jobq__schedule *)definition;
    jobq__schedule old = {0};
    bool existed = jobq__schedule_get(txn, ref->name, &old);

    /* If the definition names another queue than before, the existing schedule is still in the old
     * one. */
    if (!existed && !txn->error)
        jobq__txn_fail(txn, jobq__schedule_read(ref, ref->location.old_queue, &old, &existed));
    if (txn->error)
        return;

    schedule.is_paused = old.is_paused;
    schedule.next_ms = old.next_ms;
    schedule.last_ms = old.last_ms;
    schedule.skipped = old.skipped;
    if (!existed || !has_same_timing(&schedule, &old))
        restart_timing(txn, &schedule);
    put_with_timer(txn, &schedule, old.next_ms);
}
