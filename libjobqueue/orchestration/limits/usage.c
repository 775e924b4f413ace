/* SPDX-License-Identifier: MIT
 *
 * The changes of a job's admission flags move it between four counters:
 *
 *   the job        its flags                its slot is in   its permit is in
 *   waits          none                     -                -
 *   is admitted    ADMITTED, RATE_LIMITED   `admitted`       `unstarted`
 *   starts         those and STARTED        `admitted`       `started`
 *   ends           none                     -                `started`
 *   or will retry  ORDERED                  `retrying`       `started`
 *
 * The last row applies only to a group that runs in order, where a failed job keeps its slot.
 *
 * A permit returns one period (rule.per_ms) after the start, whether or not the job has ended.
 * `start_log` is the log behind `started` (sliding_log.h). At 5 jobs a minute, with the log
 * (12:00:00, 3), (12:00:20, 2), no permit is free until 12:01:00.
 */
#include "orchestration/limits/usage.h"

#include "orchestration/coordinator/txn/timers.h"
#include "orchestration/limits/sliding_log.h"

enum {
    /* A handler begins slightly after its start is reported, and the limit must hold for the times
     * at which handlers really begin. A start is therefore logged with a time in the future. This
     * safety margin is 1/50 of the period, up to a maximum. */
    MARGIN_DIVISOR = 50,
    MAX_MARGIN_MS = 100
};

/* ---- the stored form ------------------------------------------------------------------------- */

jobq__usage jobq__usage_decode(jobq__decoder *in, const jobq__rule *rule, int64_t now_ms)
{
    const int64_t period_start_ms = rule->rate ? now_ms - rule->per_ms : INT64_MAX;
    jobq__usage usage = {.rule = *rule};

    usage.admitted = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.retrying = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.unstarted = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.timer_at_ms = jobq__decode_int_in(in, 0, JOBQ__RECORD_NUMBER_MAX);
    usage.may_undercount = jobq__decode_byte(in);
    usage.start_log = jobq__sliding_log_decode(in, period_start_ms, &usage.started);
    return usage;
}

void jobq__usage_encode(jobq__buf *out, const jobq__usage *usage)
{
    jobq__encode_int(out, usage->admitted);
    jobq__encode_int(out, usage->retrying);
    jobq__encode_int(out, usage->unstarted);
    jobq__encode_int(out, usage->timer_at_ms);
    jobq__buf_addc(out, (char)usage->may_undercount);
    if (usage->start_log.n > 0)
        jobq__buf_add(out, usage->start_log.p, usage->start_log.n);
}

/* ---- the times of starts --------------------------------------------------------------------- */

typedef struct {
    jobq__log_writer log;
    int64_t now_ms;
    int64_t ended_jobs; /* how many of the starts still to be added are of jobs that have ended */
} start_writer;

/* Logs `count` starts at `at_ms`, which includes the safety margin. A job that has ended has
 * certainly begun and needs no margin, so its start is dated no later than now. */
static void add_starts(start_writer *writer, int64_t at_ms, int64_t count)
{
    const int64_t ended = jobq__min(writer->ended_jobs, count);
    const int64_t now_rounded_up_ms = writer->now_ms + 1;

    jobq__log_writer_add(&writer->log, jobq__min(at_ms, now_rounded_up_ms), ended);
    jobq__log_writer_add(&writer->log, at_ms, count - ended);
    writer->ended_jobs -= ended;
}

/* Rewrites start_log to drop the margins of jobs that have ended, and appends the starts that this
 * round has learnt of (unlogged_starts).
 *
 * With a period of one second, a start that is reported at 0 ms is logged at 21 ms. If a round at
 * 5 ms finds that the job has ended, the entry moves back to 6 ms, and the permit returns sooner.
 * The log does not identify jobs, so the oldest starts are taken to be those of the ended jobs. */
static void rewrite_start_log(jobq__txn *txn, jobq__usage *usage)
{
    const int64_t margin_ms = jobq__min(1 + usage->rule.per_ms / MARGIN_DIVISOR, MAX_MARGIN_MS);
    /* txn->now_ms, the time of the round's first read, could be earlier than a start that the round
     * has learnt of. That start's permit would then return too soon. */
    const int64_t now_ms = txn->last_read_ms;
    const int64_t running = usage->admitted - usage->unstarted;
    start_writer writer = {.log = jobq__log_writer_start(txn, usage->rule.per_ms),
                           .now_ms = now_ms,
                           .ended_jobs = jobq__max(usage->started - running, 0)};

    for (jobq__log_pair pair; jobq__sliding_log_next(&usage->start_log, &pair);)
        add_starts(&writer, pair.at_ms, pair.amount);
    if (usage->unlogged_starts > 0) {
        add_starts(&writer, now_ms + margin_ms, usage->unlogged_starts);
        usage->unlogged_starts = 0;
    }
    usage->start_log = jobq__log_writer_finish(&writer.log);
}

