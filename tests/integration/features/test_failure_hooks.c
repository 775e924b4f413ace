/* SPDX-License-Identifier: MIT
 *
 * Failure hooks (rule F6). A hook runs after the job is stored as dead, on a worker that has a
 * handler for the job's name. It normally runs once, uses the job's timeout and is not counted as a
 * job.
 */
#include <jobqueue/sys/worker.h>

#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include <sys/wait.h>

#include "util/clock.h"

static int set_up(void **state)
{
    pool_set_up(state);
    ((pool *)*state)->mode = POOL_FAILURE_HOOKS;
    return 0;
}

static int count_hook_runs(const pool *p, const char *reason, const char *id)
{
    char prefix[300];

    snprintf(prefix, sizeof(prefix), "hook %s %s ", reason, id);
    return pool_ledger_count(p, prefix);
}

static int64_t worker_counter(const jobq_worker *worker, const char *counter_name)
{
    const char *name;

    for (size_t i = 0; jobq_worker_counter(worker, i, &name), name; i++)
        if (strcmp(name, counter_name) == 0)
            return jobq_worker_counter(worker, i, NULL);
    return -1;
}

/* Checks that exactly one hook ran and succeeded, for this job and with this reason. */
static void check_single_hook(const pool *p, const char *reason, const char *id)
{
    if (count_hook_runs(p, reason, id) != 1 || pool_ledger_count(p, "hook ") != 1 ||
        pool_ledger_count(p, "hook-done default ") != 1)
        pool_print_logs(p);
    assert_int_equal(count_hook_runs(p, reason, id), 1);
    assert_int_equal(pool_ledger_count(p, "hook "), 1);
    assert_int_equal(pool_ledger_count(p, "hook-done default "), 1);
}

/* Runs a job that dies. The worker exits when the queue is empty, but must run the hook first. */
static void check_hook_runs_for(pool *p, const char *name, int arg, const char *options,
                                const char *reason)
{
    const char *id = pool_push(p, name, arg, options);

    if (pool_run(p, "processes=2 stop_when_empty=1 timeout_grace=0.5") != 0)
        pool_print_logs(p);
    check_single_hook(p, reason, id);
    assert_true(pool_output_contains(p, "the queues are empty"));
}

static void test_hook_runs_after_last_failure(void **state)
{
    check_hook_runs_for(*state, "fail", 0, "tries=1", "attempts_exhausted");
    assert_true(pool_output_contains(*state, "Ran 1 job\n"));
}

/* The hook runs once, after the final failure is stored. */
static void test_hook_runs_only_after_final_try(void **state)
{
    check_hook_runs_for(*state, "fail", 0, "tries=2 backoff=0", "attempts_exhausted");
    assert_true(pool_output_contains(*state, "Ran 2 jobs\n"));
}

static void test_hook_runs_after_crash(void **state)
{
    check_hook_runs_for(*state, "crash", SIGSEGV, "tries=1", "crashed");
}

static void test_hook_runs_after_exit(void **state)
{
    check_hook_runs_for(*state, "exit", 3, "tries=1", "attempts_exhausted");
}

static void test_hook_runs_after_timeout(void **state)
{
    check_hook_runs_for(*state, "sleep", UNTIL_GATE, "tries=1 timeout=0.2", "timed_out");
}

static void test_hook_runs_after_timeout_kill(void **state)
{
    check_hook_runs_for(*state, "unresponsive", UNTIL_GATE, "tries=1 timeout=0.2", "timed_out");
}

/* expires=@1 is a deadline in the past: one second after the Unix epoch. */
static void test_hook_runs_for_expired_job(void **state)
{
    check_hook_runs_for(*state, "noop", 0, "expires=@1", "expired");
    assert_int_equal(pool_ledger_count(*state, "begin"), 0);
    assert_true(pool_output_contains(*state, "Ran 0 jobs\n"));
}

/* A dropped job does not become dead, so no hook runs. */
static void test_no_hook_for_dropped_job(void **state)
{
    pool *p = *state;

    pool_push(p, "noop", 0, "expires=@1 on_expire=drop");
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "hook"), 0);
}

/* If a job is cancelled while no worker is running, the next worker runs its hook. */
static void test_hook_runs_for_cancelled_job(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "noop", 0, "delay=3600");

    assert_int_equal(assert_ok(jobq_test_cancel(p->queue, id, /* hard */ false)), JOBQ_JOB_CHANGED);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    check_single_hook(p, "cancelled", id);
}

/* An idle worker wakes up to run the hook of a job that a client reserved and then failed. */
static void test_hook_runs_for_manually_failed_job(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "noop", 0, NULL);
    jobq_job *job = NULL;

    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 30000, &job)), 1);
    pool_start(p, "processes=1 lease=3600");
    wait_until(pool_output_contains(p, "Worker"));
    jobq_job_set_error(job, "TestError", 9, "failed manually", 15, NULL, 0, NULL, 0);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    wait_until(pool_ledger_count(p, "hook-done") == 1);
    pool_stop(p);
    check_single_hook(p, "failed_by_handler", id);
}

