/* SPDX-License-Identifier: MIT
 *
 * A locked or broken SQLite store (rules K1, K2, D6, J1), and the scheduling of prefetched jobs
 * when a child is idle (C5) or the worker is paused (H2).
 *
 * Some handlers wait until the test opens the gate, a flag in that file.
 */
#include "integration/pool.h"

#include <sqlite3.h>

static sqlite3 *lock_store(const pool *p)
{
    sqlite3 *db = NULL;

    assert_int_equal(sqlite3_open(p->db, &db), SQLITE_OK);
    sqlite3_busy_timeout(db, 5000);
    assert_int_equal(sqlite3_exec(db, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    return db;
}

static void unlock_store(sqlite3 *db)
{
    assert_int_equal(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
}

/* Rules D6, K1: jobs that finish while the store is locked are acknowledged when it recovers. */
static void test_results_survive_an_outage(void **state)
{
    pool *p = *state;
    sqlite3 *db;

    pool_push_many(p, "wait_for_gate", 0, NULL, 2);
    pool_start(p, "processes=2 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 2);
    db = lock_store(p);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end wait_for_gate") == 2);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    unlock_store(db);
    assert_int_equal(pool_wait(p), 0);
    assert_true(pool_output_contains(p, "The store is available again"));
    assert_int_equal(pool_ledger_count(p, "begin wait_for_gate"), 2);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

static void break_store(const pool *p)
{
    sqlite3 *db = NULL;

    assert_int_equal(sqlite3_open(p->db, &db), SQLITE_OK);
    sqlite3_busy_timeout(db, 5000);
    assert_int_equal(sqlite3_exec(db, "DROP TABLE jobqueue_ready", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
}

/* Rule K1: successful heartbeats do not reset the count of failed fetches. The short lease puts a
 * heartbeat between any two fetches. */
static void test_heartbeats_do_not_reset_failures(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 5, NULL, 500);
    pool_start(p, "processes=2 max_reserve_failures=3 lease=1");
    wait_until(pool_ledger_count(p, "end sleep") >= 4);
    break_store(p);
    assert_int_equal(pool_wait(p), 1);
    assert_true(pool_output_contains(p, "Stopping: 3 consecutive store failures"));
}

/* Rule K1: the worker exits with 1 after max_reserve_failures and logs the lost results. Their jobs
 * stay in the store until another worker recovers them. */
static void test_exits_after_max_failures(void **state)
{
    pool *p = *state;
    sqlite3 *db;

    pool_push(p, "wait_for_gate", 0, NULL);
    pool_start(p, "processes=1 max_reserve_failures=1 lease=3");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    db = lock_store(p);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 1);
    assert_true(pool_output_contains(p, "Stopping: 1 consecutive store failure"));
    assert_true(pool_output_contains(p, "Result lost: wait_for_gate"));
    unlock_store(db);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED) + pool_stat(p, JOBQ_STAT_READY), 1);
}

/* Rules H1, J2: the worker accepts a stop request during an outage. */
static void test_sigterm_during_outage(void **state)
{
    pool *p = *state;
    sqlite3 *db;

    pool_push_many(p, "noop", 0, NULL, 5);
    pool_start(p, "processes=1 max_reserve_failures=0");
    wait_until(pool_ledger_count(p, "end noop") == 5);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_push(p, "wait_for_gate", 0, NULL);
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    db = lock_store(p);
    pool_open_gate(p);
    wait_until(pool_output_contains(p, "error: store call failed: "));
    pool_signal(p, SIGTERM);
    unlock_store(db);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Short jobs do not wait behind a long one while another child is idle. */
static void test_long_job_does_not_block_others(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, NULL, 200);
    pool_push(p, "sleep", UNTIL_GATE, NULL);
    pool_push_many(p, "noop", 0, NULL, 200);
    pool_start(p, "processes=2 stop_when_empty=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    wait_until(pool_ledger_count(p, "end noop") == 400);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 0);
    pool_open_gate(p);
    assert_int_equal(pool_wait(p), 0);
}

/* Jobs prefetched behind a long one go back to the store, for other workers. */
static void test_requeues_jobs_behind_long_job(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, NULL, 100);
    pool_push(p, "sleep", PAST_STOP, NULL);
    pool_push_many(p, "noop", 0, NULL, 50);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) == 1);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin noop") + (int)pool_stat(p, JOBQ_STAT_READY), 150);
}

/* The start of a job's last try must be recorded in the store first, so that the try is not
 * repeated if the worker dies. All such jobs still run. */
static void test_final_attempts_all_run(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, "tries=1", 60);
    pool_push_many(p, "noop", 0, NULL, 200);
    assert_int_equal(pool_run(p, "processes=2 stop_when_empty=1"), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 260);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* A killed dispatcher is replaced, and no job is lost or run twice. */
static void test_dispatcher_killed_under_load(void **state)
{
    pool *p = *state;

    pool_push_many(p, "noop", 0, NULL, 8000);
    pool_start(p, "processes=2 stop_when_empty=1");
    for (int i = 1; i <= 5; i++) {
        pid_t dispatcher = 0;

        wait_until(pool_ledger_count(p, "end noop") >= i * 1000 ||
                   pool_ledger_count(p, "end noop") == 8000);
        wait_until((dispatcher = pool_dispatcher(p)) != 0);
        kill(dispatcher, SIGKILL);
    }
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "end noop"), 8000);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

