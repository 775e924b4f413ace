/* SPDX-License-Identifier: MIT
 *
 * End-to-end tests on every store: push a job, run a worker and check the job's stored state (rules
 * A7, A9, B2, C4, C5, D1, D3, D4, E1-E3, F2-F5, G1, I2, J1, N3).
 */
#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include "core/queue.h"
#include "util/clock.h"

/* ---- job inspection -------------------------------------------------------------------------- */

static int64_t job_field(pool *p, const char *id, jobq_info_number_field which)
{
    jobq_info *info;
    int64_t n;

    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    n = jobq_info_number(info, which);
    jobq_info_free(info);
    return n;
}

/* Returns "STATE REASON FAILURES CRASHES RELEASES: OUTCOME...", or "gone" if the job is not
 * found. */
static const char *summarize_job(pool *p, const char *id)
{
    static char text[512];
    const char *reason;
    jobq_attempt attempt;
    jobq_info *info;
    size_t n;

    if (jobq_queue_find(p->queue, id, strlen(id), &info) < 0)
        return "gone";
    reason = jobq_info_text(info, JOBQ_INFO_REASON, NULL);
    n = (size_t)snprintf(text, sizeof(text), "%s %s %d %d %d:",
                         jobq_state_name((jobq_state)jobq_info_number(info, JOBQ_INFO_STATE)),
                         reason ? reason : "-", (int)jobq_info_number(info, JOBQ_INFO_FAILURES),
                         (int)jobq_info_number(info, JOBQ_INFO_CRASHES),
                         (int)jobq_info_number(info, JOBQ_INFO_RELEASES));
    for (size_t i = 0; jobq_info_attempt(info, i, &attempt); i++)
        n += (size_t)snprintf(text + n, sizeof(text) - n, " %s", attempt.outcome);
    jobq_info_free(info);
    return text;
}

/* ---- table of outcomes ----------------------------------------------------------------------- */

typedef struct {
    const char *rule;
    const char *name;
    int arg;                             /* the argument of the handler `name` (see pool.h) */
    const char *push, *handler, *worker; /* options, in order of precedence */
    int runs;                            /* expected number of handler calls */
    const char *summary;                 /* expected result of summarize_job() */
} outcome_case;

