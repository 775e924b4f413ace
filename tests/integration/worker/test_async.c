/* SPDX-License-Identifier: MIT
 *
 * Several jobs running concurrently in one child process (async_concurrency), on every store. The
 * child calls jobq_worker_poll() the way an event loop would (rules C5, D1, G1, H1, I1).
 *
 * The ledger is a text file in which the child records what it does. A crash is marked as "shared"
 * if the process was also running other jobs.
 */
#include <jobqueue/sys/worker.h>

#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/pool.h"

#include <poll.h>

/* ---- the child ------------------------------------------------------------------------------- */

enum { MAX_RUNNING = 300 };

/* A running job. "sleep" obeys interrupts, "ignore_interrupt" ignores them, and
 * "cleanup_error" and "fail" fail. */
typedef struct {
    jobq_job *job; /* NULL if this entry is unused */
    int duration;
    int64_t end_ms;
    bool interruptible;
    jobq_outcome outcome;
} running_job;

static running_job jobs[MAX_RUNNING];
static int running_count;

static bool is_named(const jobq_job *job, const char *name)
{
    return strcmp(jobq_job_name(job, NULL), name) == 0;
}

/* Injects the faults that affect every job in the child. */
static void inject_fault(jobq_job *job)
{
    int64_t end_ms = 0;

    if (is_named(job, "crash"))
        raise(pool_argument(job));
    if (is_named(job, "exit"))
        _exit(pool_argument(job));
    while (is_named(job, "unresponsive") && pool_keep_sleeping(job, pool_argument(job), &end_ms))
        usleep(5000); /* blocks the whole loop */
}

static void start_job(jobq_job *job)
{
    char count[16];
    int i = 0;

    while (jobs[i].job)
        i++;
    jobs[i] = (running_job){.job = job,
                            .duration = pool_argument(job),
                            .interruptible = is_named(job, "sleep"),
                            .outcome = is_named(job, "cleanup_error") ? JOBQ_OUTCOME_CLEANUP_FAILED
                                       : is_named(job, "fail")        ? JOBQ_OUTCOME_FAILED
                                                                      : JOBQ_OUTCOME_DONE};
    if (!is_named(job, "sleep") && !is_named(job, "ignore_interrupt"))
        jobs[i].duration = 0;
    snprintf(count, sizeof(count), "%d", ++running_count);
    pool_ledger_record("begin", jobq_job_name(job, NULL), jobq_job_id(job));
    pool_ledger_record("running", count, jobq_job_id(job));
    inject_fault(job);
}

static void finish_job(running_job *entry, jobq_outcome outcome)
{
    jobq_job *job = entry->job;

    if (outcome == JOBQ_OUTCOME_DONE)
        pool_ledger_record("end", jobq_job_name(job, NULL), jobq_job_id(job));
    if (outcome == JOBQ_OUTCOME_TIMED_OUT)
        pool_ledger_record("timed-out", jobq_job_name(job, NULL), jobq_job_id(job));
    if (outcome == JOBQ_OUTCOME_STOPPED)
        pool_ledger_record("stopped", jobq_job_name(job, NULL), jobq_job_id(job));
    entry->job = NULL;
    running_count--;
    jobq_job_settle(job, outcome, /* delay_ms */ -1);
}

static void poll_job(running_job *entry)
{
    const int kind = entry->interruptible ? jobq_job_interrupted(entry->job) : JOBQ_INTERRUPT_NONE;

    if (kind == JOBQ_INTERRUPT_TIMEOUT)
        finish_job(entry, JOBQ_OUTCOME_TIMED_OUT);
    else if (kind == JOBQ_INTERRUPT_STOP)
        finish_job(entry, JOBQ_OUTCOME_STOPPED);
    else if (!pool_keep_sleeping(entry->job, entry->duration, &entry->end_ms))
        finish_job(entry, entry->outcome);
}

static void poll_jobs(void)
{
    for (int i = 0; i < MAX_RUNNING; i++)
        if (jobs[i].job)
            poll_job(&jobs[i]);
}

/* An idle child relies on the worker's descriptor to wake it. */
static void wait_for_wakeup(jobq_worker *worker)
{
    struct pollfd fd = {.fd = jobq_worker_fd(worker), .events = POLLIN};

    if (fd.fd < 0)
        pool_ledger_record("no", "descriptor", "-");
    poll(&fd, 1, running_count ? 5 : -1);
}

