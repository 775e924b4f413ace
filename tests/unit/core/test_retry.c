/* SPDX-License-Identifier: MIT
 *
 * Tests the retry policy and backoff with tables of cases, whose names start with the rule that
 * they cover: rules B5, B6, C4, C5, D1, D3, D4, E1-E3, F2-F4, I2, N7.
 *
 * The policy returns a disposition: what to do with a job after an attempt (complete, retry,
 * requeue or mark dead), with the delay and the new counters. A stall is a delivery whose lease
 * expired before the job was recorded as running. A snooze postpones a job for which the worker has
 * no handler. A tombstone is the id of a completed job, kept for deduplication.
 */
#include "config/settings.h"
#include "core/retry/retry.h"

#include <string.h>

#include "core/retry/retry.h"
#include "harness/harness.h"

enum { NOW = 1000000 };

/* The policy settings that a case can override. Jitter is always disabled. */
typedef struct {
    int64_t tries, max_crashes, max_releases, retry_until, keep_done;
    bool fail_on_timeout;
} limits;

#define DEFAULTS                     \
    {                                \
        .tries = 3, .max_crashes = 3 \
    }

static const struct {
    const char *name;
    limits limits;
    jobq_counters before;
    jobq_outcome outcome;
    bool has_requested_delay;
    int64_t requested_delay_ms;
    bool handler_exists_elsewhere;
    /* expected */
    int op, reason;
    int64_t delay_ms;
    jobq_counters after;
} cases[] = {
    {.name = "D1 done",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_DONE,
     .op = JOBQ_OP_DONE,
     .after = {.failures = 2}},
    {.name = "C4 done resets stalls",
     .limits = DEFAULTS,
     .before = {.stalls = 4},
     .outcome = JOBQ_OUTCOME_DONE,
     .op = JOBQ_OP_DONE},
    {.name = "E1 first failure waits 10 s",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "E1 second failure waits 60 s",
     .limits = DEFAULTS,
     .before = {.failures = 1},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 60000,
     .after = {.failures = 2}},
    {.name = "E1 last entry repeats",
     .limits = {.tries = 0},
     .before = {.failures = 8},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 300000,
     .after = {.failures = 9}},
    {.name = "E1 releases do not advance the backoff",
     .limits = DEFAULTS,
     .before = {.releases = 50},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1, .releases = 50}},
    {.name = "E1 crashes do not advance the backoff after an exception",
     .limits = {.tries = 9, .max_crashes = 9},
     .before = {.crashes = 2},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1, .crashes = 2}},
    {.name = "E2 a requested delay overrides the backoff",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_FAILED,
     .has_requested_delay = true,
     .requested_delay_ms = 1234,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 1234,
     .after = {.failures = 1}},
    {.name = "E2 a requested delay of zero",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_FAILED,
     .has_requested_delay = true,
     .requested_delay_ms = 0,
     .op = JOBQ_OP_RETRY,
     .after = {.failures = 1}},
    {.name = "C4 tries reached",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED,
     .after = {.failures = 3}},
    {.name = "C4 tries count crashes too",
     .limits = DEFAULTS,
     .before = {.failures = 1, .crashes = 1},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED,
     .after = {.failures = 2, .crashes = 1}},
    {.name = "C4 tries 1",
     .limits = {.tries = 1, .max_crashes = 3},
     .outcome = JOBQ_OUTCOME_FAILED,
     .has_requested_delay = true,
     .requested_delay_ms = 5,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED,
     .after = {.failures = 1}},
    {.name = "C4 tries 0 is no limit",
     .limits = {.tries = 0},
     .before = {.failures = 1000000},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 300000,
     .after = {.failures = 1000001}},
    {.name = "counters far beyond 32 bits",
     .limits = {.tries = 0},
     .before = {.releases = 5000000000},
     .outcome = JOBQ_OUTCOME_RELEASED,
     .has_requested_delay = true,
     .requested_delay_ms = 0,
     .op = JOBQ_OP_RETRY,
     .after = {.releases = 5000000001}},
    {.name = "D4 exit counts as a failure but not as an exception",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_EXITED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "D1 failed cleanup is a failure",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_CLEANUP_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "C4 a failure resets stalls and snoozes",
     .limits = DEFAULTS,
     .before = {.stalls = 3, .snoozes = 2, .snoozed_since_ms = 5},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "E2 retry_until passed",
     .limits = {.max_crashes = 3, .retry_until = NOW},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_DEADLINE_PASSED,
     .after = {.failures = 1}},
    {.name = "E2 retry_until not reached",
     .limits = {.max_crashes = 3, .retry_until = NOW + 1},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "E2 not retryable",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_NOT_RETRYABLE,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_NOT_RETRYABLE,
     .after = {.failures = 1}},
    {.name = "I2 a timeout is a failure",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_TIMED_OUT,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 1}},
    {.name = "I2 fail_on_timeout",
     .limits = {.tries = 3, .max_crashes = 3, .fail_on_timeout = true},
     .outcome = JOBQ_OUTCOME_TIMED_OUT,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_TIMED_OUT,
     .after = {.failures = 1}},
    {.name = "F2 last attempt timed out",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_TIMED_OUT,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_TIMED_OUT,
     .after = {.failures = 3}},
    {.name = "F2 last attempt crashed",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_CRASHED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_CRASHED,
     .after = {.failures = 2, .crashes = 1}},
    {.name = "F2 a crash takes precedence over retry_until",
     .limits = {.tries = 3, .max_crashes = 3, .retry_until = 1},
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_CRASHED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_CRASHED,
     .after = {.failures = 2, .crashes = 1}},
    {.name = "F2 a timeout takes precedence over retry_until",
     .limits = {.tries = 3, .max_crashes = 3, .retry_until = 1},
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_TIMED_OUT,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_TIMED_OUT,
     .after = {.failures = 3}},
    {.name = "F2 retry_until takes precedence over tries",
     .limits = {.tries = 3, .max_crashes = 3, .retry_until = 1},
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_FAILED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_DEADLINE_PASSED,
     .after = {.failures = 3}},
    {.name = "C5 the backoff after a crash counts failures and crashes",
     .limits = DEFAULTS,
     .before = {.failures = 1},
     .outcome = JOBQ_OUTCOME_CRASHED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 60000,
     .after = {.failures = 1, .crashes = 1}},
    {.name = "C5 max_crashes also when tries is unlimited",
     .limits = {.max_crashes = 3},
     .before = {.crashes = 2},
     .outcome = JOBQ_OUTCOME_CRASHED,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_CRASHED,
     .after = {.crashes = 3}},
    {.name = "C5 max_crashes 0 is no limit",
     .limits = {.tries = 0},
     .before = {.crashes = 99},
     .outcome = JOBQ_OUTCOME_CRASHED,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 300000,
     .after = {.crashes = 100}},
    {.name = "C5 a stall does not count as an attempt",
     .limits = DEFAULTS,
     .before = {.failures = 2, .stalls = 3},
     .outcome = JOBQ_OUTCOME_LEASE_LOST,
     .op = JOBQ_OP_RETRY,
     .after = {.failures = 2, .stalls = 4}},
    {.name = "C5 ten consecutive stalls count as a crash",
     .limits = DEFAULTS,
     .before = {.stalls = 9},
     .outcome = JOBQ_OUTCOME_LEASE_LOST,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.crashes = 1}},
    {.name = "C5 ten stalls can exhaust max_crashes",
     .limits = DEFAULTS,
     .before = {.crashes = 2, .stalls = 9},
     .outcome = JOBQ_OUTCOME_LEASE_LOST,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_CRASHED,
     .after = {.crashes = 3}},
    {.name = "C4 a release is no attempt, and keeps the stall of an interrupted step",
     .limits = DEFAULTS,
     .before = {.failures = 2, .stalls = 1},
     .outcome = JOBQ_OUTCOME_RELEASED,
     .has_requested_delay = true,
     .requested_delay_ms = 45000,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 45000,
     .after = {.failures = 2, .releases = 1, .stalls = 1}},
    {.name = "D3 release without a delay",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_RELEASED,
     .op = JOBQ_OP_RETRY,
     .after = {.releases = 1}},
    {.name = "C4 the last release allowed",
     .limits = {.tries = 3, .max_crashes = 3, .max_releases = 2},
     .before = {.releases = 1},
     .outcome = JOBQ_OUTCOME_RELEASED,
     .has_requested_delay = true,
     .requested_delay_ms = 0,
     .op = JOBQ_OP_RETRY,
     .after = {.releases = 2}},
    {.name = "F2 released too often",
     .limits = {.tries = 3, .max_crashes = 3, .max_releases = 2},
     .before = {.releases = 2},
     .outcome = JOBQ_OUTCOME_RELEASED,
     .has_requested_delay = true,
     .requested_delay_ms = 0,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_RELEASED_TOO_OFTEN,
     .after = {.releases = 3}},
    {.name = "C4 an unstarted job is requeued",
     .limits = DEFAULTS,
     .before = {.failures = 2, .stalls = 5},
     .outcome = JOBQ_OUTCOME_UNSTARTED,
     .op = JOBQ_OP_REQUEUE,
     .after = {.failures = 2, .stalls = 5}},
    {.name = "H1 a job interrupted by a shutdown is requeued",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_STOPPED,
     .op = JOBQ_OP_REQUEUE,
     .after = {.failures = 2}},
    {.name = "D3 fail()",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_FAILED_BY_HANDLER,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_FAILED_BY_HANDLER,
     .after = {.failures = 1}},
    {.name = "A7 undecodable",
     .limits = DEFAULTS,
     .outcome = JOBQ_OUTCOME_UNDECODABLE,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_UNDECODABLE},
    {.name = "F3 the first snooze lasts 10 s",
     .limits = DEFAULTS,
     .before = {.failures = 2},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.failures = 2, .snoozes = 1, .snoozed_since_ms = NOW}},
    {.name = "F3 the snooze doubles",
     .limits = DEFAULTS,
     .before = {.snoozes = 1, .snoozed_since_ms = NOW - 10000},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 20000,
     .after = {.snoozes = 2, .snoozed_since_ms = NOW - 10000}},
    {.name = "F3 the snooze is capped at 60 s",
     .limits = DEFAULTS,
     .before = {.snoozes = 70, .snoozed_since_ms = NOW - 10000},
     .outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 60000,
     .after = {.snoozes = 71, .snoozed_since_ms = NOW - 10000}},
    {.name = "F3 dead after unknown_handler_timeout",
     .limits = DEFAULTS,
     .before = {.snoozes = 70, .snoozed_since_ms = NOW - 600000},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_UNKNOWN_NAME,
     .after = {.snoozes = 70, .snoozed_since_ms = NOW - 600000}},
    {.name = "F3 dead because of an unsupported version",
     .limits = DEFAULTS,
     .before = {.snoozes = 1, .snoozed_since_ms = NOW - 600000},
     .outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION,
     .op = JOBQ_OP_DEAD,
     .reason = JOBQ__REASON_UNSUPPORTED_VERSION,
     .after = {.snoozes = 1, .snoozed_since_ms = NOW - 600000}},
    /* A job without a handler is marked dead after unknown_handler_timeout (600 s here), counted
     * from snoozed_since_ms. That timeout is suspended while another worker has the handler.
     * snoozed_for_ms then holds the time that has already elapsed. */
    {.name = "F3 another worker has the handler: snooze 1 s and suspend the timeout",
     .limits = DEFAULTS,
     .before = {.snoozes = 3, .snoozed_since_ms = NOW - 500000},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .handler_exists_elsewhere = true,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 1000,
     .after = {.snoozes = 3, .snoozed_for_ms = 500000}},
    {.name = "F3 the timeout stays suspended",
     .limits = DEFAULTS,
     .before = {.snoozes = 3, .snoozed_for_ms = 500000},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .handler_exists_elsewhere = true,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 1000,
     .after = {.snoozes = 3, .snoozed_for_ms = 500000}},
    {.name = "F3 the timeout resumes",
     .limits = DEFAULTS,
     .before = {.snoozes = 0, .snoozed_for_ms = 500000},
     .outcome = JOBQ_OUTCOME_UNKNOWN_NAME,
     .op = JOBQ_OP_RETRY,
     .delay_ms = 10000,
     .after = {.snoozes = 1, .snoozed_since_ms = NOW, .snoozed_for_ms = 500000}},
};

