/* SPDX-License-Identifier: MIT
 *
 * SIGKILL for each kind of worker process, and handlers that crash. Only the running job counts as
 * crashed, and no other job is lost or repeated (rules C5, D4, D5, D7, H3).
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include "util/clock.h"
#include "util/os/platform.h"

/* Rule C5: the running job counts as crashed. Prefetched jobs run elsewhere without penalty. */
static void test_child_crash_counts_only_for_running_job(void **state)
{
    pool *p = *state;
    char victim[JOBQ_ID_SIZE];

    strcpy(victim, pool_push(p, "unresponsive", UNTIL_GATE, "backoff=100"));
    pool_push_many(p, "sleep", 50, NULL, 20);
    pool_start(p, "processes=2 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "end sleep") >= 2);
    wait_until(pool_kill(pool_ledger_pid(p, "begin unresponsive")));
    assert_int_equal(pool_wait(p), 0);
    pool_assert_job(p, victim, "delayed failures=0 crashes=1 ");
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 20);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 20);
    assert_true(pool_output_contains(p, "Crashed: "));
    assert_true(pool_output_contains(p, "by signal 9"));
}

/* Rule G3: a worker that exits when its queues are empty still runs the jobs that were requeued
 * because no child was available. */
static void test_stop_when_empty_runs_requeued(void **state)
{
    pool *p = *state;

    p->mode = POOL_SLOW_START;
    pool_push(p, "unresponsive", UNTIL_GATE, "timeout=0.5 backoff=100");
    pool_push_many(p, "noop", 0, NULL, 12);
    assert_int_equal(pool_run(p, "processes=1 prefetch=20 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 12);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 0);
}

/* A killed idle child is replaced, and no job counts as crashed. */
static void test_killed_idle_child_is_replaced(void **state)
{
    pool *p = *state;
    pid_t children[8];

    pool_start(p, "processes=2");
    wait_until(pool_children(p, children, 8) == 2);
    for (int i = 0; i < 3; i++) {
        pool_push(p, "noop", 0, NULL);
        wait_until(pool_ledger_count(p, "end noop") == i + 1);
        wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0); /* the child is idle again */
        assert_int_equal(kill(children[0], SIGKILL), 0);
        wait_until(kill(children[0], 0) != 0);
        wait_until(pool_children(p, children, 8) == 2);
    }
    pool_push_many(p, "noop", 0, NULL, 10);
    wait_until(pool_ledger_count(p, "end noop") == 13);
    pool_stop(p);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 13);
}

/* A replacement dispatcher adopts the in-flight jobs without losing or repeating any. */
static void test_killed_dispatcher_is_replaced(void **state)
{
    pool *p = *state;

    pool_push(p, "wait_for_gate", 0, NULL); /* keeps the worker running until the last kill */
    pool_push_many(p, "sleep", 20, NULL, 100);
    pool_start(p, "processes=3 stop_when_empty=1");
    for (int i = 1; i <= 3; i++) {
        wait_until(pool_ledger_count(p, "end sleep") >= i * 10);
        wait_until(pool_kill(pool_dispatcher(p)));
    }
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 100);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 100);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_true(pool_output_contains(p, "the dispatcher died (killed by signal 9"));
}

/* A suspended dispatcher misses its deadline and is replaced. */
static void test_hung_dispatcher_is_replaced(void **state)
{
    pool *p = *state;
    const char *timeout_option = strstr(p->dsn, "read_timeout=10");
    pid_t first;

    /* Hang detection depends on read_timeout, so shorten it. */
    if (timeout_option)
        snprintf(p->worker_dsn, sizeof(p->worker_dsn), "%.*sread_timeout=1%s",
                 (int)(timeout_option - p->dsn), p->dsn,
                 timeout_option + strlen("read_timeout=10"));
    pool_push_many(p, "sleep", 5, NULL, 10);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "end sleep") == 10);
    first = pool_dispatcher(p);
    assert_int_equal(kill(first, SIGSTOP), 0);
    /* If the suspended dispatcher holds SQLite's lock, pushes fail until it is killed. */
    wait_until(pool_try_push_many(p, "sleep", 5, NULL, 10) == 10);
    wait_until(pool_ledger_count(p, "end sleep") == 20);
    assert_int_not_equal(pool_dispatcher(p), first);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin sleep"), 20);
    assert_true(pool_output_contains(p, "the dispatcher is not responding"));
}

