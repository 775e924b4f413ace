/* SPDX-License-Identifier: MIT
 *
 * A restarting pool keeps only the children that run jobs (rule H1), and says so (rule N4).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include <jobqueue/control.h>

/* Returns 0 unless the worker is listed with this state. */
static int64_t listed_processes(pool *p, jobq_worker_state state)
{
    jobq_workers *workers;
    const jobq_worker_info *worker;
    int64_t processes;

    assert_ok(jobq_queue_workers(p->queue, &workers));
    worker = jobq_workers_get(workers, 0);
    processes = worker && worker->state == state ? worker->processes : 0;
    jobq_workers_free(workers);
    return processes;
}

static void wait_for_children(pool *p, size_t count, jobq_worker_state state)
{
    pid_t children[8];

    wait_until(pool_children(p, children, 8) == count &&
               listed_processes(p, state) == (int64_t)count);
}

static void request_restart(pool *p)
{
    assert_ok(jobq_queue_restart_selected(p->queue, NULL, 0, NULL, 0));
}

/* Leaves a stopping pool whose only child runs the job. The long lease rules out a regular
 * heartbeat. */
static void stop_beside_one_job(pool *p)
{
    pool_push(p, "sleep", UNTIL_GATE, "backoff=300");
    pool_start(p, "processes=3 lease=3600 drain=0 timeout_grace=0.1");
    wait_until(pool_ledger_count(p, "begin") == 1);
    wait_for_children(p, 3, JOBQ_WORKER_RUNNING);
    request_restart(p);
    wait_for_children(p, 1, JOBQ_WORKER_STOPPING);
}

/* The same with a second job, which ends only at a hard stop. */
static void stop_beside_two_jobs(pool *p, const char *name)
{
    pool_push(p, name, UNTIL_GATE, "backoff=300");
    pool_push(p, "unresponsive", NEVER_MS, NULL);
    pool_start(p, "processes=3 lease=3600 drain=0.1 timeout_grace=0.1");
    wait_until(pool_ledger_count(p, "begin") == 2);
    request_restart(p);
    wait_for_children(p, 2, JOBQ_WORKER_STOPPING);
}

static void test_idle_children_exit(void **state)
{
    pool *p = *state;

    stop_beside_one_job(p);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_false(pool_output_contains(p, "error"));
}

static void test_child_exits_when_its_job_ends(void **state)
{
    pool *p = *state;

    stop_beside_two_jobs(p, "sleep");
    pool_open_gate(p);
    wait_for_children(p, 1, JOBQ_WORKER_STOPPING);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Rule M1. */
static void test_child_comes_back_for_the_events_of_a_crash(void **state)
{
    pool *p = *state;

    p->mode = POOL_RECORD_EVENTS;
    stop_beside_one_job(p);
    assert_true(pool_kill(pool_ledger_pid(p, "begin")));
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "event job.crashed"), 1);
    assert_int_equal(pool_ledger_count(p, "event job.retrying"), 1);
}

static void test_child_of_a_failed_job_stays_for_its_event(void **state)
{
    pool *p = *state;

    p->mode = POOL_RECORD_EVENTS;
    stop_beside_two_jobs(p, "slow_fail");
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "event job.retrying") == 1);
    assert_int_equal(pool_ledger_pid(p, "event job.retrying"),
                     pool_ledger_pid(p, "begin slow_fail"));
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), JOBQ_EXIT_INTERRUPTED);
}

/* The exit would otherwise wait for a new child to start. */
static void test_idle_children_stay_after_a_stop_request(void **state)
{
    pool *p = *state;

    p->mode = POOL_RECORD_EVENTS;
    pool_push(p, "sleep", UNTIL_GATE, "backoff=300");
    pool_start(p, "processes=3 lease=3600 drain=0");
    wait_until(pool_ledger_count(p, "begin") == 1);
    wait_for_children(p, 3, JOBQ_WORKER_RUNNING);
    pool_signal(p, SIGTERM);
    wait_for_children(p, 3, JOBQ_WORKER_STOPPING);
    assert_true(pool_kill(pool_ledger_pid(p, "begin")));
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "event job.crashed"), 1);
}

/* Rules H2 and N4. */
static void test_pause_by_signal_is_listed(void **state)
{
    pool *p = *state;

    pool_start(p, "processes=2 lease=3600");
    wait_for_children(p, 2, JOBQ_WORKER_RUNNING);
    pool_signal(p, SIGUSR2);
    wait_for_children(p, 2, JOBQ_WORKER_PAUSED);
    pool_signal(p, SIGCONT);
    wait_for_children(p, 2, JOBQ_WORKER_RUNNING);
    pool_stop(p);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_idle_children_exit),
        STORE_TEST(test_child_exits_when_its_job_ends),
        STORE_TEST(test_child_comes_back_for_the_events_of_a_crash),
        STORE_TEST(test_child_of_a_failed_job_stays_for_its_event),
        STORE_TEST(test_idle_children_stay_after_a_stop_request),
        STORE_TEST(test_pause_by_signal_is_listed),
    };

    return stores_run_on_all("integration/drain", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
