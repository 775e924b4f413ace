/* SPDX-License-Identifier: MIT
 *
 * Counts how much of its concurrency limit and rate limit a group, job name, tag or queue is using.
 *
 * A job occupies a concurrency slot from its "admission", when the coordinator makes it ready,
 * until its attempt ends.
 *
 * The rate limit is a sliding window log. An admitted job takes one of `rate` permits, which
 * returns one period after the job starts. The starts within the last period are stored as pairs of
 * a time and a count, oldest first. If jobs wait for a permit, a timer runs the coordinator when
 * the next one returns.
 *
 * The coordinator is the code that applies limits. In each iteration ("round"), it decodes a usage,
 * reports the jobs' changes with jobq__usage_change, calls jobq__usage_end_round and encodes it.
 */
#include "orchestration/limits/usage.h"

#include "orchestration/coordinator/txn/timers.h"

enum {
    MARGIN_DIVISOR = 50, /* starts are dated 1/50 of the period late; see rewrite_start_log */
    MAX_MARGIN_MS = 100,
    /* Starts within the same hundredth of a period are stored as one pair with the latest of their
     * times. That bounds the list at about 100 pairs, whatever the rate. */
    BUCKETS_PER_PERIOD = 100,
    PAIR_SIZE = 16 /* bytes: a time and a count */
};

jobq__usage jobq__usage_decode(jobq__decoder *in, const jobq__rule *rule, int64_t now_ms)
{
    jobq__usage usage = {.rule = *rule};

    usage.admitted = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.retrying = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.unstarted = jobq__decode_int_in(in, -INT32_MAX, INT32_MAX);
    usage.timer_at_ms = jobq__decode_int_in(in, 0, JOBQ__RECORD_NUMBER_MAX);
    usage.is_rebuilt = jobq__decode_byte(in);
    /* The rest is the log of starts. Pairs that are older than one period are dropped, and `starts`
     * begins at the first one that remains. A changed period thus applies at once. */
    while (!in->failed && in->n > 0) {
        const jobq_slice rest = jobq__slice(in->p, in->n);
        const int64_t at_ms = jobq__decode_int_in(in, 0, JOBQ__RECORD_NUMBER_MAX);
        const int64_t count = jobq__decode_int_in(in, 0, INT32_MAX);

        if (rule->rate && !usage.starts.p && at_ms + rule->per_ms > now_ms)
            usage.starts = rest;
        if (usage.starts.p)
            usage.started += count;
    }
    return usage;
}

void jobq__usage_encode(jobq__buf *out, const jobq__usage *usage)
{
    jobq__encode_int(out, usage->admitted);
    jobq__encode_int(out, usage->retrying);
    jobq__encode_int(out, usage->unstarted);
    jobq__encode_int(out, usage->timer_at_ms);
    jobq__buf_addc(out, (char)usage->is_rebuilt);
    if (usage->starts.n > 0)
        jobq__buf_add(out, usage->starts.p, usage->starts.n);
}

/* ---- the times of starts --------------------------------------------------------------------- */

/* Encodes a log of starts, oldest first, and merges those in the same bucket of time. */
typedef struct {
    jobq__buf *out;
    int64_t bucket_ms;
    int64_t at_ms, count; /* the last pair, which is not written yet */
    int64_t ended;        /* how many of the next starts to be added are of jobs that have ended */
    int64_t ended_by_ms;  /* the latest time that such a start can have */
} start_writer;

static void flush_pair(start_writer *writer)
{
    if (writer->count == 0)
        return;
    jobq__encode_int(writer->out, writer->at_ms);
    jobq__encode_int(writer->out, writer->count);
    writer->count = 0;
}

static void add_to_bucket(start_writer *writer, int64_t at_ms, int64_t count)
{
    if (count == 0)
        return;
    if (at_ms / writer->bucket_ms > writer->at_ms / writer->bucket_ms)
        flush_pair(writer);
    if (at_ms > writer->at_ms)
        writer->at_ms = at_ms;
    writer->count += count;
}

/* Adds `count` starts at `at_ms`. Those of jobs that have ended are dated no later than
 * ended_by_ms. */
static void add_starts(start_writer *writer, int64_t at_ms, int64_t count)
{
    const int64_t ended = writer->ended > 0 ? jobq__min(writer->ended, count) : 0;

    writer->ended -= ended;
    add_to_bucket(writer, jobq__min(at_ms, writer->ended_by_ms), ended);
    add_to_bucket(writer, at_ms, count - ended);
}

/* Rewrites usage->starts, and appends the starts that this round has learnt of.
 *
 * A handler begins slightly after its start is reported. A new start is therefore dated a small
 * margin into the future, so that the limit also holds for the times at which handlers really
 * begin. Once a job has ended, its handler has certainly begun, so what is left of its margin is
 * removed. The log does not identify jobs, so the oldest starts are taken to be those that
 * ended. */