static int run_event_loop(jobq_worker *worker)
{
    int code = 0, rc = jobq_worker_start(worker, NULL, 0, NULL, &code);
    jobq_event *event;
    jobq_job *job;

    if (rc < 0 || rc == JOBQ_ROLE_MASTER)
        return rc < 0 ? rc : code;
    while ((rc = jobq_worker_poll(worker, &job, &event)) > 0 || (rc == 0 && running_count > 0)) {
        if (rc == JOBQ_STEP_JOB)
            start_job(job);
        else
            wait_for_wakeup(worker);
        poll_jobs();
    }
    if (rc < 0)
        pool_ledger_record("error", jobq_error_message(jobq_error_last()), "-");
    return jobq_worker_finish(worker);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static int set_up(void **state)
{
    static pool p;

    pool_open(&p);
    p.loop = run_event_loop;
    p.handler_options = "async_handler=true";
    *state = &p;
    return 0;
}

/* A child runs 50 jobs at once, unless `options` sets another number. */
static void start_worker(pool *p, const char *options)
{
    char all[256];

    snprintf(all, sizeof(all), "async_support=full async_concurrency=50 %s", options);
    pool_start(p, all);
}

/* Returns the outcome of attempt i, such as "timed_out" or "crashed shared". */
static const char *attempt_outcome(pool *p, const char *id, size_t i)
{
    static char text[64];
    jobq_attempt attempt = {.outcome = "none"};
    jobq_info *info = NULL;

    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    jobq_info_attempt(info, i, &attempt);
    snprintf(text, sizeof(text), "%s%s", attempt.outcome, attempt.shared ? " shared" : "");
    jobq_info_free(info);
    return text;
}

/* No job ends until `count` are running. */
static void run_together(pool *p, const char *options, int count)
{
    start_worker(p, options);
    wait_until(pool_ledger_count(p, "begin sleep") >= count);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
}

/* Rule G1. */
static void test_fifty_jobs_run_concurrently(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 100);
    run_together(p, "processes=1 stop_when_empty=1", 50);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 100);
    assert_true(pool_ledger_count(p, "running 50 ") >= 1);
    assert_int_equal(pool_ledger_count(p, "running 51 "), 0);
    assert_int_equal(pool_ledger_count(p, "no descriptor"), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY) + pool_stat(p, JOBQ_STAT_RESERVED), 0);
}

/* Jobs on their last try also run concurrently, although each must wait until the store has
 * recorded its start. That record prevents an extra try if the worker dies. Rule G1. */
static void test_final_attempts_run_concurrently(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, "tries=1", 60);
    run_together(p, "processes=1 stop_when_empty=1", 50);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 60);
    assert_true(pool_ledger_count(p, "running 50 ") >= 1);
}

/* The descriptor wakes the child both when it is idle and while it has running jobs. Rule G1. */
static void test_descriptor_wakes_child(void **state)
{
    pool *p = *state;

    pool_push(p, "sleep", UNTIL_GATE, NULL);
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    for (int i = 1; i <= 3; i++) {
        pool_push(p, "noop", 0, NULL);
        wait_until(pool_ledger_count(p, "end noop") == i);
    }
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end sleep") == 1);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 4);
    pool_stop(p);
}

/* A synchronous handler runs alone in its child, and no job starves. Rule G1. */
static void test_sync_handler_runs_alone(void **state)
{
    pool *p = *state;

    p->handler_with_defaults = "noop";
    for (int i = 0; i < 40; i++)
        pool_push(p, i % 4 == 3 ? "noop" : "sleep", 50, NULL);
    start_worker(p, "processes=1 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 10);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 30);
    assert_true(pool_ledger_count(p, "running 2 ") >= 1);
}

/* A child does not exceed the worker's async_concurrency. Rule G1. */
static void test_child_obeys_async_concurrency(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 20);
    run_together(p, "processes=2 async_concurrency=3 stop_when_empty=1", 6);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 20);
    assert_true(pool_ledger_count(p, "running 3 ") >= 1);
    assert_int_equal(pool_ledger_count(p, "running 4 "), 0);
    assert_int_equal(pool_ledger_pid_count(p, "begin sleep"), 2);
}