static jobq__policy policy_of(const limits *l)
{
    jobq__policy p;

    jobq__policy_init(&p, NULL, NULL, NULL, /* deadline_base_ms */ 0);
    p.jitter = 0;
    p.unknown_handler_timeout_ms = 600000;
    p.tries = l->tries;
    p.max_crashes = l->max_crashes;
    p.max_releases = l->max_releases;
    p.retry_until_at_ms = l->retry_until;
    p.keep_done_ms = l->keep_done;
    p.fail_on_timeout = l->fail_on_timeout;
    return p;
}

static void decides_disposition(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        jobq__policy policy = policy_of(&cases[i].limits);
        jobq__attempt_end end = {
            .outcome = cases[i].outcome,
            .delay_ms = cases[i].has_requested_delay ? cases[i].requested_delay_ms : -1,
            .handler_exists_elsewhere = cases[i].handler_exists_elsewhere};
        jobq__disposition disposition;

        jobq__retry_decide(&policy, &cases[i].before, &end, NOW, /* random */ 0.999, &disposition);
        if (disposition.op != cases[i].op || disposition.reason != cases[i].reason ||
            disposition.delay_ms != cases[i].delay_ms ||
            memcmp(&disposition.counters, &cases[i].after, sizeof(disposition.counters)) != 0)
            fail_msg("%s: op %d reason \"%s\" delay %lld failures %lld crashes %lld stalls %lld "
                     "snoozes %lld since %lld",
                     cases[i].name, disposition.op, jobq__reason_name(disposition.reason),
                     (long long)disposition.delay_ms, (long long)disposition.counters.failures,
                     (long long)disposition.counters.crashes,
                     (long long)disposition.counters.stalls,
                     (long long)disposition.counters.snoozes,
                     (long long)disposition.counters.snoozed_since_ms);
    }
}