/* The worker dies during the final attempt. The worker that recovers the job after the lease has
 * expired runs the hook. */
static void test_hook_runs_after_rescue(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "unresponsive", UNTIL_GATE, "tries=1");

    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "begin") == 1);
    pool_kill_all(p);
    pool_wait(p);
    assert_int_equal(pool_ledger_count(p, "hook"), 0);
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_ledger_count(p, "hook-done") == 1);
    pool_stop(p);
    check_single_hook(p, "crashed", id);
    assert_int_equal(pool_ledger_count(p, "begin"), 1);
}

/* If the worker dies during the hook, another worker reruns it after the lease expires. */
static void test_hook_reruns_after_worker_crash(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "fail", POOL_HOOK_SLEEPS, "tries=1");

    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "hook ") == 1);
    pool_kill_all(p);
    pool_wait(p);
    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "hook ") == 2);
    pool_stop(p);
    assert_int_equal(count_hook_runs(p, "attempts_exhausted", id), 2);
}

/* A failing hook is discarded with an error after three tries. Job counts are unaffected. */
static void test_failing_hook_is_discarded(void **state)
{
    pool *p = *state;
    char line[300];
    const char *id = pool_push(p, "fail", POOL_HOOK_FAILS, "tries=1");

    snprintf(line, sizeof(line),
             "error: the failure hook of job %s (\"fail\") was discarded after 3 tries: "
             "TestError: it went wrong",
             id);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(count_hook_runs(p, "attempts_exhausted", id), 3);
    assert_true(pool_output_contains(p, line));
    assert_true(pool_output_contains(p, "Ran 1 job\n"));
    assert_false(pool_output_contains(p, "Processed"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

static void test_crashing_hook_is_discarded(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "fail", POOL_HOOK_CRASHES, "tries=1");

    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(count_hook_runs(p, "attempts_exhausted", id), 3);
    assert_true(pool_output_contains(p, "was discarded after 3 tries: killed by signal 11"));
    assert_false(pool_output_contains(p, "Crashed:"));
}

static void test_hook_has_worker_timeout_if_longer(void **state)
{
    pool *p = *state;

    pool_push(p, "fail", POOL_HOOK_UNRESPONSIVE, "tries=1 timeout=0.7");
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout=0.8 timeout_grace=0.2"), 0);
    assert_true(pool_output_contains(
        p, "was discarded after 3 tries: the job exceeded its timeout of 0.8 s"));
}

/* The hook inherits the timeout that the job was pushed with. */
static void test_hook_inherits_job_timeout(void **state)
{
    pool *p = *state;

    pool_push(p, "fail", POOL_HOOK_HANGS, "tries=1 timeout=0.3");
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout=0.1 timeout_grace=0.5"), 0);
    assert_int_equal(pool_ledger_count(p, "hook "), 3);
    assert_true(pool_output_contains(p, "was discarded after 3 tries: "));
}

/* The worker waits for all tries of a hook that is killed each time. */
static void test_unresponsive_hook_is_killed(void **state)
{
    pool *p = *state;

    pool_push(p, "fail", POOL_HOOK_UNRESPONSIVE, "tries=1 timeout=0.8"); /* allow time to start */
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 timeout=0.1 timeout_grace=0.2"), 0);
    assert_int_equal(pool_ledger_count(p, "hook "), 3);
    assert_true(pool_output_contains(
        p, "was discarded after 3 tries: the job exceeded its timeout of 0.8 s"));
}

/* The worker waits for all pending hook retries, not only the earliest. */
static void check_hook_retries(pool *p, const char *options)
{
    enum { HOOKS = 5 };

    for (int i = 0; i < HOOKS; i++)
        pool_push(p, "fail", POOL_HOOK_RECOVERS, "tries=1");
    assert_int_equal(pool_run(p, options), 0);
    if (pool_ledger_count(p, "hook-done ") != HOOKS)
        pool_print_logs(p);
    assert_int_equal(pool_ledger_count(p, "hook "), 2 * HOOKS);
    assert_int_equal(pool_ledger_count(p, "hook-done "), HOOKS);
}

static void test_stop_when_empty_waits_for_hook_retries(void **state)
{
    check_hook_retries(*state, "processes=1 stop_when_empty=1");
}

static void test_idle_timeout_waits_for_hook_retries(void **state)
{
    check_hook_retries(*state, "processes=1 stop_when_empty_for=0.1");
}

static void test_max_jobs_waits_for_hook_retries(void **state)
{
    check_hook_retries(*state, "processes=1 max_jobs=5");
}

/* A worker with a job limit (the option `once` or `max_jobs`) waits for failure hooks before it
 * exits, and does not count them as jobs. */
static void test_once_waits_for_hook(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    snprintf(id, sizeof(id), "%s", pool_push(p, "fail", 0, "tries=1"));
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=1 once=1"), 0);
    check_single_hook(p, "attempts_exhausted", id);
    assert_true(pool_output_contains(p, "Ran 1 job\n"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Rule D1: the option `once` makes the worker exit after one job. A job whose cleanup callback
 * fails reaches that limit immediately, but is stored as dead only after its child has exited. The
 * worker must still wait for the failure hook. */
static void test_once_waits_for_hook_after_failed_cleanup(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "cleanup_error", 0, "tries=1");

    assert_int_equal(pool_run(p, "processes=1 once=1"), 0);
    check_single_hook(p, "attempts_exhausted", id);
}

static void test_max_jobs_excludes_hooks(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 3; i++)
        pool_push(p, "fail", 0, "tries=1");
    pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, "processes=2 max_jobs=3"), 0);
    assert_int_equal(pool_ledger_count(p, "hook-done"), 3);
    assert_int_equal(pool_ledger_count(p, "begin"), 3);
    assert_true(pool_output_contains(p, "Ran 3 jobs\n"));
}

/* Every dead job gets one hook, even while all children are busy. */
static void test_one_hook_per_dead_job(void **state)
{
    pool *p = *state;

    pool_push_many(p, "fail", 0, "tries=1", 300);
    pool_push_many(p, "noop", 0, NULL, 3000);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "hook-done"), 300);
    assert_int_equal(pool_ledger_count(p, "end noop"), 3000);
    assert_true(pool_output_contains(p, "Ran 3300 jobs\n"));
}