/* Rule H3: all processes exit with the master, and the jobs are rescued when the lease expires. */
static void test_jobs_are_rescued_after_master_is_killed(void **state)
{
    pool *p = *state;
    pid_t children[8];
    size_t n;

    pool_push_many(p, "unresponsive", UNTIL_GATE, "backoff=0", 2);
    pool_push_many(p, "noop", 0, NULL, 10);
    pool_start(p, "processes=2 lease=1");
    wait_until(pool_ledger_count(p, "begin unresponsive") == 2);
    n = pool_children(p, children, 8);
    assert_int_equal(n, 2);
    pool_dispatcher(p);
    pool_signal(p, SIGKILL);
    assert_int_equal(pool_wait(p), 1000 + SIGKILL); /* 1000 + N: killed by signal N */
    wait_until(pool_all_exited(p));
    pool_start(p, "processes=4");
    wait_until(pool_ledger_count(p, "end noop") >= 10);
    wait_until(pool_ledger_count(p, "begin unresponsive") == 4);
    pool_signal(p, SIGKILL);
    pool_wait(p);
    wait_until(pool_all_exited(p));
}

/* Every job completes despite random kills, with at most one extra start per killed child. */
static void test_random_kills_lose_no_job(void **state)
{
    pool *p = *state;
    unsigned seed = jobq_test_seed();
    int kills = 0;

    pool_push_many(p, "sleep", 8, "backoff=0 tries=0", 300);
    pool_start(p, "processes=3 max_crashes=0 stop_when_empty=1");
    for (int i = 0; i < 12; i++) {
        const int ended = pool_ledger_count(p, "end sleep");
        pid_t children[8];
        size_t n;

        /* Under load, the jobs may finish before the last kill. */
        wait_until(pool_ledger_count(p, "end sleep") >= (ended + 15 < 300 ? ended + 15 : 300));
        n = pool_children(p, children, 8);
        if (n && rand_r(&seed) % 3)
            kills += kill(children[(size_t)rand_r(&seed) % n], SIGKILL) == 0;
        else
            pool_kill(pool_dispatcher(p));
    }
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_true(pool_ledger_count(p, "end sleep") >= 300);
    assert_true(pool_ledger_count(p, "begin sleep") <= 300 + kills);
}

/* Rules D4, D5: the cause of death is recorded, and the worker continues. The delivery count is not
 * checked: under load, a job may be requeued while a child is being replaced. */
static void test_cause_of_crash_is_recorded(void **state)
{
    static const int signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGKILL, SIGXCPU};
    pool *p = *state;
    char ids[5][JOBQ_ID_SIZE], exited[JOBQ_ID_SIZE], text[64];

    for (int i = 0; i < 5; i++)
        strcpy(ids[i], pool_push(p, "crash", signals[i], "tries=1"));
    strcpy(exited, pool_push(p, "exit", 3, "backoff=100"));
    pool_push_many(p, "noop", 0, NULL, 10);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 10);
    assert_int_equal(pool_ledger_count(p, "begin crash"), 5);
    assert_int_equal(pool_ledger_count(p, "begin exit"), 1);
    for (int i = 0; i < 5; i++) {
        pool_assert_job(p, ids[i], "dead failures=0 crashes=1 ");
        snprintf(text, sizeof(text), "by signal %d", signals[i]);
        assert_true(pool_output_contains(p, text));
    }
    pool_assert_job(p, exited, "delayed failures=1 crashes=0 "); /* a failure, not a crash */
#if defined(__GLIBC__) && JOBQ__LINUX /* only on_exit() reports the status */
    assert_true(pool_output_contains(p, "the handler called exit(3)"));
#else
    assert_true(pool_output_contains(p, "the handler called exit()"));
#endif
}

/* Rule M1: the event and its job are delivered once, to the next idle child. */
static void test_crash_event_is_delivered_once(void **state)
{
    pool *p = *state;
    char line[256];

    p->mode = POOL_RECORD_EVENTS;
    snprintf(line, sizeof(line), "event job.crashed %s",
             pool_push(p, "crash", SIGKILL, "backoff=100"));
    pool_push(p, "fail", 0, "backoff=100");
    pool_start(p, "processes=2");
    wait_until(pool_ledger_count(p, line) == 1);
    wait_until(pool_ledger_count(p, "event job.retrying") >= 1);
    wait_until(pool_ledger_count(p, "begin") == 2); /* both jobs have started */
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, line), 1);
    assert_int_equal(pool_ledger_count(p, "begin"), 2);
}

/* Rule C5: a job that always crashes its process is eventually buried, even with unlimited
 * tries. */
static void test_poison_job_is_buried(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    strcpy(id, pool_push(p, "crash", SIGSEGV, "tries=0 backoff=0"));
    pool_start(p, "processes=2");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 1);
    pool_assert_job(p, id, "dead failures=0 crashes=3 ");
    pool_stop(p);
}