static const outcome_case cases[] = {
    /* rule C4: tries limits failures and crashes; releases have a separate limit */
    {"C4", "fail", 0, "tries=2", "", "", 2, "dead attempts_exhausted 2 0 0: failed failed"},
    {"C4", "release", 5, "tries=1", "", "", 6, "gone"},
    {"C4", "release", 9, "tries=1", "", "max_releases=2", 3,
     "dead released_too_often 0 0 3: released released released"},
    {"C4", "mixed_outcomes", 0, "tries=3", "", "", 4, "gone"},
    /* rule C5: a job that keeps crashing is buried */
    {"C5", "crash", SIGKILL, "tries=0", "", "", 3, "dead crashed 0 3 0: crashed crashed crashed"},
    {"C5", "crash", SIGSEGV, "tries=0", "max_crashes=1", "max_crashes=5", 1,
     "dead crashed 0 1 0: crashed"},
    /* rule B2: push options override handler options, which override worker options */
    {"B2", "fail", 0, "tries=1", "tries=3", "tries=5", 1, "dead attempts_exhausted 1 0 0: failed"},
    {"B2", "fail", 0, "", "tries=2", "tries=5", 2, "dead attempts_exhausted 2 0 0: failed failed"},
    {"B2", "fail", 0, "", "", "tries=1", 1, "dead attempts_exhausted 1 0 0: failed"},
    {"B2", "sleep", UNTIL_GATE, "tries=1", "timeout=0.1", "timeout=50", 1,
     "dead timed_out 1 0 0: timed_out"},
    {"B2", "sleep", 200, "tries=1 timeout=50", "timeout=0.05", "", 1, "gone"},
    {"B2", "fail", 0, "tries=2 backoff=0", "backoff=500", "backoff=900", 2,
     "dead attempts_exhausted 2 0 0: failed failed"},
    {"B2", "release", 9, "", "max_releases=1", "max_releases=5", 2,
     "dead released_too_often 0 0 2: released released"},
    /* rules D1, D3, D4: a failed cleanup, an explicit failure and exit() */
    {"D1", "cleanup_error", 0, "tries=1", "", "", 1,
     "dead attempts_exhausted 1 0 0: cleanup_failed"},
    {"D3", "call_fail", 0, "", "", "", 1, "dead failed_by_handler 1 0 0: failed"},
    {"D4", "exit", 3, "tries=2", "", "", 2, "dead attempts_exhausted 2 0 0: exited exited"},
    /* rule E2: whether and when a failure is retried */
    {"E2", "retry_after", 0, "tries=2 backoff=500", "", "", 2,
     "dead attempts_exhausted 2 0 0: failed failed"},
    {"E2", "retry_after", 500000, "tries=2 backoff=0", "", "", 1, "delayed - 1 0 0: failed"},
    {"E2", "not_retryable", 0, "", "", "", 1, "dead not_retryable 1 0 0: failed"},
    {"E2", "fail", 0, "tries=5", "", "dont_retry=Other,TestError", 1,
     "dead not_retryable 1 0 0: failed"},
    {"E2", "fail", 0, "tries=2", "dont_retry=Other", "dont_retry=TestError", 2,
     "dead attempts_exhausted 2 0 0: failed failed"},
    {"E2", "fail", 0, "tries=5", "", "retry_on=Other", 1, "dead not_retryable 1 0 0: failed"},
    {"E2", "fail", 0, "tries=2", "retry_on=TestError", "retry_on=Other", 2,
     "dead attempts_exhausted 2 0 0: failed failed"},
    {"E2", "fail", 0, "tries=2 retry_until=300", "", "", 2,
     "dead attempts_exhausted 2 0 0: failed failed"},
    /* retry_until does not prevent the first attempt */
    {"E2", "fail", 0, "retry_until=0.001", "", "", 1, "dead deadline_passed 1 0 0: failed"},
    /* rule E3: expired jobs do not run */
    {"E3", "noop", 0, "expires=0.001", "", "", 0, "dead expired 0 0 0:"},
    {"E3", "noop", 0, "expires=0.001 on_expire=drop", "", "", 0, "gone"},
    {"E3", "fail", 0, "expires=300 tries=1", "", "", 1, "dead attempts_exhausted 1 0 0: failed"},
    /* rule F2: if several limits are reached, the last attempt determines the reason */
    {"F2", "crash", SIGKILL, "tries=1", "", "max_crashes=1", 1, "dead crashed 0 1 0: crashed"},
    {"F2", "unresponsive", UNTIL_GATE, "tries=1 timeout=0.1", "", "timeout_grace=0.1", 1,
     "dead timed_out 1 0 0: timed_out"},
    /* rule F3: with unknown_handler_timeout=0, an unknown job is buried immediately */
    {"F3", "unknown_job", 0, "", "", "unknown_handler_timeout=0", 0,
     "dead unknown_name 0 0 0: unknown_name"},
    {"F3", "noop", 0, "version=7", "", "unknown_handler_timeout=0", 0,
     "dead unsupported_version 0 0 0: unsupported_version"},
    {"F3", "unknown_job", 0, "", "", "", 0, "delayed - 0 0 0:"},
    /* rule I2: with fail_on_timeout, a job that times out is not retried */
    {"I2", "sleep", UNTIL_GATE, "tries=5 timeout=0.1", "", "fail_on_timeout=1", 1,
     "dead timed_out 1 0 0: timed_out"},
    {"I2", "sleep", UNTIL_GATE, "tries=2 timeout=0.1", "fail_on_timeout=0", "fail_on_timeout=1", 2,
     "dead timed_out 2 0 0: timed_out timed_out"},
    /* rule G1: keep_done retains a finished job for that many seconds */
    {"G1", "noop", 0, "", "", "keep_done=60", 1, "done - 0 0 0: done"},
    {"G1", "noop", 0, "", "keep_done=0", "keep_done=60", 1, "gone"},
};

/* Runs the case's job in a new worker, with a default backoff of 0. A failed job never changes the
 * exit code (rule J1). */
static void check_case(pool *p, const outcome_case *c)
{
    const int before = pool_ledger_count(p, "begin");
    char id[JOBQ_ID_SIZE], worker[256];

    p->handler_options = c->handler;
    snprintf(worker, sizeof(worker), "backoff=0 %s stop_when_empty=1", c->worker);
    strcpy(id, pool_push(p, c->name, c->arg, c->push));
    if (pool_run(p, worker) == 0 && pool_ledger_count(p, "begin") - before == c->runs &&
        strcmp(summarize_job(p, id), c->summary) == 0)
        return;
    pool_print_logs(p);
    fail_msg("rule %s: %s %d push(%s) handler(%s) worker(%s): \"%s\" after %d runs, expected "
             "\"%s\" after %d",
             c->rule, c->name, c->arg, c->push, c->handler, c->worker, summarize_job(p, id),
             pool_ledger_count(p, "begin") - before, c->summary, c->runs);
}

