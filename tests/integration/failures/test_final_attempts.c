/* SPDX-License-Identifier: MIT
 *
 * A job's final attempt (its last allowed try) never starts twice, whichever processes are killed,
 * because the start is recorded in the store first. If the whole worker dies between that record
 * and the start, the job is buried (marked as dead) without having run. This may happen to at most
 * one job per child (rule C5).
 */
#include "harness/stores.h"
#include "integration/clients.h"

/* ---- helpers --------------------------------------------------------------------------------- */

enum { MAX_DEAD = 5000 };

typedef struct {
    int count, crashed, started; /* dead jobs: total, crashed and started */
} dead_summary;

static void add_dead_job(const pool *p, const jobq_info *info, const char *name, dead_summary *dead)
{
    char line[200];

    snprintf(line, sizeof(line), "begin %s %s ", name, jobq_info_text(info, JOBQ_INFO_ID, NULL));
    dead->count++;
    dead->crashed += strcmp(jobq_info_text(info, JOBQ_INFO_REASON, NULL), "crashed") == 0;
    dead->started += p && pool_ledger_count(p, line) > 0;
}

/* Summarizes the dead jobs with this name. If p is NULL, `started` is not counted. */
static dead_summary summarize_dead(jobq_queue *queue, const pool *p, const char *name)
{
    const char *next = NULL;
    dead_summary dead = {0};
    char cursor[300];
    jobq_list *list;

    do {
        assert_ok(jobq_queue_jobs(queue, "default", 7, JOBQ_DEAD, 1000, next, &list));
        for (size_t i = 0; i < jobq_list_count(list); i++)
            if (strcmp(jobq_info_text(jobq_list_get(list, i), JOBQ_INFO_NAME, NULL), name) == 0)
                add_dead_job(p, jobq_list_get(list, i), name, &dead);
        next = jobq_list_next(list);
        if (next)
            next = strncpy(cursor, next, sizeof(cursor) - 1);
        jobq_list_free(list);
    } while (next && dead.count < MAX_DEAD);
    return dead;
}

/* Returns the number of running jobs in the only worker's heartbeat. */
static int64_t count_running_in_heartbeat(pool *p)
{
    jobq_workers *list;
    int64_t n = -1;

    assert_ok(jobq_queue_workers(p->queue, &list));
    if (jobq_workers_count(list) == 1)
        n = jobq_workers_get(list, 0)->running;
    jobq_workers_free(list);
    return n;
}

/* Simulates a host failure: no process gets a chance to record the outcomes of its jobs. */
static void kill_all(pool *p)
{
    const pid_t dispatcher = pool_dispatcher(p);
    pid_t pids[10] = {p->pid, dispatcher};
    const size_t n = 2 + pool_children(p, pids + 2, 8);

    for (size_t i = 0; i < n; i++)
        if (pids[i] > 0)
            kill(pids[i], SIGSTOP);
    for (size_t i = n; i-- > 0;)
        if (pids[i] > 0)
            kill(pids[i], SIGKILL);
    assert_int_equal(pool_wait(p), 1000 + SIGKILL); /* 1000 + N: killed by signal N */
    wait_until(pool_all_exited(p));
}

/* ---- each job runs once ---------------------------------------------------------------------- */

enum { MANY_JOBS = 500 };

static void check_each_runs_once(pool *p, const char *options, const char *name, int jobs)
{
    assert_int_equal(pool_run(p, options), 0);
    assert_int_equal(summarize_dead(p->queue, NULL, name).count, jobs);
    assert_int_equal(pool_ledger_count(p, "begin"), jobs);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Rule C5. */
static void test_final_attempt_runs_once(void **state)
{
    pool *p = *state;

    pool_push_many(p, "fail", 0, "tries=1", MANY_JOBS);
    check_each_runs_once(p, "processes=1 stop_when_empty=1", "fail", MANY_JOBS);
}

/* Rule C5. */
static void test_runs_once_with_four_children(void **state)
{
    pool *p = *state;

    pool_push_many(p, "fail", 0, "tries=1", MANY_JOBS);
    check_each_runs_once(p, "processes=4 stop_when_empty=1", "fail", MANY_JOBS);
}

/* Each job also runs once if the worker prefetches a large backlog: 100 jobs of 5 ms each. Rule
 * C5. */
static void test_slow_jobs_run_once(void **state)
{
    pool *p = *state;

    pool_push_many(p, "slow_fail", 5, "tries=1", 200);
    check_each_runs_once(p, "processes=1 prefetch=100 stop_when_empty=1", "slow_fail", 200);
}

/* The last attempt allowed by max_crashes is also a final attempt. Rule C5. */
static void test_max_crashes_makes_attempt_final(void **state)
{
    pool *p = *state;

    pool_push_many(p, "call_fail", 0, "tries=0", MANY_JOBS);
    check_each_runs_once(p, "processes=2 max_crashes=1 stop_when_empty=1", "call_fail", MANY_JOBS);
}

/* Final attempts do not block other jobs. Rule C5. */
static void test_final_attempts_do_not_block_others(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 5; i++) {
        pool_push_many(p, "fail", 0, "tries=1", 100);
        pool_push_many(p, "noop", 0, NULL, 100);
    }
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 500);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 500);
    assert_int_equal(pool_ledger_count(p, "begin fail"), 500);
}

