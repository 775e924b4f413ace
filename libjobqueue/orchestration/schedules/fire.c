/* SPDX-License-Identifier: MIT
 *
 * The store has the schedule's next tick, next_ms, and a timer that says when to look at it again.
 * The two differ while the tick is held. For an hourly schedule:
 *
 *     time     the timer fires, and                        next_ms   new timer
 *     0:00:00  the job of 0:00 is pushed                   1:00      1:00:00
 *     1:00:00  the queue is full, so the tick is held      1:00      1:00:01
 *     ...
 *     3:30:00  there is room; the job of 3:00 is pushed    4:00      4:00:00
 *
 * The option `missed` decides what becomes of ticks that have piled up, here 1:00 to 3:00.
 *
 * One commit stores the jobs, next_ms and the new timer, so no tick is pushed twice.
 */
#include "orchestration/schedules/fire.h"

#include <stdio.h>

#include "core/pauses.h"
#include "orchestration/schedules/schedule.h"
#include "util/error.h"

enum {
    MISSED_AFTER_MS = 60000, /* missed=skip drops a tick that is later than this */
    MIN_RETRY_MS = 1000,
    MAX_RETRY_MS = 30000
};

/* What all schedules of one round share. */
typedef struct {
    jobq__txn *txn;

    /* Cached by read_queue_once: */
    bool knows_queue, is_queue_paused;
    int64_t free_capacity; /* how many more jobs fit into the queue; each push reduces it */

    /* Cached by has_declaring_worker: */
    bool knows_workers;
    const jobq_worker_record *workers;

    /* Output: */
    const jobq__tick_result *results; /* one per schedule, for logging after the commit */
    char *warning;
    size_t warning_size;
} tick_state;

static void read_queue_once(tick_state *state)
{
    jobq__txn *txn = state->txn;
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &txn->batch};
    jobq_capacity_params capacity = {.queue = txn->queue, .read = true};
    jobq_counts counts = {0};
    int rc;

    if (state->knows_queue || txn->error)
        return;
    rc = jobq__store_control(txn->store, &control);
    if (rc == 0)
        rc = jobq__store_capacity(txn->store, &capacity);
    if (rc == 0 && capacity.capacity > 0)
        rc = jobq__store_counts(txn->store, txn->queue, &counts);
    if (rc < 0) {
        jobq__txn_fail(txn, rc);
        return;
    }

    state->knows_queue = true;
    state->is_queue_paused = jobq__pause_is_active(
        jobq__pause_until(control.pauses, txn->queue, /* ignore_global */ false), control.now_ms);
    state->free_capacity = (capacity.capacity > 0 ? capacity.capacity : INT64_MAX) - counts.ready -
                           counts.delayed - counts.blocked - counts.reserved - counts.dead;
}

static bool has_declaring_worker(tick_state *state, const jobq__schedule *schedule)
{
    jobq__txn *txn = state->txn;
    jobq_slice declaration;

    jobq__schedule_add_declaration(jobq__txn_encoder(txn), schedule);
    declaration = jobq__txn_encoded(txn);
    if (!state->knows_workers && !txn->error) {
        jobq__txn_fail(txn, jobq__store_workers(txn->store, &txn->batch));
        state->workers = txn->batch.first_worker;
        state->knows_workers = true;
    }
    return !txn->error && jobq__declaration_is_listed(declaration, state->workers);
}

static jobq__held_reason reason_to_hold(tick_state *state, const jobq__schedule *schedule)
{
    if (schedule->is_declared && !has_declaring_worker(state, schedule))
        return JOBQ__HELD_NOT_DECLARED;
    read_queue_once(state);
    if (state->is_queue_paused)
        return JOBQ__HELD_QUEUE_PAUSED;
    return state->free_capacity <= 0 ? JOBQ__HELD_QUEUE_FULL : JOBQ__HELD_NO;
}

/* Sets the timer that retries a held tick. The cause may be permanent, so the delay grows: it is
 * the time by which the tick is late, within bounds. A paused queue is the exception, because its
 * schedules should continue as soon as it is resumed. */
static void set_retry_timer(jobq__txn *txn, const jobq__schedule *schedule)
{
    int64_t retry_ms = txn->now_ms - schedule->next_ms;

    if (retry_ms < MIN_RETRY_MS || schedule->held == JOBQ__HELD_QUEUE_PAUSED)
        retry_ms = MIN_RETRY_MS;
    if (retry_ms > MAX_RETRY_MS)
        retry_ms = MAX_RETRY_MS;
    jobq__timer_set(txn, jobq__schedule_timer(schedule->name, txn->now_ms + retry_ms));
}

/* Applies the option `missed`. Suppose that an hourly schedule was due at 1:00, and it is now 3:30.
 * This returns 1:00 for missed=all, 4:00 for missed=skip, and otherwise 3:00. */
static int64_t first_tick_to_push(const jobq__schedule *schedule, const jobq__timing *timing,
                                  int64_t now_ms)
{
    const int ticks_to_keep = schedule->missed == JOBQ__MISSED_ALL ? JOBQ__MAX_MISSED_JOBS : 1;
    const int64_t tick_ms =
        jobq__timing_skip_to_last(timing, schedule->next_ms, now_ms, ticks_to_keep);

    if (schedule->missed == JOBQ__MISSED_SKIP && now_ms - tick_ms > MISSED_AFTER_MS)
        return jobq__timing_next(timing, tick_ms);
    return tick_ms;
}

