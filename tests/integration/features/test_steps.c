/* SPDX-License-Identifier: MIT
 *
 * Durable steps in pools and inline workers on every store (rules S2, S4, S5, S7, S10). The
 * handlers record what they do in the ledger, a text file (pool.h).
 */
#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include <fcntl.h>
#include <jobqueue/steps.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/worker.h>

static const jobq_step_value one = {"1", 1, JOBQ_FORMAT_JSON};

static void record(const char *event, const jobq_job *job)
{
    pool_ledger_record(event, jobq_job_name(job, NULL), jobq_job_id(job));
}

/* Runs a step whose function records its name. Returns false if the handler should return. */
static bool take_step(jobq_job *job, const char *name)
{
    jobq_step step;

    if (jobq_job_step_begin(job, name, NULL, &step) < 0)
        return false;
    if (step.state == JOBQ_STEP_RUNNING) {
        record(name, job);
        jobq_job_step_done(job, &step, one);
    }
    return step.state == JOBQ_STEP_DONE;
}

/* ---- handlers -------------------------------------------------------------------------------- */

enum { RETURNS, FAILS, EXITS, CRASHES, TIMES_OUT, IS_KILLED, ENDINGS };

/* Waits for a signal. The argument says how the handler ends after its suspension. */
static int wait_for_signal(jobq_job *job, int ending)
{
    jobq_step step;

    if (!take_step(job, "before") ||
        jobq_job_wait_for_any(job, (const char *[]){"go"}, 1, -1, &step, NULL) < 0)
        return JOBQ_OUTCOME_FAILED;
    if (step.state == JOBQ_STEP_DONE)
        return take_step(job, "after") ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
    if (ending == EXITS)
        exit(3);
    if (ending == CRASHES)
        raise(SIGKILL);
    while (ending == IS_KILLED || (ending == TIMES_OUT && !jobq_job_interrupted(job)))
        usleep(10000);
    return ending == FAILS ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_DONE;
}