/* A hook interrupted by shutdown stays in the store for the next worker. */
static void test_shutdown_requeues_hook(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "fail", POOL_HOOK_HANGS, "tries=1 timeout=0");

    for (int i = 1; i <= 4; i++) { /* more than its three tries: a shutdown uses none */
        pool_start(p, "processes=1 drain=0.1");
        wait_until(count_hook_runs(p, "attempts_exhausted", id) == i);
        pool_signal(p, SIGTERM);
        assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
    }
    assert_false(pool_output_contains(p, "was discarded"));
}

/* Hooks run even while the only queue is paused. */
static void test_hook_runs_while_queue_is_paused(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    snprintf(id, sizeof(id), "%s", pool_push(p, "noop", 0, NULL));
    pool_push(p, "noop", 0, NULL);
    assert_ok(jobq_queue_pause(p->queue, "default", 7, /* ttl_ms */ 0));
    assert_in_range(jobq_test_cancel(p->queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "hook-done") == 1);
    pool_stop(p);
    check_single_hook(p, "cancelled", id);
    assert_int_equal(pool_ledger_count(p, "begin"), 0);
}

/* The hook still runs if the dead job has been retried manually in the meantime. */
static void test_hook_runs_after_manual_retry(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];
    const char *ids[] = {id};
    jobq_job *job = NULL;

    snprintf(id, sizeof(id), "%s", pool_push(p, "noop", 0, NULL));
    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 30000, &job)), 1);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_test_retry_dead(p->queue, ids[0])), 1);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    check_single_hook(p, "failed_by_handler", id);
    assert_int_equal(pool_ledger_count(p, "end noop"), 1);
}

/* The hook still runs if the dead job has been deleted in the meantime. */
static void test_hook_runs_after_forget(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];
    const char *ids[] = {id};
    jobq_job *job = NULL;

    snprintf(id, sizeof(id), "%s", pool_push(p, "noop", 0, NULL));
    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 30000, &job)), 1);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_test_delete_dead(p->queue, ids[0])), 1);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    check_single_hook(p, "failed_by_handler", id);
}

/* If the worker has no handler for the dead job's name, the hook is postponed like a job, and
 * discarded after unknown_handler_timeout. */
static void test_hook_for_unknown_name_is_discarded(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "unknown_job", 0, NULL);
    jobq_job *job = NULL;
    char line[300];

    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 30000, &job)), 1);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    snprintf(line, sizeof(line),
             "the failure hook of job %s (\"unknown_job\") was discarded: no worker", id);
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 unknown_handler_timeout=0"), 0);
    assert_true(pool_output_contains(p, line));
    assert_int_equal(pool_ledger_count(p, "hook"), 0);
}

/* Rule F6: any worker that handles the name runs the hook, even for an unsupported version. */
static void test_hook_runs_for_unsupported_version(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    snprintf(id, sizeof(id), "%s", pool_push(p, "noop", 0, "version=2"));
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1 unknown_handler_timeout=0"), 0);
    check_single_hook(p, "unsupported_version", id);
}