/* Covers rule D1: a completed job is retained for keep_done seconds. */
static void keeps_done_jobs(void **state)
{
    jobq__policy policy = policy_of(&(limits){.keep_done = 7000});
    jobq__attempt_end end = {.outcome = JOBQ_OUTCOME_DONE, .delay_ms = -1};
    jobq_counters c = {0};
    jobq__disposition disposition;

    (void)state;
    jobq__retry_decide(&policy, &c, &end, NOW, /* random */ 0, &disposition);
    assert_int_equal(disposition.keep_ms, 7000);
}

/* Jitter adds 0 to 10% to the delay (rule E1). */
static void adds_jitter_upward(void **state)
{
    jobq__policy policy = policy_of(&(limits)DEFAULTS);
    jobq__attempt_end end = {.outcome = JOBQ_OUTCOME_FAILED, .delay_ms = -1};
    jobq_counters c = {0};
    jobq__disposition disposition;

    (void)state;
    policy.jitter = 0.1;
    jobq__retry_decide(&policy, &c, &end, NOW, /* random */ 0, &disposition);
    assert_int_equal(disposition.delay_ms, 10000);
    jobq__retry_decide(&policy, &c, &end, NOW, /* random */ 0.5, &disposition);
    assert_int_equal(disposition.delay_ms, 10500);
    end.delay_ms = 4000; /* an explicit delay gets no jitter */
    jobq__retry_decide(&policy, &c, &end, NOW, /* random */ 0.5, &disposition);
    assert_int_equal(disposition.delay_ms, 4000);

    /* Rule A9: a job with a newer protocol version is never marked dead. Without a timeout (-1),
     * the job is snoozed again however long it has already waited. */
    policy.unknown_handler_timeout_ms = -1;
    c = (jobq_counters){.snoozes = 1000000, .snoozed_since_ms = 1};
    end = (jobq__attempt_end){.outcome = JOBQ_OUTCOME_UNSUPPORTED_VERSION, .delay_ms = -1};
    jobq__retry_decide(&policy, &c, &end, INT64_MAX / 2, /* random */ 0.5, &disposition);
    assert_int_equal(disposition.op, JOBQ_OP_RETRY);
    assert_int_equal(disposition.delay_ms, 60000);
}