/* Rule C5: when a child dies while running several jobs, each job records a crash. Its history
 * entry is marked "shared", because any of the jobs may have caused the crash. */
static void test_crash_is_shared(void **state)
{
    pool *p = *state;
    char ids[2][64];

    for (int i = 0; i < 2; i++)
        strcpy(ids[i], pool_push(p, "sleep", UNTIL_GATE, "backoff=300"));
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 2);
    pool_push(p, "crash", SIGKILL, "tries=1");
    for (int i = 0; i < 2; i++) {
        wait_until(strcmp(attempt_outcome(p, ids[i], 0), "crashed shared") == 0);
        pool_assert_job(p, ids[i], "delayed failures=0 crashes=1 ");
    }
    pool_stop(p);
}

/* A handler's exit normally counts as a failure (rule D4). If the child is running several jobs,
 * each of them records a crash instead, because the _exit() call cannot be attributed to one. Rule
 * C5. */
static void test_exit_is_shared(void **state)
{
    pool *p = *state;
    char sleeping[64], exiting[64];

    strcpy(sleeping, pool_push(p, "sleep", UNTIL_GATE, "backoff=300"));
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    strcpy(exiting, pool_push(p, "exit", 3, "backoff=300"));
    wait_until(strcmp(attempt_outcome(p, exiting, 0), "crashed shared") == 0);
    assert_string_equal(attempt_outcome(p, sleeping, 0), "crashed shared");
    pool_stop(p);
}

/* A job that runs alone caused the crash, so its history entry is not marked "shared". Rule C5. */
static void test_lone_crash_is_not_shared(void **state)
{
    pool *p = *state;
    char id[64];

    strcpy(id, pool_push(p, "crash", SIGSEGV, "backoff=300"));
    start_worker(p, "processes=1");
    wait_until(strcmp(attempt_outcome(p, id, 0), "crashed") == 0);
    pool_stop(p);
}

/* Rule I1: one job times out and stops, while the others continue. */
static void test_timeout_affects_one_job(void **state)
{
    pool *p = *state;
    char id[64];

    pool_push(p, "sleep", UNTIL_GATE, NULL);
    strcpy(id, pool_push(p, "sleep", UNTIL_GATE, "timeout=0.5 backoff=300"));
    pool_push(p, "sleep", UNTIL_GATE, NULL);
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "timed-out sleep") == 1);
    pool_open_gate(p); /* the outcome is stored when the child has exited */
    wait_until(strcmp(attempt_outcome(p, id, 0), "timed_out") == 0);
    pool_assert_job(p, id, "delayed failures=1 crashes=0 ");
    wait_until(pool_ledger_count(p, "end sleep") == 2);
    assert_int_equal(pool_ledger_pid_count(p, "begin sleep"), 1);
    pool_stop(p);
}

/* When an unresponsive job gets its child killed, the other jobs are requeued without penalty. Rule
 * I1. */
static void test_kill_spares_others(void **state)
{
    pool *p = *state;
    char unresponsive[64], other[64];

    strcpy(other, pool_push(p, "sleep", UNTIL_GATE, "backoff=300"));
    strcpy(unresponsive, pool_push(p, "ignore_interrupt", UNTIL_GATE, "timeout=0.5 backoff=300"));
    start_worker(p, "processes=1");
    wait_until(strcmp(attempt_outcome(p, unresponsive, 0), "timed_out") == 0);
    wait_until(pool_ledger_count(p, "begin sleep") == 2);
    pool_assert_job(p, unresponsive, "delayed failures=1 crashes=0 ");
    pool_assert_job(p, other, "reserved failures=0 crashes=0 ");
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end sleep") == 1);
    pool_stop(p);
}

/* Rule H1: running jobs finish, and no more start. */
static void test_shutdown_finishes_running_jobs(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", PAST_STOP, NULL, 30);
    start_worker(p, "processes=1 async_concurrency=10");
    wait_until(pool_ledger_count(p, "begin sleep") == 10);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 10);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 10);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 20);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
}

/* Rule H1: all running jobs are requeued when the drain timeout expires. */
static void test_drain_timeout_requeues_running_jobs(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 10);
    start_worker(p, "processes=1 drain=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 10);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 10);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 0);
}

/* Rule D1: after a failed cleanup, the child finishes its other jobs and accepts no more. The
 * failed job is retried only after that child has exited. */
