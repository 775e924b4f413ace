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

#include "core/control/pauses.h"
#include "orchestration/schedules/schedule.h"
#include "util/error.h"
#include "util/str.h"

#include <inttypes.h>
#include <stdio.h>

enum { CHECKS_PER_ROUND = 100 }; /* schedules, after the clock was set back */

enum {
    MISSED_AFTER_MS = 60000, /* missed=skip drops a tick that is later than this */
    MIN_RETRY_MS = 1000,
    MAX_RETRY_MS = 30000
};

enum { MAX_MISSED_JOBS = 100 }; /* missed=all pushes at most this many of the latest ticks */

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

/* ---- skipped ticks --------------------------------------------------------------------------- */

/* Suppose that a schedule's jobs have a unique key, and the job of 1:00 is still running at 2:00.
 * The new push then "conflicts", and the store drops it. The round learns this only from the result
 * of its commit, which has already stored last_ms = 2:00. jobq__schedules_report therefore leaves a
 * message in the journal. The next round reads the message, sets last_ms back to 1:00 and counts
 * the tick as skipped. */

/* Writes the message that `conflicts` jobs of one schedule were dropped. */
static void append_conflicts(jobq__txn *txn, const jobq__tick_result *result, int64_t conflicts)
{
    /* All jobs of a schedule have the same unique key, so at most the first was stored. */
    const bool first_was_stored = conflicts < (int64_t)result->push_count;
    const int64_t actual_last_ms = first_was_stored ? result->first_ms : result->previous_ms;
    const int64_t assumed_last_ms = result->last_ms;
    jobq__buf *out = jobq__txn_encoder(txn);

    jobq__buf_addc(out, JOBQ__OWNER_SCHEDULES);
    jobq__encode_bytes(out, result->name);
    jobq__encode_int(out, conflicts);
    jobq__encode_int(out, assumed_last_ms);
    jobq__encode_int(out, actual_last_ms);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

/* Adds the duplicates that an earlier round has reported to their schedule's count. Ignores other
 * entries. */
static void apply_conflicts(jobq__txn *txn, const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);
    jobq__schedule schedule;
    jobq_slice name;
    int64_t conflicts, assumed_last_ms, actual_last_ms;
    bool is_in_range;

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_SCHEDULES)
        return;
    name = jobq__decode_bytes(&in);
    conflicts = jobq__decode_int(&in);
    assumed_last_ms = jobq__decode_int(&in);
    actual_last_ms = jobq__decode_int(&in);
    is_in_range = name.n <= JOBQ__SCHEDULE_NAME_MAX && conflicts >= 1 &&
                  conflicts <= MAX_MISSED_JOBS && actual_last_ms >= 0 &&
                  actual_last_ms <= JOBQ__NEVER_MS;

    if (in.failed || !is_in_range) {
        jobq__txn_fail_input(txn);
    } else if (!jobq__txn_has_room(txn)) {
        /* The commit is full, so the message goes back into the journal for the next round. */
        jobq__buf_add(jobq__txn_encoder(txn), entry->data.p, entry->data.n);
        jobq__txn_append(txn, jobq__txn_sealed(txn));
    } else if (jobq__schedule_decode(jobq__schedule_record(txn, name), &schedule)) {
        schedule.skipped += conflicts;
        if (schedule.last_ms == assumed_last_ms) /* no later tick was pushed meanwhile */
            schedule.last_ms = actual_last_ms;
        jobq__schedule_put(txn, &schedule);
    }
}

static void report_skips(const jobq__tick_result *result, int64_t conflicts,
                         jobq__skip_listener listener, void *user_data)
{
    const int64_t count = result->missed + conflicts;
    char text[512];

    snprintf(text, sizeof(text),
             "Schedule \"%.*s\" skipped %" PRId64 " run%s (%" PRId64 " in total): %s%s%s",
             (int)result->name.n, (const char *)result->name.p, count, jobq__plural(count),
             result->skipped + conflicts,
             conflicts > 0 ? "an earlier job with its unique key has not finished" : "",
             conflicts > 0 && result->missed > 0 ? ", and " : "",
             result->missed > 0 ? "no worker could push the job in time" : "");
    listener(user_data, result->name, text);
}

bool jobq__schedules_report(const jobq__txn *txn, const jobq__tick_result *results,
                            jobq__skip_listener listener, void *user_data)
{
    jobq__txn messages;
    bool has_appended;

    if (!results)
        return false;
    jobq__txn_init(&messages, txn->store, txn->queue);
    for (const jobq__tick_result *result = results; result; result = result->next) {
        int64_t conflicts = 0;

        /* A push has a positive result if it was dropped as a duplicate. */
        for (size_t i = 0; i < result->push_count; i++)
            conflicts += txn->commit.pushes[result->first_push + i].result > 0;
        if (conflicts > 0)
            append_conflicts(&messages, result, conflicts);
        if (listener && conflicts + result->missed > 0)
            report_skips(result, conflicts, listener, user_data);
    }

    /* The messages only correct statistics, so losing them to a failover or error is acceptable. */
    messages.commit.replicas = JOBQ_REPLICAS_NO_WAIT;
    has_appended = messages.commit.message_count > 0 && jobq__txn_commit(&messages) == 0;
    if (messages.error)
        jobq__error_clear();
    jobq__txn_free(&messages);
    return has_appended;
}

/* ---- a clock that was set back --------------------------------------------------------------- */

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

/* If the store's clock was set back, corrects one page of schedules. Later rounds continue with the
 * rest. */
static void check_clock(jobq__txn *txn)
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

/* ---- firing ---------------------------------------------------------------------------------- */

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
    const int ticks_to_keep = schedule->missed == JOBQ__MISSED_ALL ? MAX_MISSED_JOBS : 1;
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
        apply_conflicts(txn, &round->entries[i]);
    for (size_t i = 0; i < round->timer_count; i++)
        if (round->timers[i].owner == JOBQ__OWNER_SCHEDULES)
            handle_timer(&state, round->timers[i]);
    check_clock(txn);
    return state.results;
}