static void doubles_up_to_the_cap(void **state)
{
    static const int64_t expected[] = {2000, 4000, 8000, 16000, 20000, 20000};
    jobq__backoff b = {.exponential = true, .list_ms = {2000, 20000}}, none = {0};

    (void)state;
    for (int k = 1; k <= 6; k++)
        assert_int_equal(jobq__backoff_ms(&b, k), expected[k - 1]);
    assert_int_equal(jobq__backoff_ms(&b, INT64_MAX), 20000);
    b.list_ms[1] = INT64_MAX;
    assert_int_equal(jobq__backoff_ms(&b, 5000), INT64_MAX);
    assert_int_equal(jobq__backoff_ms(&none, 3), 0);
}

/* ---- before the start ------------------------------------------------------------------------ */

static const struct {
    const char *name;
    int64_t tries, max_crashes, retry_until, expires;
    bool drop;
    jobq_counters counters;
    int expected, reason;
} start_cases[] = {
    {.name = "fresh", .tries = 3, .max_crashes = 3, .expected = JOBQ__START_RUN},
    {.name = "E3 expired",
     .tries = 3,
     .max_crashes = 3,
     .expires = NOW,
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_EXPIRED},
    {.name = "E3 expired and dropped",
     .tries = 3,
     .max_crashes = 3,
     .expires = NOW - 1,
     .drop = true,
     .expected = JOBQ__START_DROP,
     .reason = JOBQ__REASON_EXPIRED},
    {.name = "E3 not expired yet",
     .tries = 3,
     .max_crashes = 3,
     .expires = NOW + 1,
     .expected = JOBQ__START_RUN},
    {.name = "E3 a job that has started does not expire",
     .tries = 3,
     .max_crashes = 3,
     .expires = NOW - 1,
     .counters = {.failures = 1},
     .expected = JOBQ__START_RUN},
    {.name = "E3 a stall does not count as a start",
     .tries = 3,
     .max_crashes = 3,
     .expires = NOW - 1,
     .counters = {.stalls = 1},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_EXPIRED},
    {.name = "E2 retry_until does not apply to the first attempt",
     .max_crashes = 3,
     .retry_until = 1,
     .expected = JOBQ__START_RUN},
    {.name = "E2 deadline passed while waiting",
     .max_crashes = 3,
     .retry_until = NOW,
     .counters = {.failures = 1},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_DEADLINE_PASSED},
    {.name = "E2 deadline passed after a release",
     .max_crashes = 3,
     .retry_until = NOW,
     .counters = {.releases = 1},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_DEADLINE_PASSED},
    {.name = "C5 crashes counted during a rescue",
     .max_crashes = 3,
     .counters = {.crashes = 3},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_CRASHED},
    {.name = "C5 tries used up by a crash",
     .tries = 3,
     .counters = {.failures = 2, .crashes = 1},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_CRASHED},
    {.name = "B2 tries lowered after the last attempt",
     .tries = 1,
     .max_crashes = 3,
     .counters = {.failures = 1},
     .expected = JOBQ__START_DEAD,
     .reason = JOBQ__REASON_ATTEMPTS_EXHAUSTED},
    {.name = "C4 releases are not attempts",
     .tries = 1,
     .max_crashes = 3,
     .counters = {.releases = 100},
     .expected = JOBQ__START_RUN},
};