static pid_t suspend_dispatcher(pool *p)
{
    pid_t dispatcher = pool_dispatcher(p);

    assert_true(dispatcher > 0);
    kill(dispatcher, SIGSTOP);
    return dispatcher;
}

/* Rules C3, C5, C11: a worker suspended past its lease loses its job, and its result is
 * rejected. */
static void test_result_is_rejected_after_lease_loss(void **state)
{
    pool *p = *state;
    jobq_job *job = NULL;
    pid_t dispatcher;

    pool_push(p, "sleep", UNTIL_GATE, "backoff=0");
    pool_start(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "begin sleep") == 1);
    usleep(1500000); /* long enough for a heartbeat to record the job as running */
    dispatcher = suspend_dispatcher(p);
    wait_until(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 30000, &job)) == 1);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_CRASHES), 1);
    pool_open_gate(p);
    kill(dispatcher, SIGCONT);
    wait_until(pool_output_contains(p, "Lease lost: sleep"));
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    pool_stop(p);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

static void delete_database(pool *p)
{
    char wal[300], shm[300];

    snprintf(wal, sizeof(wal), "%s-wal", p->db);
    snprintf(shm, sizeof(shm), "%s-shm", p->db);
    jobq_queue_disconnect(p->queue);
    unlink(p->db);
    unlink(wal);
    unlink(shm);
}

/* Rule K2: an idle worker notices a replaced database file before its next heartbeat. */
static void test_replaced_database_file_is_detected(void **state)
{
    pool *p = *state;

    pool_push(p, "noop", 0, NULL);
    pool_start(p, "processes=1 lease=600");
    wait_until(pool_ledger_count(p, "end noop") == 1);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    delete_database(p);
    pool_push(p, "noop", 0, NULL);
    wait_until(pool_ledger_count(p, "end noop") == 2);
    pool_stop(p);
}

/* Rule H2: SIGUSR2 requeues prefetched jobs, and SIGCONT resumes fetching. */
static void test_pause_requeues_prefetched(void **state)
{
    pool *p = *state;

    pool_push_many(p, "sleep", 25, NULL, 200);
    pool_start(p, "processes=1 prefetch=20");
    wait_until(pool_ledger_count(p, "end sleep") >= 10);
    pool_signal(p, SIGUSR2);
    wait_until(pool_stat(p, JOBQ_STAT_RESERVED) == 0);
    assert_true(pool_stat(p, JOBQ_STAT_READY) > 0);
    pool_signal(p, SIGCONT);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "end sleep"), 200);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, pool_set_up, pool_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_results_survive_an_outage),
        TEST(test_exits_after_max_failures),
        TEST(test_heartbeats_do_not_reset_failures),
        TEST(test_sigterm_during_outage),
        TEST(test_long_job_does_not_block_others),
        TEST(test_requeues_jobs_behind_long_job),
        TEST(test_final_attempts_all_run),
        TEST(test_dispatcher_killed_under_load),
        TEST(test_result_is_rejected_after_lease_loss),
        TEST(test_pause_requeues_prefetched),
        TEST(test_replaced_database_file_is_detected),
    };

    return cmocka_run_group_tests_name("integration/locked_store", tests, NULL, NULL);
}