/* The job completes once, when the handler returns in the parent process. */
static void test_forking_handler_completes_once(void **state)
{
    pool *p = *state;

    pool_push_many(p, "fork", 50, NULL, 10);
    pool_push_many(p, "noop", 0, NULL, 20);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "waited fork"), 10);
    assert_int_equal(pool_ledger_count(p, "end noop"), 20);
    assert_int_equal(pool_ledger_count(p, "begin fork"), 10);
    assert_true(pool_output_contains(p, "Ran 30 jobs"));
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Rule D7: a handler that blocks the interrupt signal does not affect the next job's timeout. */
static void test_handler_blocks_sigurg(void **state)
{
    pool *p = *state;
    char id[JOBQ_ID_SIZE];

    pool_push(p, "block_sigurg", 0, NULL); /* returns immediately */
    strcpy(id, pool_push(p, "posix_sleep", 3600, "timeout=0.3 backoff=100"));
    assert_int_equal(pool_run(p, "processes=1 timeout_grace=3600 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end block_sigurg"), 1);
    assert_int_equal(pool_ledger_pid_count(p, "begin"), 1); /* no other child was needed */
    pool_assert_job(p, id, "delayed failures=1 crashes=0 ");
    assert_true(pool_output_contains(p, "Timed out: posix_sleep"));
    assert_false(pool_output_contains(p, "was killed"));
}

/* Rule C5: jobs that were given to a suspended child, which cannot start them, are reassigned to
 * another child. */
static void test_jobs_of_suspended_child_are_reassigned(void **state)
{
    pool *p = *state;
    pid_t children[8];

    pool_start(p, "processes=2");
    wait_until(pool_children(p, children, 8) == 2);
    pool_push_many(p, "noop", 0, NULL, 10);
    wait_until(pool_ledger_count(p, "end noop") == 10);
    assert_int_equal(kill(children[0], SIGSTOP), 0);
    pool_push_many(p, "noop", 0, NULL, 10);
    wait_until(pool_ledger_count(p, "end noop") == 20);
    pool_push_many(p, "noop", 0, "tries=1", 5);
    wait_until(pool_ledger_count(p, "end noop") == 25);
    assert_int_equal(kill(children[0], SIGCONT), 0);
    pool_push_many(p, "sleep", PAST_STOP, NULL, 6);
    wait_until(pool_ledger_pid_count(p, "begin sleep") == 2); /* the child runs jobs again */
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin noop"), 25);
}

/* Rules M1, C5, H1: a slow event listener blocks no jobs, and delays shutdown only by
 * timeout_grace. */
static void test_slow_listener_blocks_no_jobs(void **state)
{
    pool *p = *state;

    p->mode = POOL_RECORD_EVENTS;
    pool_push(p, "exit", 3, "backoff=100");
    pool_start(p, "processes=1 timeout_grace=1");
    wait_until(pool_ledger_count(p, "event job.retrying") == 1);
    pool_push_many(p, "noop", 0, NULL, 10);
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) > 0 || pool_stat(p, JOBQ_STAT_READY) == 10);
    wait_until(pool_stat(p, JOBQ_STAT_READY) == 10); /* available to other workers */
    pool_stop(p);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 10);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_child_crash_counts_only_for_running_job),
        STORE_TEST(test_stop_when_empty_runs_requeued),
        STORE_TEST(test_killed_idle_child_is_replaced),
        STORE_TEST(test_killed_dispatcher_is_replaced),
        STORE_TEST(test_hung_dispatcher_is_replaced),
        STORE_TEST(test_jobs_are_rescued_after_master_is_killed),
        STORE_TEST(test_cause_of_crash_is_recorded),
        STORE_TEST(test_crash_event_is_delivered_once),
        STORE_TEST(test_poison_job_is_buried),
        STORE_TEST(test_random_kills_lose_no_job),
        STORE_TEST(test_forking_handler_completes_once),
        STORE_TEST(test_jobs_of_suspended_child_are_reassigned),
        STORE_TEST(test_slow_listener_blocks_no_jobs),
    };
    /* These tests do not depend on the store. */
    const struct CMUnitTest store_independent[] = {
        cmocka_unit_test_setup_teardown(test_handler_blocks_sigurg, pool_set_up, pool_tear_down),
    };
    const int failed = stores_run_on_all(
        "integration/kill", tests, sizeof(tests) / sizeof(tests[0]), pool_set_up, pool_tear_down);

    return failed + cmocka_run_group_tests_name("integration/kill", store_independent, NULL, NULL);
}