static void decides_whether_job_may_start(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(start_cases) / sizeof(start_cases[0]); i++) {
        jobq__policy p = policy_of(&(limits){.tries = start_cases[i].tries,
                                             .max_crashes = start_cases[i].max_crashes,
                                             .retry_until = start_cases[i].retry_until});
        int reason = 0, actual;

        p.expires_at_ms = start_cases[i].expires;
        p.drop_expired = start_cases[i].drop;
        actual = jobq__retry_may_start(&p, &start_cases[i].counters, NOW, &reason);
        if (actual != start_cases[i].expected || reason != start_cases[i].reason)
            fail_msg("%s: %d \"%s\"", start_cases[i].name, actual, jobq__reason_name(reason));
    }
}

/* If a worker dies, a job counts as crashed only if the store knows that it had started. To enforce
 * the limits, the start is stored before the handler runs in two cases: this is the final attempt,
 * or a worker has already died while holding the job (a stall). */
static void records_start_of_final_attempts(void **state)
{
    jobq__policy p = policy_of(&(limits)DEFAULTS);

    (void)state;
    assert_false(jobq__retry_must_record_start(&p, &(jobq_counters){.failures = 1}));
    assert_true(jobq__retry_must_record_start(&p, &(jobq_counters){.failures = 1, .crashes = 1}));
    assert_true(jobq__retry_must_record_start(&p, &(jobq_counters){.stalls = 1}));
    p.tries = 0;
    assert_false(jobq__retry_must_record_start(&p, &(jobq_counters){.failures = 100}));
    assert_true(jobq__retry_must_record_start(&p, &(jobq_counters){.crashes = 2}));
}