static void test_outcome_table(void **state)
{
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        check_case(*state, &cases[i]);
}

/* ---- attempts -------------------------------------------------------------------------------- */

/* Rule C4: `attempt` is failures + crashes + 1, whatever else happened to the job. */
static void test_attempt_counts_failures_and_crashes(void **state)
{
    pool *p = *state;

    pool_push(p, "mixed_outcomes", 0, "backoff=0");
    assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "attempt 1"), 1);
    assert_int_equal(pool_ledger_count(p, "attempt 2"), 1);
    assert_int_equal(pool_ledger_count(p, "attempt 3"), 2); /* before and after its release */
}

/* Rule E1: retry k waits at least as long as backoff entry k. The last entry repeats. */
static void test_retries_follow_backoff_list(void **state)
{
    static const int64_t backoff_ms[] = {200, 400, 400};
    pool *p = *state;
    int64_t before = 0;
    jobq_info *info;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "fail", 0, "tries=4 backoff=0.2,0.4"));
    pool_start(p, "jitter=0");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 1);
    pool_stop(p);
    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    for (size_t i = 0; i < 4; i++) {
        jobq_attempt attempt;

        assert_true(jobq_info_attempt(info, i, &attempt));
        if (i > 0) /* both timestamps are rounded to milliseconds */
            assert_true(attempt.started_at_ms - before >= backoff_ms[i - 1] - 2);
        before = attempt.ended_at_ms;
    }
    jobq_info_free(info);
}

/* Rule E2: retry_until without tries lifts the default limit of three tries. */
static void test_retry_until_lifts_default_tries(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "fail", 0, "retry_until=3 backoff=0"));
    pool_start(p, "jitter=0");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 1);
    pool_stop(p);
    assert_int_equal(strncmp(summarize_job(p, id), "dead deadline_passed ", 21), 0);
    assert_true(job_field(p, id, JOBQ_INFO_FAILURES) > 3);
}

/* ---- stored job data ------------------------------------------------------------------------- */

/* Rules F1, F4, F5, N3: retrying a dead job resets its counters and keeps its enqueue time. The
 * history holds the last ten attempts. */
static void test_retry_dead_job(void **state)
{
    pool *p = *state;
    const char *ids[1], *class_name, *message;
    int64_t enqueued_ms;
    jobq_info *info;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "fail", 0, "tries=12 backoff=0"));
    ids[0] = id;
    enqueued_ms = job_field(p, id, JOBQ_INFO_ENQUEUED_AT_MS);
    for (int round = 1; round <= 2; round++) {
        assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
        assert_int_equal(pool_ledger_count(p, "begin fail"), 12 * round);
        assert_int_equal(job_field(p, id, JOBQ_INFO_FAILURES), 12);
        assert_int_equal(job_field(p, id, JOBQ_INFO_ENQUEUED_AT_MS), enqueued_ms);
        assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
        assert_true(jobq_info_attempt(info, 9, &(jobq_attempt){0}));
        assert_false(jobq_info_attempt(info, 10, &(jobq_attempt){0}));
        assert_true(jobq_info_error(info, &class_name, &message, NULL, NULL));
        assert_string_equal(class_name, "TestError");
        assert_string_equal(message, "it went wrong");
        jobq_info_free(info);
        assert_int_equal(jobq_test_retry_dead(p->queue, ids[0]), 1);
        assert_int_equal(strncmp(summarize_job(p, id), "ready - 0 0 0:", 14), 0);
        assert_int_equal(job_field(p, id, JOBQ_INFO_ENQUEUED_AT_MS), enqueued_ms);
    }
}

/* Rule F5: errors=class stores the class name but not the message, which may be sensitive. */
static void test_errors_class_omits_message(void **state)
{
    pool *p = *state;
    const char *class_name, *message;
    jobq_info *info;
    char id[JOBQ_ID_SIZE];
    jobq_attempt attempt;

    strcpy(id, pool_push(p, "fail", 0, "tries=1"));
    assert_int_equal(pool_run(p, "errors=class stop_when_empty=1"), 0);
    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    assert_true(jobq_info_error(info, &class_name, &message, NULL, NULL));
    assert_string_equal(class_name, "TestError");
    assert_true(!message || !message[0]);
    assert_true(jobq_info_attempt(info, 0, &attempt));
    assert_string_equal(attempt.class_name, "TestError");
    assert_true(!attempt.message || !attempt.message[0]);
    jobq_info_free(info);
}