static int crash_between_steps(jobq_job *job, int arg)
{
    (void)arg;
    if (take_step(job, "before") && jobq_job_get(job, JOBQ_JOB_CRASHES) == 0)
        raise(SIGKILL);
    return take_step(job, "after") ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

/* Without a cursor, stores checkpoints until the job is suspended. Then swallows the suspension. */
static int loop_until_stopped(jobq_job *job, int arg)
{
    jobq_step step;

    (void)arg;
    if (jobq_job_step_begin(job, "loop", NULL, &step) < 0)
        return JOBQ_OUTCOME_FAILED;
    if (step.state == JOBQ_STEP_RUNNING)
        record(step.value.body ? "resumed" : "looping", job);
    while (!step.value.body && step.state == JOBQ_STEP_RUNNING &&
           jobq_job_step_checkpoint(job, &step, one) == 0)
        usleep(10000);
    jobq_job_step_done(job, &step, one);
    return take_step(job, "after") ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

/* Each of the first three runs stores one more step, and then fails or crashes. */
static int end_after_each_step(jobq_job *job, int ending)
{
    const int64_t run = jobq_job_get(job, JOBQ_JOB_DELIVERIES);

    for (int i = 0; i < run; i++)
        take_step(job, "step");
    if (run < 4 && ending == CRASHES)
        raise(SIGKILL);
    return run < 4 ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_DONE;
}

/* Stores steps for longer than the timeout. */
static int outlast_timeout(jobq_job *job, int arg)
{
    (void)arg;
    for (int ms = 0; ms <= jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS) + 200; ms += 100) {
        take_step(job, "tick");
        usleep(100000);
    }
    return take_step(job, "after") ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

static int throw_in_step(jobq_job *job, int arg)
{
    jobq_step step;

    (void)arg;
    if (jobq_job_step_begin(job, "charge", NULL, &step) == 0 && step.state == JOBQ_STEP_RUNNING) {
        record("charge", job);
        jobq_job_step_failed(job, &step, &(jobq_exception){.message = {"declined", 8}},
                             (jobq_step_value){0}, NULL);
    }
    return JOBQ_OUTCOME_FAILED;
}

enum { FD_LIMIT = 256 };

static int count_fds(void)
{
    int count = 0;

    for (int fd = 0; fd < FD_LIMIT; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

static int fds_while_connected; /* in this child; 0 before its first step */

static int note_connection(jobq_job *job, int arg)
{
    (void)arg;
    record(count_fds() == fds_while_connected ? "connected" : "unconnected", job);
    if (!take_step(job, "step"))
        return JOBQ_OUTCOME_FAILED;
    fds_while_connected = count_fds();
    return JOBQ_OUTCOME_DONE;
}

static void note_closed_connection(void *user_data)
{
    (void)user_data;
    if (count_fds() < fds_while_connected)
        pool_ledger_record("closed", "child", "-");
}

static const struct {
    const char *name;
    int (*run)(jobq_job *job, int arg);
} handlers[] = {{"wait", wait_for_signal},         {"crash_once", crash_between_steps},
                {"unsteady", end_after_each_step}, {"long", outlast_timeout},
                {"throw", throw_in_step},          {"loop", loop_until_stopped},
                {"connection", note_connection}};

static int handle(jobq_job *job, void *user_data)
{
    (void)user_data;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(handlers); i++)
        if (strcmp(handlers[i].name, jobq_job_name(job, NULL)) == 0)
            return handlers[i].run(job, pool_argument(job));
    return JOBQ_OUTCOME_FAILED;
}

static int run_handlers(jobq_worker *worker)
{
    const jobq_worker_hooks hooks = {.size = sizeof(hooks), .idle_enter = note_closed_connection};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(handlers); i++)
        if (jobq_worker_handle(worker, handlers[i].name, strlen(handlers[i].name), 1, NULL) < 0)
            return -1;
    if (jobq_worker_set_hooks(worker, &hooks) < 0)
        return -1;
    return jobq_worker_run(worker, NULL, 0, handle, NULL);
}

/* Tries the steps that a failure hook is not allowed to run. */
static int run_hooks(jobq_worker *worker)
{
    jobq_event *event;
    jobq_job *job;
    jobq_step step;
    int code = 0, rc;

    jobq_worker_set_failure_hooks(worker, true);
    if (jobq_worker_start(worker, NULL, 0, NULL, &code) <= JOBQ_ROLE_MASTER)
        return code;
    while ((rc = jobq_worker_next(worker, &job, &event)) > 0) {
        if (rc == JOBQ_STEP_HOOK && jobq_job_sleep(job, "nap", 1000, &step) == JOBQ_EINVAL)
            record(jobq_error_message(jobq_error_last()), job);
        if (rc != JOBQ_STEP_EVENT)
            jobq_job_settle(job, rc == JOBQ_STEP_JOB ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_DONE, -1);
    }
    return jobq_worker_finish(worker);
}

static int set_up(void **state)
{
    const int rc = pool_set_up(state);

    ((pool *)*state)->loop = run_handlers;
    return rc;
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Rule S4. Each job has one try, so any counted failure or crash would make it dead. */
static void test_suspension_survives_every_end_of_the_handler(void **state)
{
    pool *p = *state;
    char ids[ENDINGS][JOBQ_ID_SIZE];

    for (int i = 0; i < ENDINGS; i++)
        strcpy(ids[i], pool_push(p, "wait", i, i >= TIMES_OUT ? "tries=1 timeout=2" : "tries=1"));
    assert_int_equal(pool_run(p, "processes=3 stop_when_empty=1 timeout_grace=0.2"), 0);
    for (int i = 0; i < ENDINGS; i++) {
        pool_assert_job(p, ids[i], "delayed failures=0 crashes=0");
        assert_ok(jobq_queue_signal(p->queue, ids[i], "go", one, NULL));
    }
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "before"), ENDINGS);
    assert_int_equal(pool_ledger_count(p, "after"), ENDINGS);
}

static void test_inline_suspension_survives_an_exit(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "wait", EXITS, "tries=1");

    pool_run(p, "processes=0 stop_when_empty=1");
    pool_assert_job(p, id, "delayed failures=0 crashes=0");
    assert_true(pool_output_contains(p, "Suspended: wait"));
    assert_true(pool_output_contains(p, "waiting for signal"));
}

/* Rule S7. The jobs are prefetched, running or suspended when their signals arrive. */
static void test_signals_race_with_suspensions(void **state)
{
    enum { JOBS = 40 };
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    pool_start(p, "processes=2");
    for (int i = 0; i < JOBS; i++) {
        strcpy(id, pool_push(p, "wait", RETURNS, "tries=1"));
        if (i % 2)
            wait_until(pool_ledger_count(p, "before") > i);
        assert_ok(jobq_queue_signal(p->queue, id, "go", one, NULL));
    }
    wait_until(pool_ledger_count(p, "after") == JOBS);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "before"), JOBS);
}

/* Rule S2. */
static void test_stored_step_does_not_run_again_after_a_crash(void **state)
{
    pool *p = *state;

    pool_push(p, "crash_once", 0, "backoff=0");
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "before"), 1);
    assert_int_equal(pool_ledger_count(p, "after"), 1);
}