/* Rule C5. */
static void records_starts_from_the_given_run(void **state)
{
    jobq__policy p = {.record_starts_from = 3};

    (void)state;
    assert_false(jobq__retry_must_record_start(&p, &(jobq_counters){.failures = 1}));
    assert_true(jobq__retry_must_record_start(&p, &(jobq_counters){.failures = 1, .releases = 1}));
    assert_true(jobq__retry_must_record_start(&p, &(jobq_counters){.crashes = 5}));
    jobq__policy_apply_header(&p, &(jobq__header){.has_record_starts_from = true}, 0);
    assert_false(jobq__retry_must_record_start(&p, &(jobq_counters){.crashes = 5}));
}

/* ---- option precedence ----------------------------------------------------------------------- */

/* Covers rules B2 and E2: push options override handler options, which override worker options.
 * Setting retry_until without tries removes the default attempt limit. */
static void push_wins_over_handler_over_worker(void **state)
{
    jobq_conf *w = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE),
              *h = jobq_conf_new(JOBQ_SCOPE_HANDLER, JOBQ_STYLE_SNAKE);
    jobq__header header = {.has_tries = true,
                           .tries = 9,
                           .has_timeout = true,
                           .timeout_ms = 5,
                           .has_expires = true,
                           .expires_relative = true,
                           .expires_ms = 50,
                           .drop_expired = true,
                           .has_backoff = true,
                           .backoff_count = 1,
                           .backoff_ms = {77}};
    jobq__policy p;

    (void)state;
    jobq__policy_init(&p, w, h, NULL, /* deadline_base_ms */ 0);
    assert_int_equal(p.tries, 3);
    assert_ok(jobq_conf_set_int(w, "tries", 5));
    assert_ok(jobq_conf_set_int(w, "max_crashes", 8));
    jobq__policy_init(&p, w, h, NULL, /* deadline_base_ms */ 0);
    assert_int_equal(p.tries, 5);
    assert_ok(jobq_conf_set_int(h, "tries", 7));
    assert_ok(jobq_conf_set_bool(h, "fail_on_timeout", true));
    assert_ok(jobq_conf_set_double(h, "jitter", 0.5));
    jobq__policy_init(&p, w, h, NULL, /* deadline_base_ms */ 0);
    assert_int_equal(p.tries, 7);
    assert_int_equal(p.max_crashes, 8);
    assert_true(p.fail_on_timeout);
    assert_true(p.jitter == 0.5);
    jobq__policy_init(&p, w, h, &header, /* deadline_base_ms */ 1000);
    assert_int_equal(p.tries, 9);
    assert_int_equal(p.timeout_ms, 5);
    assert_int_equal(p.expires_at_ms, 1050);
    assert_true(p.drop_expired);
    assert_int_equal(jobq__backoff_ms(&p.backoff, 3), 77);

    header = (jobq__header){.has_retry_until = true, .retry_until_ms = 123456};
    jobq__policy_init(&p, NULL, NULL, &header, /* deadline_base_ms */ 1000);
    assert_int_equal(p.tries, 0);
    assert_int_equal(p.retry_until_at_ms, 123456);
    jobq__policy_init(&p, w, NULL, &header,
                      /* deadline_base_ms */ 1000); /* both given: both apply */
    assert_int_equal(p.tries, 5);
    jobq_conf_free(w);
    jobq_conf_free(h);
}

static void reason_and_outcome_names_are_stable(void **state)
{
    (void)state;
    assert_int_equal(jobq__reason_parse("released_too_often"), 12);
    assert_int_equal(jobq__reason_parse("no_such_reason"), 0);
    assert_string_equal(jobq__reason_name(0), "");
    assert_string_equal(jobq__reason_name(99), "");
    assert_string_equal(jobq_outcome_name(JOBQ_OUTCOME_CRASHED), "crashed");
    assert_string_equal(jobq_outcome_name((jobq_outcome)99), "unknown");
}

