/* SPDX-License-Identifier: MIT
 *
 * Rescue is the recovery of jobs from a worker (their owner) whose lease has expired. A process
 * only rescues jobs after it has been in contact with the store for a grace period, so that healthy
 * workers can renew their leases after an outage (rule C5).
 *
 * To a process that starts afterwards, an outage looks exactly like a worker that was suspended for
 * longer than its lease, so these tests suspend the worker and leave the server alone.
 *
 * A pool worker runs handlers in child processes and talks to the store from its dispatcher
 * process. An inline worker (processes=0) runs handlers in its own process. Some handlers wait
 * until the test opens the gate, a flag in that file.
 */
#include "harness/stores.h"
#include "integration/pool.h"

#include <pthread.h>
#include <sqlite3.h>

/* The grace period is ten seconds, or the length of the expired lease if that is shorter. */

/* What tries to rescue the owner's job: a second worker, or a call of jobq_queue_reserve(). */
typedef enum { POOL_WORKER, INLINE_WORKER, RESERVE_CALL } second_worker_kind;

static size_t count_live_workers(jobq_queue *queue)
{
    jobq_workers *workers;
    size_t count;

    assert_ok(jobq_queue_workers(queue, &workers));
    count = jobq_workers_count(workers);
    jobq_workers_free(workers);
    return count;
}

/* Starts a worker with one running job, signals all its processes and lets its lease expire. */
static void expire_lease(pool *owner, const char *options, int signal_number)
{
    sqlite3 *db = NULL;

    pool_push(owner, "wait_for_gate", 0, "backoff=0");
    pool_start(owner, options);
    wait_until(pool_ledger_count(owner, "begin wait_for_gate") == 1);
    /* On SQLite, a dispatcher that is suspended during a write would keep the database locked. Hold
     * the write lock while sending the signal, so that the dispatcher cannot be writing. */
    if (owner->db[0]) {
        assert_int_equal(sqlite3_open(owner->db, &db), SQLITE_OK);
        sqlite3_busy_timeout(db, 20000);
        assert_int_equal(sqlite3_exec(db, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    }
    if (pool_dispatcher(owner) > 0)
        kill(pool_dispatcher(owner), signal_number);
    kill(-owner->pid, signal_number);
    sqlite3_close(db);
    wait_until(count_live_workers(owner->queue) == 0);
}

static void *reserve_and_finish(void *queue)
{
    jobq_job *job = NULL;

    if (jobq_queue_reserve(queue, NULL, 0, 30000, &job) == 1)
        jobq_job_done(job);
    jobq_job_free(job);
    return NULL;
}

/* Suspends the owner past its lease and starts a second worker. The owner resumes within the grace
 * period, so its job must not be rescued. */
static void assert_owner_keeps_its_job(pool *owner, const char *options, second_worker_kind mode)
{
    pool second;
    pthread_t thread;

    expire_lease(owner, options, SIGSTOP);
    pool_open_at(&second, owner->dsn, NULL);
    if (mode == RESERVE_CALL) {
        assert_int_equal(pthread_create(&thread, NULL, reserve_and_finish, second.queue), 0);
        wait_until(count_live_workers(owner->queue) == 1);
    } else {
        /* The grace period does not delay other jobs. */
        pool_push(owner, "noop", 0, NULL);
        pool_open_gate(&second);
        pool_start(&second, mode == POOL_WORKER ? "processes=1 stop_when_empty=1"
                                                : "processes=0 stop_when_empty=1");
        wait_until(pool_ledger_count(&second, "end noop") == 1);
    }
    if (pool_dispatcher(owner) > 0)
        kill(pool_dispatcher(owner), SIGCONT);
    kill(-owner->pid, SIGCONT);
    if (mode == RESERVE_CALL)
        pthread_join(thread, NULL);
    else
        assert_int_equal(pool_wait(&second), 0);
    pool_close(&second);

    assert_int_equal(pool_stat(owner, JOBQ_STAT_RESERVED), 1);
    pool_open_gate(owner);
    wait_until(pool_stat(owner, JOBQ_STAT_BACKLOG) == 0);
    assert_int_equal(pool_ledger_count(owner, "begin wait_for_gate"), 1);
    assert_false(pool_output_contains(owner, "Lease lost"));
}

static void test_new_pool_waits_before_rescuing(void **state)
{
    assert_owner_keeps_its_job(*state, "processes=0 timeout=0 lease=3", POOL_WORKER);
}

static void test_new_inline_worker_waits_before_rescuing(void **state)
{
    assert_owner_keeps_its_job(*state, "processes=1 lease=3", INLINE_WORKER);
}

static void test_reserve_waits_before_rescuing(void **state)
{
    assert_owner_keeps_its_job(*state, "processes=1 lease=3", RESERVE_CALL);
}

static void test_one_reserve_call_rescues(void **state)
{
    pool *p = *state;

    expire_lease(p, "processes=1 lease=1", SIGKILL);
    reserve_and_finish(p->queue);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

/* Kills a worker, then runs another with `options`. Although that worker has a stop condition, it
 * must wait for the grace period and rescue the job before it exits. */
static void assert_rescued_by(pool *p, const char *options, int other_jobs)
{
    expire_lease(p, "processes=1 lease=1", SIGKILL);
    pool_wait(p);
    pool_open_gate(p);
    for (int i = 0; i < other_jobs; i++)
        pool_push(p, "noop", 0, NULL);
    assert_int_equal(pool_run(p, options), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), other_jobs);
}

static void test_stop_when_empty_rescues(void **state)
{
    assert_rescued_by(*state, "processes=0 stop_when_empty=1", 0);
}

static void test_once_rescues_on_a_busy_queue(void **state)
{
    assert_rescued_by(*state, "processes=1 once=1", 2);
}

int main(void)
{
    const store_test tests[] = {
        STORE_TEST(test_new_pool_waits_before_rescuing),
        STORE_TEST(test_new_inline_worker_waits_before_rescuing),
        STORE_TEST(test_reserve_waits_before_rescuing),
        STORE_TEST(test_one_reserve_call_rescues),
        STORE_SMOKE_TEST(test_stop_when_empty_rescues),
        STORE_TEST(test_once_rescues_on_a_busy_queue),
    };

    return stores_run_on_all("integration/rescue", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