/* Rules A7, C6, F2: an undecodable job is buried unchanged, and buried again if it is retried.
 * Other jobs still run. */
static void test_undecodable_job_is_buried(void **state)
{
    static const char *const ids[] = {"broken"};
    pool *p = *state;
    jobq_push item = {.id = jobq__slice_text("broken"),
                      .queue = jobq__slice_text("default"),
                      .name = jobq__slice_text("noop"),
                      .header = jobq__slice_text("\x01\xc1 no header"),
                      .body = jobq__slice_text("\xff\xfe"),
                      .version = 1};
    jobq_info *info;
    const void *body;
    size_t n;

    assert_ok(jobq__store_push(p->queue->store, &item, 1));
    pool_push(p, "noop", 0, NULL);
    for (int round = 1; round <= 2; round++) {
        assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
        assert_string_equal(summarize_job(p, "broken"),
                            round == 1 ? "dead undecodable 0 0 0: failed"
                                       : "dead undecodable 0 0 0: failed failed");
        assert_int_equal(pool_ledger_count(p, "begin"), 1);
        assert_true(
            pool_output_contains(p, "Failed: noop broken; the job is dead (undecodable): "));
        assert_ok(jobq_queue_find(p->queue, "broken", 6, &info));
        body = jobq_info_body(info, &n, NULL);
        assert_int_equal(n, 2);
        assert_memory_equal(body, "\xff\xfe", 2);
        assert_code(jobq_info_check(info), JOBQ_EPAYLOAD);
        jobq_info_free(info);
        assert_int_equal(jobq_test_retry_dead(p->queue, ids[0]), 1);
    }
}

/* Rule A9: a job written in a newer format waits for a newer worker instead of being buried. The
 * first byte of the header is the protocol version. */
static void test_newer_format_waits(void **state)
{
    pool *p = *state;
    jobq_push item = {.id = jobq__slice_text("newer"),
                      .queue = jobq__slice_text("default"),
                      .name = jobq__slice_text("noop"),
                      .header = jobq__slice_text("\x63 a later form"),
                      .body = jobq__slice_text("x"),
                      .version = 1};

    assert_ok(jobq__store_push(p->queue->store, &item, 1));
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "stop_when_empty=1 unknown_handler_timeout=0"), 0);
    /* The job's short delay may have ended while the worker was stopping. */
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 1);
    assert_string_equal(strchr(summarize_job(p, "newer"), ' '), " - 0 0 0:");
    assert_int_equal(pool_ledger_count(p, "end noop"), 1);
    assert_true(
        pool_output_contains(p, "error: job newer (\"noop\") was written by a newer version"));
}

/* ---- unknown job names ----------------------------------------------------------------------- */

static void capture_finding(void *user_data, const jobq_finding *finding)
{
    if (finding->severity == JOBQ_FINDING_PROBLEM && strcmp(finding->check, "handlers") == 0)
        snprintf(user_data, 256, "%s", finding->text);
}