static void push_due_ticks(tick_state *state, jobq__schedule *schedule, const jobq__timing *timing)
{
    jobq__txn *txn = state->txn;
    jobq__tick_result *result = jobq__txn_alloc(txn, sizeof(*result));
    int64_t tick_ms = first_tick_to_push(schedule, timing, txn->now_ms);

    if (!result)
        return;

    *result = (jobq__tick_result){.next = state->results,
                                  .name = schedule->name,
                                  .missed = jobq__timing_count(timing, schedule->next_ms, tick_ms),
                                  .first_push = txn->commit.push_count,
                                  .previous_ms = schedule->last_ms,
                                  .first_ms = tick_ms};
    while (tick_ms <= txn->now_ms && state->free_capacity > 0 && jobq__txn_has_room(txn)) {
        jobq_push job = jobq__schedule_job(txn, schedule, tick_ms);

        /* The capacity was checked above. If the commit checked it again, the tick would be lost
         * when a producer fills the queue in between. */
        job.ignore_capacity = true;
        jobq__txn_push(txn, &job);
        state->free_capacity--;
        schedule->last_ms = tick_ms;
        tick_ms = jobq__timing_next(timing, tick_ms);
    }

    schedule->skipped += result->missed; /* the total of all rounds */
    result->skipped = schedule->skipped;
    result->push_count = txn->commit.push_count - result->first_push;
    result->last_ms = schedule->last_ms;
    state->results = result;
    schedule->next_ms = tick_ms;
    jobq__timer_set(txn, jobq__schedule_timer(schedule->name, tick_ms));
}

/* Warns about an unreadable schedule, and sets its timer again, because a worker of a later version
 * may be able to read it. */
static void postpone_unreadable(tick_state *state, jobq_slice name)
{
    jobq__timer_set(state->txn, jobq__schedule_timer(name, state->txn->now_ms + MIN_RETRY_MS));
    if (state->txn->error)
        return;
    jobq__schedule_fail_unreadable(name); /* only to get its error message */
    snprintf(state->warning, state->warning_size, "%s", jobq_error_message(jobq_error_last()));
    jobq__error_clear();
}

/* Pushes the due ticks, or sets schedule->held to the reason why it cannot. */
static void push_or_hold(tick_state *state, jobq__schedule *schedule)
{
    jobq__timing timing;
    int rc;

    schedule->held = (uint8_t)reason_to_hold(state, schedule);
    if (schedule->held != JOBQ__HELD_NO || state->txn->error)
        return;

    rc = jobq__timing_load(&schedule->timing, &timing);
    if (rc == 0) {
        push_due_ticks(state, schedule, &timing);
        jobq__timing_free(&timing);
    } else if (rc == JOBQ_EINVAL) {
        /* This host lacks the time zone. A worker on another host may have it. */
        schedule->held = JOBQ__HELD_UNKNOWN_TIMEZONE;
        snprintf(state->warning, state->warning_size, "cannot run schedule \"%.*s\": %s",
                 (int)schedule->name.n, (const char *)schedule->name.p,
                 jobq_error_message(jobq_error_last()));
        jobq__error_clear();
    } else {
        jobq__txn_fail(state->txn, rc);
    }
}

/* timer.subject is the name of the schedule. */
static void handle_timer(tick_state *state, jobq__timer timer)
{
    jobq__txn *txn = state->txn;
    const jobq_slice record = jobq__schedule_record(txn, timer.subject);
    jobq__schedule schedule;

    if (!jobq__schedule_decode(record, &schedule)) {
        if (record.p)
            postpone_unreadable(state, timer.subject);
        return;
    }

    /* Ignore a leftover retry timer of a schedule that has since been paused, moved to another
     * queue or given a later tick. */
    if (schedule.is_paused || schedule.held == JOBQ__HELD_MOVING || schedule.next_ms > txn->now_ms)
        return;
    if (!jobq__txn_has_room(txn)) {
        jobq__timer_set(txn, timer); /* the commit is full, so leave this tick to the next round */
        return;
    }
    push_or_hold(state, &schedule);
    if (schedule.held != JOBQ__HELD_NO)
        set_retry_timer(txn, &schedule);
    jobq__schedule_put(txn, &schedule);
}

void jobq__schedules_prefetch(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, jobq__schedule_clock_key(txn));
}

const jobq__tick_result *jobq__schedules_tick(const jobq__round *round, char *warning, size_t size)
{
    jobq__txn *txn = round->txn;
    tick_state state = {.txn = txn, .warning = warning, .warning_size = size};

    for (size_t i = 0; i < round->timer_count; i++)
        if (round->timers[i].owner == JOBQ__OWNER_SCHEDULES)
            jobq__txn_prefetch(txn,
                               jobq__txn_key(txn, JOBQ__KEY_SCHEDULE, round->timers[i].subject));
    for (size_t i = 0; i < round->entry_count; i++)
        jobq__schedules_apply_conflicts(txn, &round->entries[i]);
    for (size_t i = 0; i < round->timer_count; i++)
        if (round->timers[i].owner == JOBQ__OWNER_SCHEDULES)
            handle_timer(&state, round->timers[i]);
    jobq__schedules_check_clock(txn);
    return state.results;
}