/* ---- counting -------------------------------------------------------------------------------- */

/* Adds `count`, which may be negative, to the counters for these flags in the table at the top.
 * `started` is left out, because only the passing of time lowers it. */
static void add_to_counts(jobq__usage *usage, uint8_t flags, int64_t count)
{
    if (flags & JOBQ_ADMISSION_ADMITTED)
        usage->admitted += count;
    else if (flags & JOBQ_ADMISSION_ORDERED) /* the only flag that a job keeps until its retry */
        usage->retrying += count;
    if ((flags & JOBQ_ADMISSION_RATE_LIMITED) && !(flags & JOBQ_ADMISSION_STARTED))
        usage->unstarted += count;
}

void jobq__usage_change(jobq__usage *usage, uint8_t old_flags, uint8_t new_flags, int64_t count)
{
    const bool has_just_started = new_flags & ~old_flags & JOBQ_ADMISSION_STARTED;

    add_to_counts(usage, old_flags, -count);
    add_to_counts(usage, new_flags, count);
    if (usage->may_undercount) {
        usage->admitted = jobq__max(usage->admitted, 0);
        usage->retrying = jobq__max(usage->retrying, 0);
        usage->unstarted = jobq__max(usage->unstarted, 0);
    }
    if (usage->rule.rate && has_just_started) {
        usage->started += count;
        usage->unlogged_starts += count;
    }
}

/* ---- room under the limits ------------------------------------------------------------------- */

bool jobq__usage_has_slot(const jobq__usage *usage)
{
    return !usage->rule.concurrency || usage->admitted + usage->retrying < usage->rule.concurrency;
}

bool jobq__usage_has_permit(const jobq__usage *usage)
{
    return !usage->rule.rate || usage->unstarted + usage->started < usage->rule.rate;
}

int64_t jobq__usage_room(const jobq__usage *usage)
{
    const jobq__rule *rule = &usage->rule;
    int64_t room = rule->paused_until_ms ? 0 : INT32_MAX;

    if (rule->concurrency)
        room = jobq__min(room, rule->concurrency - usage->admitted - usage->retrying);
    if (rule->rate)
        room = jobq__min(room, rule->rate - usage->unstarted - usage->started);
    return jobq__max(room, 0);
}

bool jobq__usage_is_zero(const jobq__usage *usage)
{
    return usage->admitted + usage->retrying + usage->started <= 0;
}

/* ---- the timer ------------------------------------------------------------------------------- */

/* Returns when `count` of the started jobs' permits will have returned. */
static int64_t permits_returned_at(const jobq__usage *usage, int64_t count)
{
    return jobq__sliding_log_time_of(usage->start_log, count) + usage->rule.per_ms;
}

int64_t jobq__usage_next_permit_at(const jobq__usage *usage)
{
    const int64_t needed = usage->unstarted + usage->started - usage->rule.rate + 1;

    /* `needed` permits must return before one is free. If that includes permits of jobs that have
     * not started, the time depends on when they do. */
    return needed > usage->started ? 0 : permits_returned_at(usage, needed);
}

/* Returns 0 if no timer is needed. */
static int64_t next_round_at(const jobq__usage *usage, bool has_waiting)
{
    if (has_waiting)
        return jobq__usage_has_permit(usage) ? 0 : jobq__usage_next_permit_at(usage);
    if (usage->started > 0 && usage->admitted + usage->retrying <= 0)
        return permits_returned_at(usage, usage->started);
    return 0;
}

static void update_timer(jobq__txn *txn, jobq__usage *usage, jobq_slice subject, bool has_waiting)
{
    const int64_t old_ms = usage->timer_at_ms, new_ms = next_round_at(usage, has_waiting);
    const bool is_pending = old_ms > txn->now_ms;
    const bool fires_in_time = new_ms == 0 || old_ms <= new_ms;

    /* A timer that fires too early is harmless, and keeping it saves two writes per job. Without
     * `started` jobs, however, no permit will return, and the usage may be about to be deleted. */
    if (is_pending && fires_in_time && usage->started > 0)
        return;
    if (old_ms > 0)
        jobq__timer_cancel(txn, (jobq__timer){old_ms, JOBQ__OWNER_LIMITS, subject});
    if (new_ms > 0)
        jobq__timer_set(txn, (jobq__timer){new_ms, JOBQ__OWNER_LIMITS, subject});
    usage->timer_at_ms = new_ms;
}

void jobq__usage_end_round(jobq__txn *txn, jobq__usage *usage, jobq_slice subject, bool has_waiting)
{
    rewrite_start_log(txn, usage);
    update_timer(txn, usage, subject, has_waiting);
}