/* Rule F3: unknown jobs are postponed for ten seconds without using a try, and logged only once. */
static void test_unknown_is_postponed(void **state)
{
    pool *p = *state;
    char *output, id[JOBQ_ID_SIZE], found[256] = "";
    const char *line;

    pool_push(p, "unknown_job", 0, NULL);
    pool_push(p, "unknown_job", 0, NULL);
    strcpy(id, pool_push(p, "unknown_job", 0, NULL));
    pool_push(p, "noop", 0, NULL); /* must not be blocked by the unknown jobs */
    assert_int_equal(pool_run(p, "stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DELAYED), 3);
    assert_string_equal(summarize_job(p, id), "delayed - 0 0 0:");
    assert_in_range(job_field(p, id, JOBQ_INFO_AVAILABLE_AT_MS) -
                        job_field(p, id, JOBQ_INFO_ENQUEUED_AT_MS),
                    10000, 30000);
    assert_int_equal(job_field(p, id, JOBQ_INFO_SNOOZED), 1);
    assert_ok(jobq_queue_doctor(p->queue, capture_finding, found)); /* rule N5 */
    assert_string_equal(found,
                        "queue \"default\" has 3 jobs for which no live worker has a handler; "
                        "the first is \"unknown_job\" version 1");
    output = pool_output(p);
    line = strstr(output, "error: this worker has no handler for \"unknown_job\" version 1");
    assert_non_null(line);
    assert_null(strstr(line + 10, "this worker has no handler for \"unknown_job\""));
    free(output);
}

/* Rule F3: while another live worker on the queue handles the name, the job is postponed by one
 * second and unknown_handler_timeout does not elapse. This makes rolling deployments safe. */
static void test_unknown_job_waits_for_upgraded_worker(void **state)
{
    pool *old = *state, upgraded;
    char id[JOBQ_ID_SIZE];

    pool_open_at(&upgraded, old->dsn, NULL);
    pool_push(old, "unresponsive", UNTIL_GATE, NULL);
    pool_start(&upgraded, "processes=1 prefetch=0");
    wait_until(pool_ledger_count(&upgraded, "begin unresponsive") ==
               1); /* this worker is now busy */
    old->omitted_handler = "noop";
    pool_start(old, "processes=1 unknown_handler_timeout=1");
    strcpy(id, pool_push(old, "noop", 0, NULL));
    wait_until(pool_output_contains(old, "postponed for 1 s"));
    usleep(2500000); /* longer than unknown_handler_timeout */
    pool_open_gate(&upgraded);
    wait_until(pool_ledger_count(&upgraded, "end unresponsive") == 1);
    wait_until(pool_ledger_count(&upgraded, "end noop") == 1);
    wait_until(pool_stat(old, JOBQ_STAT_BACKLOG) == 0);
    assert_int_equal(pool_stat(old, JOBQ_STAT_DEAD), 0);
    assert_int_equal(pool_ledger_count(old, "begin"), 0);
    assert_true(pool_output_contains(old, "this worker has no handler for \"noop\" version 1"));
    pool_signal(old, SIGTERM);
    pool_signal(&upgraded, SIGTERM);
    assert_int_equal(pool_wait(old), 0);
    assert_int_equal(pool_wait(&upgraded), 0);
    pool_close(&upgraded);
}

/* Rules G1, N4: the worker's name appears in its first log line and in the store. */
static void test_worker_name_is_logged_and_stored(void **state)
{
    pool *p = *state;
    jobq_workers *w;

    pool_push(p, "unresponsive", PAST_STOP, NULL);
    pool_start(p, "name=nightly\xc3\xa4");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 1);
    wait_until(pool_output_contains(p, " (nightly\xc3\xa4) watching default (1 process)"));
    assert_ok(jobq_queue_workers(p->queue, &w));
    assert_int_equal(jobq_workers_count(w), 1);
    assert_string_equal(jobq_workers_get(w, 0)->name, "nightly\xc3\xa4");
    assert_null(strchr(jobq_workers_get(w, 0)->host, ' '));
    assert_int_equal(jobq_workers_get(w, 0)->pid, p->pid);
    jobq_workers_free(w);
    pool_stop(p);
}

/* Rule G1: the option `rest` makes the worker pause after each job, not before the first. */
static void test_rest_pauses_between_jobs(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();

    pool_push_many(p, "noop", 0, NULL, 4);
    pool_start(p, "processes=1 rest=0.4 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 4);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1000); /* three rests, with a margin */
}

/* ---- stop_when_empty_for --------------------------------------------------------------------- */

/* Rule G3: running a job resets the idle time. Delayed jobs do not keep the worker running. */
static void test_running_a_job_resets_idle_time(void **state)
{
    pool *p = *state;
    const int64_t start_ms = jobq__clock_mono_ms();

    pool_push(p, "noop", 0, "delay=600");
    pool_push(p, "sleep", 600, NULL);
    assert_int_equal(pool_run(p, "stop_when_empty_for=1"), 0);
    assert_true(jobq__clock_mono_ms() - start_ms >= 1500);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_true(pool_output_contains(p, "Stopping: the queues are empty"));
    assert_true(pool_output_contains(p, "Ran 1 job"));
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_outcome_table),
        STORE_TEST(test_attempt_counts_failures_and_crashes),
        STORE_TEST(test_retries_follow_backoff_list),
        STORE_TEST(test_retry_until_lifts_default_tries),
        STORE_TEST(test_retry_dead_job),
        STORE_TEST(test_errors_class_omits_message),
        STORE_TEST(test_undecodable_job_is_buried),
        STORE_TEST(test_newer_format_waits),
        STORE_TEST(test_unknown_is_postponed),
        STORE_TEST(test_worker_name_is_logged_and_stored),
        STORE_TEST(test_rest_pauses_between_jobs),
        STORE_TEST(test_unknown_job_waits_for_upgraded_worker),
        STORE_TEST(test_running_a_job_resets_idle_time),
    };

    return stores_run_on_all("integration/job_lifecycle", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
