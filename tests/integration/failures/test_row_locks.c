/* SPDX-License-Identifier: MIT
 *
 * Workers and the row locks of an application's open transaction (rule C14).
 */
#include "core/queue.h"
#include "core/retry/settlement.h"
#include "harness/stores.h"
#include "integration/app_db.h"
#include "integration/clients.h"

typedef struct {
    char text[JOBQ_ID_SIZE];
} job_id;

static job_id push(pool *p, const char *name, const char *options)
{
    job_id id;

    snprintf(id.text, sizeof(id.text), "%s", pool_push(p, name, 0, options));
    return id;
}

static app_db *begin(const pool *p)
{
    app_db *db = app_db_open(p->dsn);
    char sql[128];

    if (store_under_test() == STORE_POSTGRES) {
        snprintf(sql, sizeof(sql), "SET search_path = %s", strrchr(p->dsn, '=') + 1);
        app_db_execute(db, sql);
    }
    /* MySQL cannot prepare BEGIN. */
    app_db_execute(db, store_under_test() == STORE_POSTGRES ? "BEGIN" : "SET autocommit = 0");
    return db;
}

static void lock_job(app_db *db, job_id id)
{
    char sql[256];

    snprintf(sql, sizeof(sql), "SELECT 1 FROM jobqueue_job WHERE id = '%s' FOR UPDATE", id.text);
    app_db_query_int(db, sql);
}

static void commit(app_db *db)
{
    app_db_execute(db, "COMMIT");
    app_db_close(db);
}

/* Starts a worker whose only job ends while its row is locked. Returns the lock's transaction. */
static app_db *postpone_an_outcome(pool *p, const char *worker_options)
{
    const job_id id = push(p, "wait_for_gate", "tries=1");
    app_db *db;

    pool_start(p, worker_options);
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    db = begin(p);
    lock_job(db, id);
    pool_open_gate(p);
    wait_until(pool_output_contains(p, "is locked by another transaction"));
    return db;
}

static void expect_stored_once(pool *p, app_db *db)
{
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 1);
    commit(db);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin wait_for_gate"), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_false(pool_output_contains(p, "store call failed"));
}

static void run_jobs(pool *p, const char *name, const char *options, int count)
{
    const int before = pool_ledger_count(p, "end ");

    pool_push_many(p, name, 0, options, count);
    wait_until(pool_ledger_count(p, "end ") == before + count);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 1);
}

/* The results of these jobs need more room than the child's result ring has. */
static void test_pool_continues(void **state)
{
    pool *p = *state;
    app_db *db = postpone_an_outcome(p, "processes=1");

    run_jobs(p, "noop", "tries=1", 20);
    run_jobs(p, "noop", NULL, 6000);
    expect_stored_once(p, db);
}

static void test_inline_worker_continues(void **state)
{
    pool *p = *state;
    app_db *db = postpone_an_outcome(p, "processes=0");

    run_jobs(p, "noop", "tries=1", 20);
    expect_stored_once(p, db);
}

static void test_locked_ready_job_delays_no_other(void **state)
{
    pool *p = *state;
    app_db *db = begin(p);

    lock_job(db, push(p, "sleep", NULL));
    pool_push_many(p, "noop", 0, NULL, 200);
    pool_start(p, "processes=2");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 1);
    commit(db);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin "), 201);
    assert_false(pool_output_contains(p, "store call failed"));
}

static void test_outcome_survives_the_dispatcher(void **state)
{
    pool *p = *state;
    app_db *db = postpone_an_outcome(p, "processes=1");

    run_jobs(p, "noop", NULL, 5);
    assert_true(pool_kill(pool_dispatcher(p)));
    run_jobs(p, "noop", NULL, 5);
    expect_stored_once(p, db);
}

static void test_shutdown_waits_for_the_outcome(void **state)
{
    pool *p = *state;
    app_db *db = postpone_an_outcome(p, "processes=1");

    pool_signal(p, SIGTERM);
    usleep(300000);
    commit(db);
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
}

static void test_shutdown_gives_up_after_one_lease(void **state)
{
    pool *p = *state;
    app_db *db = postpone_an_outcome(p, "processes=1 lease=1");

    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p), 1);
    assert_true(pool_output_contains(p, "Result lost: wait_for_gate"));
    commit(db);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 1);
}

static void reserve(pool *p, jobq_exchange *x, size_t count)
{
    const jobq_slice queue = jobq__slice_text("default");
    jobq_exchange fetch = *x;

    fetch.queues = &queue;
    fetch.queue_count = 1;
    fetch.want = count;
    assert_ok(jobq__store_exchange(p->queue->store, &fetch));
    assert_int_equal(x->out->count, count);
}

static void test_rescue_skips_a_locked_job(void **state)
{
    pool *p = *state;
    const job_id locked = push(p, "noop", NULL);
    jobq_batch jobs = {0};
    app_db *db = begin(p);

    push(p, "noop", NULL);
    reserve(p, &(jobq_exchange){.worker = jobq__slice_text("w"), .lease_ms = 1, .out = &jobs}, 2);
    lock_job(db, locked);
    pool_start(p, "processes=1");
    wait_until(pool_ledger_count(p, "end noop") == 1);
    commit(db);
    wait_until(pool_ledger_count(p, "end noop") == 2);
    pool_stop(p);
    assert_false(pool_output_contains(p, "store call failed"));
    jobq__batch_free(&jobs);
}