static void test_failed_cleanup_retires_child(void **state)
{
    pool *p = *state;

    pool_push(p, "sleep", UNTIL_GATE, NULL);
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    pool_push(p, "cleanup_error", 0, "tries=2 backoff=0");
    wait_until(pool_ledger_count(p, "begin cleanup_error") >= 1);
    usleep(500000); /* time for a premature retry */
    assert_int_equal(pool_ledger_count(p, "begin cleanup_error"), 1);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "begin cleanup_error") == 2);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(pool_ledger_pid_count(p, "begin"), 2);
    pool_stop(p);
}

/* A child with a blocked event loop gets no more jobs, and its unstarted jobs are reassigned. */
static void test_blocked_loop_gets_no_more_jobs(void **state)
{
    pool *p = *state;

    pool_push(p, "unresponsive", UNTIL_GATE, NULL);
    start_worker(p, "processes=2");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 1);
    pool_push_many(p, "sleep", 10, NULL, 60);
    wait_until(pool_ledger_count(p, "end sleep") == 60);
    assert_int_equal(pool_ledger_count(p, "end unresponsive"), 0);
    pool_open_gate(p);
    pool_stop(p);
}

/* The heartbeat covers all concurrent jobs that run longer than the lease. */
static void test_heartbeat_covers_concurrent_jobs(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 4000, NULL, 5);
    start_worker(p, "processes=1 lease=2");
    wait_until(pool_ledger_count(p, "end sleep") == 5);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 5);
    pool_stop(p);
}

/* Rule C5: a replacement dispatcher adopts all running jobs. */
static void test_new_dispatcher_adopts_running_jobs(void **state)
{
    pool *p = *state;
    pid_t dispatcher;

    pool_push_many(p, "sleep", UNTIL_GATE, NULL, 20);
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 20);
    dispatcher = pool_dispatcher(p);
    kill(dispatcher, SIGKILL);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end sleep") == 20);
    pool_push_many(p, "sleep", 100, NULL, 20);
    wait_until(pool_ledger_count(p, "end sleep") == 40);
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) == 0);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 40);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 0);
    pool_stop(p);
}

/* Rule L3: a hard cancellation does not affect the other jobs in the child. */
static void test_forced_cancel_affects_one_job(void **state)
{
    pool *p = *state;
    char id[64];

    pool_push(p, "sleep", UNTIL_GATE, NULL);
    strcpy(id, pool_push(p, "sleep", UNTIL_GATE, NULL));
    pool_push(p, "sleep", UNTIL_GATE, NULL);
    start_worker(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 3);
    assert_int_equal(assert_ok(jobq_test_cancel(p->queue, id, /* hard */ true)),
                     JOBQ_JOB_REQUESTED);
    wait_until(pool_ledger_count(p, "stopped sleep") == 1);
    pool_open_gate(p); /* the outcome is stored when the child has exited */
    wait_until(strncmp(pool_job_summary(p, id), "dead", 4) == 0);
    wait_until(pool_ledger_count(p, "end sleep") == 2);
    assert_int_equal(pool_ledger_pid_count(p, "begin sleep"), 1);
    pool_stop(p);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_fifty_jobs_run_concurrently),
        STORE_TEST(test_final_attempts_run_concurrently),
        STORE_TEST(test_descriptor_wakes_child),
        STORE_TEST(test_sync_handler_runs_alone),
        STORE_TEST(test_child_obeys_async_concurrency),
        STORE_TEST(test_crash_is_shared),
        STORE_TEST(test_exit_is_shared),
        STORE_TEST(test_lone_crash_is_not_shared),
        STORE_TEST(test_timeout_affects_one_job),
        STORE_TEST(test_kill_spares_others),
        STORE_TEST(test_shutdown_finishes_running_jobs),
        STORE_TEST(test_drain_timeout_requeues_running_jobs),
        STORE_TEST(test_failed_cleanup_retires_child),
        STORE_TEST(test_blocked_loop_gets_no_more_jobs),
        STORE_TEST(test_heartbeat_covers_concurrent_jobs),
        STORE_TEST(test_new_dispatcher_adopts_running_jobs),
        STORE_TEST(test_forced_cancel_affects_one_job),
    };

    return stores_run_on_all("integration/async", tests, sizeof(tests) / sizeof(tests[0]), set_up,
                             pool_tear_down);
}