/* Rule L3: a cancelled job is marked dead unless it completed successfully. */
static void marks_cancelled_jobs_dead(void **state)
{
    jobq__policy policy;
    jobq__disposition disposition;

    (void)state;
    jobq__policy_init(&policy, NULL, NULL, NULL, /* deadline_base_ms */ 0);
    for (int outcome = 0; outcome < JOBQ_OUTCOMES; outcome++) {
        const jobq__attempt_end end = {
            .outcome = (jobq_outcome)outcome, .delay_ms = -1, .cancelled = true};
        const jobq_counters before = {.failures = 1};

        jobq__retry_decide(&policy, &before, &end, NOW, /* random */ 0, &disposition);
        assert_int_equal(disposition.op,
                         outcome == JOBQ_OUTCOME_DONE ? JOBQ_OP_DONE : JOBQ_OP_DEAD);
        assert_int_equal(disposition.reason,
                         outcome == JOBQ_OUTCOME_DONE ? 0 : JOBQ__REASON_CANCELLED);
        assert_int_equal(disposition.counters.failures,
                         1 + (outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_EXITED ||
                              outcome == JOBQ_OUTCOME_TIMED_OUT ||
                              outcome == JOBQ_OUTCOME_CLEANUP_FAILED ||
                              outcome == JOBQ_OUTCOME_FAILED_BY_HANDLER ||
                              outcome == JOBQ_OUTCOME_NOT_RETRYABLE));
    }
}

/* ---- retention of finished jobs (rules B5, F4, N7) ------------------------------------------- */

enum { HOUR = 3600000 };

static const struct {
    const char *name;
    int64_t keep_done, retention; /* worker */
    bool track;                   /* push */
    int64_t dedup_ms;
    /* expected */
    int64_t done_ms;
    bool tombstone;
    int64_t dead_ms;
} retention_cases[] = {
    {"D1 no retention by default", 0, 0, false, 0, 0, false, 0},
    {"D1 keep_done", 5000, 0, false, 0, 5000, false, 0},
    {"N7 a tracked job is kept for an hour", 0, 0, true, 0, HOUR, false, 0},
    {"N7 keep_done extends tracking", 2 * HOUR, 0, true, 0, 2 * HOUR, false, 0},
    {"B5 an idempotent job leaves a tombstone", 0, 0, false, 7000, 7000, true, 0},
    {"B5 a tracked idempotent job keeps its result", 0, 0, true, 2 * HOUR, 2 * HOUR, false, 0},
    {"B5 keep_done is longer", 9000, 0, false, 7000, 9000, false, 0},
    {"F4 retention", 0, 4000, false, 0, 0, false, 4000},
    {"F4 the deduplication window extends keep_dead", 0, 4000, false, 7000, 7000, true, 7000},
    {"F4 tracking extends keep_dead", 0, 4000, true, 0, HOUR, false, HOUR},
    {"F4 unlimited keep_dead stays unlimited", 0, 0, true, 7000, HOUR, false, 0},
};

static void computes_retention(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(retention_cases) / sizeof(retention_cases[0]); i++) {
        jobq_conf *worker = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
        const jobq_record record = {.tracked = retention_cases[i].track,
                                    .dedup_ms = retention_cases[i].dedup_ms};
        const jobq_counters counters = {0};
        jobq__attempt_end end = {.outcome = JOBQ_OUTCOME_DONE, .delay_ms = -1};
        jobq__policy p;
        jobq__disposition disposition;

        print_message("# %s\n", retention_cases[i].name);
        worker->s.keep_done_ms = retention_cases[i].keep_done;
        worker->s.keep_dead_ms = retention_cases[i].retention;
        jobq__policy_init(&p, worker, NULL, NULL, /* deadline_base_ms */ 0);
        jobq__policy_apply_retention(&p, &record);
        jobq__retry_decide(&p, &counters, &end, NOW, /* random */ 0, &disposition);
        assert_int_equal(disposition.keep_ms, retention_cases[i].done_ms);
        assert_int_equal(disposition.keep_tombstone, retention_cases[i].tombstone);
        end.outcome = JOBQ_OUTCOME_NOT_RETRYABLE;
        jobq__retry_decide(&p, &counters, &end, NOW, /* random */ 0, &disposition);
        assert_int_equal(disposition.keep_ms, retention_cases[i].dead_ms);
        assert_false(disposition.keep_tombstone);
        end.outcome = JOBQ_OUTCOME_STOPPED;
        end.cancelled = true;
        jobq__retry_decide(&p, &counters, &end, NOW, /* random */ 0, &disposition);
        assert_int_equal(disposition.keep_ms, retention_cases[i].dead_ms);
        end.cancelled = false;
        end.outcome = JOBQ_OUTCOME_FAILED;
        jobq__retry_decide(&p, &counters, &end, NOW, /* random */ 0, &disposition);
        assert_int_equal(disposition.keep_ms, 0);
        jobq__retry_reject(&p, &counters, JOBQ__START_DEAD, JOBQ__REASON_EXPIRED, &disposition);
        assert_int_equal(disposition.op, JOBQ_OP_DEAD);
        assert_int_equal(disposition.keep_ms, retention_cases[i].dead_ms);
        jobq_conf_free(worker);
    }
}