/* ---- crash attribution ----------------------------------------------------------------------- */

/* When a child dies, only its running job counts as crashed, not the prefetched jobs. Rule C5. */
static void test_child_crash_counts_only_for_running_job(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 4; i++) {
        pool_push_many(p, "noop", 0, "tries=1", 100);
        pool_push(p, "crash", SIGSEGV, "tries=1");
    }
    pool_push_many(p, "noop", 0, "tries=1", 100);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 500);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 500);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 4);
    assert_int_equal(summarize_dead(p->queue, NULL, "crash").crashed, 4);
}

/* When the whole worker dies, only the running jobs count as crashed. Rule C5. */
static void test_host_failure_counts_only_for_running_jobs(void **state)
{
    pool *p = *state;
    dead_summary dead;

    pool_push_many(p, "noop", 0, "tries=1", 300);
    pool_push_many(p, "unresponsive", UNTIL_GATE, "tries=1", 2);
    pool_push_many(p, "noop", 0, "tries=1", 300);
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 2);
    wait_until(count_running_in_heartbeat(p) == 2);
    kill_all(p);
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_ledger_count(p, "end noop") == 600);
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 2);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 600);
    assert_int_equal(pool_ledger_count(p, "begin unresponsive"), 2);
    dead = summarize_dead(p->queue, p, "unresponsive");
    assert_int_equal(dead.crashed, 2);
    assert_int_equal(dead.started, 2);
    pool_stop(p);
}

/* Rule C5. */
static void test_host_failure_buries_at_most_one_job_per_child(void **state)
{
    pool *p = *state;
    dead_summary dead;

    pool_push_many(p, "sleep", 40, "tries=1", 60);
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_ledger_count(p, "end sleep") >= 10);
    kill_all(p);
    pool_start(p, "processes=4 lease=1");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    dead = summarize_dead(p->queue, p, "sleep");
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 60 - (dead.count - dead.started));
    assert_in_range(dead.count, 0, 2); /* jobs that were running, or recorded as about to start */
    assert_int_equal(dead.crashed, dead.count);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* A final attempt never starts twice, regardless of when processes are killed. Rule C5. */
static void test_final_attempt_never_starts_twice(void **state)
{
    enum { JOBS = 1500, KILLS = 4 };
    pool *p = *state;
    dead_summary dead;

    pool_push_many(p, "noop", 0, "tries=1", JOBS);
    for (int i = 0; i < KILLS; i++) {
        const int target = pool_ledger_count(p, "begin noop") + 200;

        pool_start(p, "processes=2 lease=1");
        wait_until(pool_ledger_count(p, "begin noop") >= target ||
                   pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
        if (i % 2)
            pool_kill(pool_dispatcher(p));
        kill_all(p);
    }
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    dead = summarize_dead(p->queue, NULL, "noop");
    print_message("%d dead of %d, of which %d never started\n", dead.count, JOBS,
                  JOBS - pool_ledger_count(p, "begin noop"));
    assert_int_equal(count_ledger_job_ids(p, "begin"), pool_ledger_count(p, "begin noop"));
    assert_in_range(dead.count, 0, 2 * KILLS);
    assert_true(pool_ledger_count(p, "begin noop") + dead.count >= JOBS);
    assert_int_equal(dead.crashed, dead.count);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_final_attempt_runs_once),
        STORE_TEST(test_runs_once_with_four_children),
        STORE_TEST(test_slow_jobs_run_once),
        STORE_TEST(test_max_crashes_makes_attempt_final),
        STORE_TEST(test_final_attempts_do_not_block_others),
        STORE_TEST(test_child_crash_counts_only_for_running_job),
        STORE_TEST(test_host_failure_counts_only_for_running_jobs),
        STORE_TEST(test_host_failure_buries_at_most_one_job_per_child),
        STORE_TEST(test_final_attempt_never_starts_twice),
    };

    return stores_run_on_all("integration/final_attempts", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