/* Rule S3. The run after the step's last failure must not call the function either. */
static void test_step_gets_its_tries_again_when_the_job_is_retried(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "throw", 0, "tries=2 backoff=0");

    for (int i = 1; i <= 2; i++) {
        assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
        assert_int_equal(pool_ledger_count(p, "charge"), 2 * i);
        assert_int_equal(jobq_test_retry_dead(p->queue, id), 1);
    }
    assert_true(pool_output_contains(p, ": declined"));
}

/* Rule S15. */
static void assert_progress_renews_limits(pool *p, const char *options)
{
    pool_push(p, "unsteady", FAILS, "tries=2 backoff=0");
    pool_push(p, "long", 0, "tries=1 timeout=3");
    assert_int_equal(pool_run(p, options), 0);
    assert_int_equal(pool_ledger_count(p, "after"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

static void test_progress_renews_limits_in_a_pool(void **state)
{
    pool_push(*state, "unsteady", CRASHES, "tries=2 backoff=0");
    assert_progress_renews_limits(*state, "processes=2 stop_when_empty=1");
}

static void test_progress_renews_limits_in_an_inline_worker(void **state)
{
    assert_progress_renews_limits(*state, "processes=0 stop_when_empty=1");
}

static void stop_during_a_loop(pool *p, const char *options)
{
    const char *id = pool_push(p, "loop", 0, "tries=1");

    pool_start(p, options);
    wait_until(pool_ledger_count(p, "looping") == 1);
    pool_stop(p);
    pool_assert_job(p, id, "ready failures=0 crashes=0");
    assert_int_equal(pool_ledger_count(p, "after"), 0);
    assert_int_equal(pool_run(p, "processes=1 once=1"), 0);
    assert_int_equal(pool_ledger_count(p, "resumed"), 1);
    assert_int_equal(pool_ledger_count(p, "after"), 1);
}

/* Rule S5. Reported by users of DBOS: a rolling restart strands work (dbos-transact-py#804). */
static void test_stopping_pool_suspends_at_a_checkpoint(void **state)
{
    stop_during_a_loop(*state, "processes=1");
}

static void test_stopping_inline_worker_suspends_at_a_checkpoint(void **state)
{
    stop_during_a_loop(*state, "processes=0");
}

static void test_cancelled_job_ends_at_a_checkpoint(void **state)
{
    pool *p = *state;
    const char *id = pool_push(p, "loop", 0, "");

    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "looping") == 1);
    assert_in_range(jobq_test_cancel(p->queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    wait_until(pool_stat(p, JOBQ_STAT_CANCELLED) == 1);
    pool_stop(p);
    assert_true(pool_output_contains(p, "Cancelled: loop"));
    assert_int_equal(pool_ledger_count(p, "after"), 0);
}

/* Rule S10. */
static void test_failure_hook_cannot_run_steps(void **state)
{
    pool *p = *state;

    p->loop = run_hooks;
    pool_push(p, "noop", 0, "tries=1");
    assert_int_equal(pool_run(p, "processes=1 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "a failure hook cannot run steps"), 1);
}

static void test_child_keeps_its_connection_only_while_busy(void **state)
{
    pool *p = *state;

    pool_push_many(p, "connection", 0, "", 20);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "step") == 20);
    wait_until(pool_ledger_count(p, "closed") > 0);
    pool_stop(p);
    assert_true(pool_ledger_count(p, "connected") > pool_ledger_count(p, "unconnected"));
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_suspension_survives_every_end_of_the_handler),
        STORE_TEST(test_inline_suspension_survives_an_exit),
        STORE_TEST(test_signals_race_with_suspensions),
        STORE_TEST(test_stored_step_does_not_run_again_after_a_crash),
        STORE_TEST(test_step_gets_its_tries_again_when_the_job_is_retried),
        STORE_TEST(test_progress_renews_limits_in_a_pool),
        STORE_TEST(test_progress_renews_limits_in_an_inline_worker),
        STORE_TEST(test_stopping_pool_suspends_at_a_checkpoint),
        STORE_TEST(test_stopping_inline_worker_suspends_at_a_checkpoint),
        STORE_TEST(test_cancelled_job_ends_at_a_checkpoint),
        STORE_TEST(test_failure_hook_cannot_run_steps),
        STORE_TEST(test_child_keeps_its_connection_only_while_busy),
    };

    return stores_run_on_all("integration/steps", tests, JOBQ_ARRAY_LENGTH(tests), set_up,
                             pool_tear_down);
}