static void rewrite_start_log(jobq__txn *txn, jobq__usage *usage)
{
    const int64_t margin_ms = 1 + usage->rule.per_ms / MARGIN_DIVISOR;
    /* A start must not be dated before it happened. The time of the round's first read may precede
     * a start that the same read returned, so this uses the time of the last read. */
    const int64_t now_ms = txn->last_read_ms;
    const int64_t running = usage->admitted - usage->unstarted;
    start_writer writer = {.out = jobq__txn_encoder(txn),
                           .bucket_ms = 1 + usage->rule.per_ms / BUCKETS_PER_PERIOD,
                           .ended = usage->started - running,
                           .ended_by_ms = now_ms + 1 /* the clock is rounded down */};
    jobq__decoder in = jobq__decoder_of(usage->starts);

    while (in.n >= PAIR_SIZE) {
        const int64_t at_ms = jobq__decode_int(&in);
        const int64_t count = jobq__decode_int(&in);

        add_starts(&writer, at_ms, count);
    }
    if (usage->new_starts > 0) {
        add_starts(&writer, now_ms + jobq__min(margin_ms, MAX_MARGIN_MS), usage->new_starts);
        usage->new_starts = 0;
    }
    flush_pair(&writer);
    usage->starts = jobq__txn_encoded(txn);
}

/* ---- counting -------------------------------------------------------------------------------- */

/* Adds `count`, which may be negative, to the counters for jobs with these admission flags. ORDERED
 * without ADMITTED is a job that keeps its slot while it waits for a retry, so that its group stays
 * in order. */
static void add_to_counts(jobq__usage *usage, uint8_t flags, int64_t count)
{
    if (flags & JOBQ_ADMISSION_ADMITTED)
        usage->admitted += count;
    else if (flags & JOBQ_ADMISSION_ORDERED)
        usage->retrying += count;
    if (flags & JOBQ_ADMISSION_RATE_LIMITED && !(flags & JOBQ_ADMISSION_STARTED))
        usage->unstarted += count;
}

void jobq__usage_change(jobq__usage *usage, uint8_t old_flags, uint8_t new_flags, int64_t count)
{
    const bool has_just_started = new_flags & ~old_flags & JOBQ_ADMISSION_STARTED;

    add_to_counts(usage, old_flags, -count);
    add_to_counts(usage, new_flags, count);
    /* Counts that were reset after damage do not include all jobs that may now end. */
    if (usage->is_rebuilt) {
        usage->admitted = jobq__max(usage->admitted, 0);
        usage->retrying = jobq__max(usage->retrying, 0);
        usage->unstarted = jobq__max(usage->unstarted, 0);
    }
    if (usage->rule.rate && has_just_started) {
        usage->started += count;
        usage->new_starts += count;
    }
}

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

/* Returns when `count` of the started jobs' permits will have returned. */
static int64_t permits_returned_at(const jobq__usage *usage, int64_t count)
{
    jobq__decoder in = jobq__decoder_of(usage->starts);
    int64_t at_ms = 0;

    while (count > 0 && in.n >= PAIR_SIZE) {
        at_ms = jobq__decode_int(&in);
        count -= jobq__decode_int(&in);
    }
    return at_ms + usage->rule.per_ms;
}

int64_t jobq__usage_next_permit_at(const jobq__usage *usage)
{
    const int64_t needed = usage->unstarted + usage->started - usage->rule.rate + 1;

    /* `needed` permits must return before one is free. If that includes permits of jobs that have
     * not started, the time is not known yet, and the result is 0. */
    return needed > usage->started ? 0 : permits_returned_at(usage, needed);
}

/* Returns when a timer must cause a round, or 0 if none is needed. If jobs wait for a permit, that
 * is when the next one returns. If no jobs are left, it is when the last one returns, so that the
 * stored usage can be deleted. */
static int64_t next_examination_at(const jobq__usage *usage, bool has_waiting)
{
    if (has_waiting)
        return jobq__usage_has_permit(usage) ? 0 : jobq__usage_next_permit_at(usage);
    if (usage->started > 0 && usage->admitted + usage->retrying <= 0)
        return permits_returned_at(usage, usage->started);
    return 0;
}

static void update_timer(jobq__txn *txn, jobq__usage *usage, jobq_slice subject, bool has_waiting)
{
    const int64_t at_ms = next_examination_at(usage, has_waiting);
    jobq__timer timer = {usage->timer_at_ms, JOBQ__OWNER_LIMITS, subject};
    const bool is_pending = timer.at_ms > txn->now_ms;
    const bool fires_in_time = at_ms == 0 || timer.at_ms <= at_ms;

    /* A timer that fires too early is harmless, and keeping it saves two writes per job. */
    if (is_pending && fires_in_time && usage->started > 0)
        return;
    if (timer.at_ms > 0)
        jobq__timer_cancel(txn, timer);
    usage->timer_at_ms = timer.at_ms = at_ms;
    if (at_ms > 0)
        jobq__timer_set(txn, timer);
}

void jobq__usage_end_round(jobq__txn *txn, jobq__usage *usage, jobq_slice subject, bool has_waiting)
{
    rewrite_start_log(txn, usage);
    update_timer(txn, usage, subject, has_waiting);
}