/* A worker without failure hooks leaves no pending hooks for the next worker. */
static void test_worker_without_hooks_leaves_none_pending(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "noop", 0, "delay=3600");

    assert_in_range(jobq_test_cancel(p->queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    pool_push(p, "fail", 0, "tries=1");
    p->mode = POOL_NORMAL;
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    p->mode = POOL_FAILURE_HOOKS;
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "hook"), 0);
}

/* A worker without children (rule G8) runs the hook after the job, without changing any counter. */
static void test_inline_worker_runs_hook(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "fail", POOL_HOOK_FAILS, "tries=1");
    int runs = 0, hooks = 0, code = 0, rc;
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker;
    jobq_event *event;
    jobq_job *job;

    assert_ok(jobq_conf_set(conf, "memory", "0", 1)); /* sanitizers exceed the default limit */
    assert_ok(jobq_worker_new(p->queue, conf, &worker));
    assert_ok(jobq_worker_handle(worker, "fail", 4, /* version */ 1, NULL));
    jobq_worker_set_failure_hooks(worker, /* runs_hooks */ true);
    assert_int_equal(assert_ok(jobq_worker_start_one(worker, NULL, 0)), JOBQ_ROLE_INLINE);
    while ((rc = jobq_worker_next(worker, &job, &event)) > 0) {
        runs += rc == JOBQ_STEP_JOB;
        hooks += rc == JOBQ_STEP_HOOK;
        if (rc == JOBQ_STEP_HOOK) {
            assert_string_equal(jobq_info_text(jobq_worker_dead_job(worker), JOBQ_INFO_ID, NULL),
                                id);
            assert_int_equal(jobq_info_number(jobq_worker_dead_job(worker), JOBQ_INFO_STATE),
                             JOBQ_DEAD);
            assert_string_equal(jobq_job_queue(job, NULL), "default");
        }
        assert_ok(jobq_job_settle(job, hooks == 1 ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED,
                                  /* delay_ms */ -1));
    }
    assert_int_equal(rc, JOBQ_STEP_STOP);
    assert_null(jobq_worker_dead_job(worker));
    code = jobq_worker_finish(worker);
    assert_int_equal(code, 0);
    assert_int_equal(runs, 1);
    assert_int_equal(hooks, 1);
    assert_int_equal(jobq_worker_jobs_run(worker), 1);
    assert_int_equal(worker_counter(worker, "received"), 1);
    assert_int_equal(worker_counter(worker, "done"), 0);
    assert_int_equal(worker_counter(worker, "dead"), 1);
    jobq_worker_free(worker);
    jobq_conf_free(conf);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_hook_runs_after_last_failure),
        STORE_TEST(test_hook_runs_only_after_final_try),
        STORE_TEST(test_hook_runs_after_crash),
        STORE_TEST(test_hook_runs_after_exit),
        STORE_TEST(test_hook_runs_after_timeout),
        STORE_TEST(test_hook_runs_after_timeout_kill),
        STORE_TEST(test_hook_runs_for_expired_job),
        STORE_TEST(test_no_hook_for_dropped_job),
        STORE_TEST(test_hook_runs_for_cancelled_job),
        STORE_TEST(test_hook_runs_for_manually_failed_job),
        STORE_TEST(test_hook_runs_after_rescue),
        STORE_TEST(test_hook_reruns_after_worker_crash),
        STORE_TEST(test_failing_hook_is_discarded),
        STORE_TEST(test_crashing_hook_is_discarded),
        STORE_TEST(test_hook_has_worker_timeout_if_longer),
        STORE_TEST(test_hook_inherits_job_timeout),
        STORE_TEST(test_unresponsive_hook_is_killed),
        STORE_TEST(test_stop_when_empty_waits_for_hook_retries),
        STORE_TEST(test_idle_timeout_waits_for_hook_retries),
        STORE_TEST(test_max_jobs_waits_for_hook_retries),
        STORE_TEST(test_once_waits_for_hook),
        STORE_TEST(test_once_waits_for_hook_after_failed_cleanup),
        STORE_TEST(test_max_jobs_excludes_hooks),
        STORE_TEST(test_one_hook_per_dead_job),
        STORE_TEST(test_shutdown_requeues_hook),
        STORE_TEST(test_hook_runs_while_queue_is_paused),
        STORE_TEST(test_hook_runs_after_manual_retry),
        STORE_TEST(test_hook_runs_after_forget),
        STORE_TEST(test_hook_for_unknown_name_is_discarded),
        STORE_TEST(test_hook_runs_for_unsupported_version),
        STORE_TEST(test_worker_without_hooks_leaves_none_pending),
        STORE_TEST(test_inline_worker_runs_hook),
    };

    return stores_run_on_all("hooks", tests, sizeof(tests) / sizeof(tests[0]), set_up,
                             pool_tear_down);
}