/* A dropped job is retained only if it is tracked or idempotent. */
static void drops_expired_jobs(void **state)
{
    const jobq_counters counters = {.releases = 1};
    jobq__policy p = {.keep_done_ms = 5000};
    jobq__disposition disposition;

    (void)state;
    jobq__retry_reject(&p, &counters, JOBQ__START_DROP, JOBQ__REASON_EXPIRED, &disposition);
    assert_int_equal(disposition.op, JOBQ_OP_DONE);
    assert_int_equal(disposition.keep_ms, 0);
    assert_int_equal(disposition.counters.releases, 1);
    p.tracked = true;
    jobq__retry_reject(&p, &counters, JOBQ__START_DROP, JOBQ__REASON_EXPIRED, &disposition);
    assert_int_equal(disposition.keep_ms, 5000);
    p = (jobq__policy){.dedup_ms = 9000};
    jobq__retry_reject(&p, &counters, JOBQ__START_DROP, JOBQ__REASON_EXPIRED, &disposition);
    assert_int_equal(disposition.keep_ms, 9000);
    assert_true(disposition.keep_tombstone);
}

/* Rule B6: with unique_scope=until_started, the key is freed before the first start only. A
 * failure, crash or release shows that the job has started before, but a stall does not. */
static void frees_keys_once(void **state)
{
    const jobq__policy until_done = {0}, until_started = {.until_started = true};
    const jobq_counters fresh = {.deliveries = 3, .stalls = 2}, failed = {.failures = 1},
                        crashed = {.crashes = 1}, released = {.releases = 1};

    (void)state;
    assert_true(jobq__retry_frees_key(&until_started, &fresh));
    assert_false(jobq__retry_frees_key(&until_started, &failed));
    assert_false(jobq__retry_frees_key(&until_started, &crashed));
    assert_false(jobq__retry_frees_key(&until_started, &released));
    assert_false(jobq__retry_frees_key(&until_done, &fresh));
}

/* rule C16 */
static void fail_on_crash_spares_unstarted_jobs_and_jobs_with_steps(void **state)
{
    const jobq__attempt_end spared[] = {
        {.outcome = JOBQ_OUTCOME_UNSTARTED},
        {.outcome = JOBQ_OUTCOME_CRASHED, .in_step = true},
        {.outcome = JOBQ_OUTCOME_STOPPED, .cause.began_step = true},
    };
    const jobq__attempt_end crash = {.outcome = JOBQ_OUTCOME_CRASHED};
    const jobq_counters fresh = {0};
    jobq__policy policy = {.fail_on_crash = JOBQ__FAIL_ON_CRASH_ANY};
    jobq__disposition disposition;

    (void)state;
    for (size_t i = 0; i < sizeof(spared) / sizeof(spared[0]); i++) {
        jobq__retry_decide(&policy, &fresh, &spared[i], NOW, /* random */ 0, &disposition);
        assert_int_not_equal(disposition.op, JOBQ_OP_DEAD);
    }
    jobq__retry_decide(&policy, &fresh, &crash, NOW, /* random */ 0, &disposition);
    assert_int_equal(disposition.op, JOBQ_OP_DEAD);
    policy.has_attachments = true;
    jobq__retry_decide(&policy, &fresh, &crash, NOW, /* random */ 0, &disposition);
    assert_int_equal(disposition.op, JOBQ_OP_RETRY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decides_disposition),
        cmocka_unit_test(keeps_done_jobs),
        cmocka_unit_test(adds_jitter_upward),
        cmocka_unit_test(doubles_up_to_the_cap),
        cmocka_unit_test(decides_whether_job_may_start),
        cmocka_unit_test(records_start_of_final_attempts),
        cmocka_unit_test(records_starts_from_the_given_run),
        cmocka_unit_test(push_wins_over_handler_over_worker),
        cmocka_unit_test(marks_cancelled_jobs_dead),
        cmocka_unit_test(computes_retention),
        cmocka_unit_test(drops_expired_jobs),
        cmocka_unit_test(frees_keys_once),
        cmocka_unit_test(fail_on_crash_spares_unstarted_jobs_and_jobs_with_steps),
        cmocka_unit_test(reason_and_outcome_names_are_stable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