/* Settles `count` jobs in one exchange, of which the second is locked. */
static void settle_around_a_lock(pool *p, uint8_t op, size_t count)
{
    jobq_settlement settle[70];
    jobq_batch jobs = {0};
    jobq_exchange x = {.worker = jobq__slice_text("w"), .lease_ms = 60000, .out = &jobs};
    app_db *db = begin(p);
    job_id locked;

    push(p, "noop", "priority=9");
    locked = push(p, "noop", "priority=9");
    pool_push_many(p, "noop", 0, "priority=9", (int)count - 2);
    reserve(p, &x, count);
    for (const jobq_record *job = jobs.first; job; job = job->next) {
        settle[x.settle_count] = jobq__settlement_requeue(job);
        settle[x.settle_count].delay_ms = 60000;
        settle[x.settle_count++].op = op;
    }
    x.settle = settle;
    x.running = &settle[0].token;
    x.running_count = 1;
    x.skip_locked = true;
    lock_job(db, locked);
    assert_ok(jobq__store_exchange(p->queue->store, &x));
    for (size_t i = 0; i < count; i++)
        assert_int_equal(settle[i].result, i == 1 ? JOBQ_EBUSY : 0);
    assert_false(x.running_stored);
    commit(db);
    x.settle = &settle[1];
    x.settle_count = 1;
    assert_ok(jobq__store_exchange(p->queue->store, &x));
    assert_int_equal(settle[1].result, 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 0);
    jobq__batch_free(&jobs);
}

static void test_only_the_locked_settlement_is_skipped(void **state)
{
    settle_around_a_lock(*state, JOBQ_OP_DONE, 5);
    settle_around_a_lock(*state, JOBQ_OP_DONE, 70);
    settle_around_a_lock(*state, JOBQ_OP_RETRY, 5);
    settle_around_a_lock(*state, JOBQ_OP_DEAD, 5);
    settle_around_a_lock(*state, JOBQ_OP_REQUEUE, 5);
}

/* The done statement makes an overdue successor ready. On PostgreSQL, that and a requeue both
 * advance the queue's scan epoch. */
static void test_done_statement_delays_no_other_job(void **state)
{
    pool *p = *state;
    jobq_job *owner, *other;
    const jobq_statement *done;
    app_db *db = begin(p);

    push(p, "noop", "unique=key");
    push(p, "noop", NULL);
    assert_int_equal(jobq_queue_reserve(p->queue, NULL, 0, 60000, &owner), 1);
    assert_int_equal(jobq_queue_reserve(p->queue, NULL, 0, 60000, &other), 1);
    push(p, "noop", "unique=key on_duplicate=replace");
    usleep(1100000);
    assert_ok(jobq_job_done_statement(owner, JOBQ_PLACEHOLDER_NATIVE, &done));
    assert_true(app_db_try_execute(db, done));
    assert_ok(jobq_job_settle(other, JOBQ_OUTCOME_UNSTARTED, -1));
    commit(db);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 2);
    jobq_job_free(owner);
    jobq_job_free(other);
}

static job_id successor;

/* Holds the lock that a replacing push takes, as a push with a slow commit does. */
static void lock_successor_briefly(pool *p, int client_index)
{
    app_db *db = begin(p);

    (void)client_index;
    lock_job(db, successor);
    pool_ledger_write(p, "locked");
    usleep(300000);
    commit(db);
}

/* Continuous replacing pushes keep the successor locked at all times. If the owner's outcome were
 * postponed for that lock, it would never be stored. */
static void test_replacing_pushes_do_not_postpone_the_outcome(void **state)
{
    pool *p = *state;
    const job_id owner = push(p, "noop", "unique=key");
    jobq_batch jobs = {0};
    jobq_exchange x = {.worker = jobq__slice_text("w"), .lease_ms = 60000, .out = &jobs};
    jobq_settlement done;
    client_group clients;
    app_db *db = begin(p);

    reserve(p, &x, 1);
    successor = push(p, "noop", "unique=key on_duplicate=replace");
    lock_job(db, owner);
    push(p, "noop", "unique=key on_duplicate=replace"); /* needs only the successor's lock */
    commit(db);

    clients_start(&clients, p, 1, lock_successor_briefly);
    wait_until(pool_ledger_count(p, "locked") == 1);
    done = jobq__settlement_requeue(jobs.first);
    done.op = JOBQ_OP_DONE;
    x.settle = &done;
    x.settle_count = 1;
    x.skip_locked = true;
    assert_ok(jobq__store_exchange(p->queue->store, &x));
    clients_wait(&clients);
    assert_int_equal(done.result, 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), 1);
    jobq__batch_free(&jobs);
}

int main(void)
{
    enum { NO_ROW_LOCKS = 1u << STORE_REDIS | 1u << STORE_SQLITE };
    static const store_test tests[] = {
        STORE_SMOKE_TEST_EXCEPT(test_pool_continues, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_inline_worker_continues, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_locked_ready_job_delays_no_other, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_outcome_survives_the_dispatcher, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_shutdown_waits_for_the_outcome, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_shutdown_gives_up_after_one_lease, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_rescue_skips_a_locked_job, NO_ROW_LOCKS),
        STORE_SMOKE_TEST_EXCEPT(test_only_the_locked_settlement_is_skipped, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_done_statement_delays_no_other_job, NO_ROW_LOCKS),
        STORE_TEST_EXCEPT(test_replacing_pushes_do_not_postpone_the_outcome, NO_ROW_LOCKS),
    };

    return stores_run_on_all("integration/row_locks", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
