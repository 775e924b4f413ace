/* SPDX-License-Identifier: MIT
 *
 * Guarded pushes (rule B7) and pushes in the application's transaction (rule B8), from concurrent
 * producers that are killed at random.
 *
 * The producers and the worker's handlers record what they do in the ledger, a text file.
 */
#include "core/push/message.h"
#include "harness/stores.h"
#include "integration/app_db.h"
#include "integration/clients.h"

enum { PRODUCERS = 4, ROUNDS = 15 };

static jobq_statement make_statement(const char *text)
{
    return (jobq_statement){.text = {text, strlen(text)}};
}

static void execute(const pool *p, const char *sql)
{
    app_db *db = app_db_open(p->dsn);

    app_db_execute(db, sql);
    app_db_close(db);
}

static void wait_for_more(const pool *p, const char *prefix, int n)
{
    const int before = pool_ledger_count(p, prefix);

    wait_until(pool_ledger_count(p, prefix) >= before + n);
}

/* ---- guards (rule B7) ------------------------------------------------------------------------ */

static void push_guarded(pool *p, int client_index)
{
    const char *guard = "\"return redis.call('GET', KEYS[1] .. ':gate') == '1'\"";
    jobq_message *m = pool_message("noop", client_index, NULL);

    abort_on_error(jobq_message_set_guard(m, JOBQ_FORMAT_JSON, guard, strlen(guard)));
    while (!clients_should_stop(p)) {
        const int rc = jobq_queue_push(p->queue, m);

        if (rc != JOBQ_EGUARD)
            abort_on_error(rc);
        pool_ledger_write(p, rc == 0 ? "accepted" : "rejected");
        usleep(2000); /* give set_guard_flag() a chance to get the lock */
    }
    jobq_message_free(m);
}

/* Sets the value that the guard reads. It executes the script on behalf of a reserved job. */
static void set_guard_flag(jobq_job *fencing_job, bool open)
{
    char text[64];
    jobq_statement s;

    snprintf(text, sizeof(text), "redis.call('SET', KEYS[1] .. ':gate', %d)", open);
    s = make_statement(text);
    assert_ok(jobq_job_execute_fenced(fencing_job, &s, NULL));
}

/* The guard and the push are atomic: no job is stored after the guard has become false. Rule B7. */
static void test_guard_and_push_are_atomic(void **state)
{
    pool *p = *state;
    int64_t stored = 0;
    jobq_job *fencing_job;
    client_group clients;

    pool_push(p, "noop", 0, NULL);
    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 600000, &fencing_job)), 1);
    clients_start(&clients, p, PRODUCERS, push_guarded);
    for (int i = 0; i < ROUNDS; i++) {
        set_guard_flag(fencing_job, /* open */ true);
        wait_for_more(p, "accepted", 2 * PRODUCERS);
        clients_kill_one(&clients);
        set_guard_flag(fencing_job, /* open */ false);
        stored = pool_stat(p, JOBQ_STAT_READY);
        wait_for_more(p, "rejected", 2 * PRODUCERS);
        assert_int_equal(pool_stat(p, JOBQ_STAT_READY), stored);
    }
    clients_stop(p);
    clients_wait(&clients);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), stored);
    /* A killed producer may not have recorded its last push. */
    assert_in_range(stored, pool_ledger_count(p, "accepted"),
                    pool_ledger_count(p, "accepted") + ROUNDS);
    assert_ok(jobq_job_done(fencing_job));
    jobq_job_free(fencing_job);
}

/* ---- in the application's transaction (rule B8) ---------------------------------------------- */

static void place_order(pool *p, app_db *db, bool commit)
{
    jobq_message *m = pool_message("noop", 0, "backoff=0 tries=0");
    jobq_batch out = {0};
    jobq_push item;
    jobq_tx_params push = {.push = &item, .out = &out};
    char sql[200];

    /* This is the statement that a view executes. */
    abort_on_error(jobq__message_prepare(m, "default", /* max_payload */ 1000, &item));
    abort_on_error(jobq__store_tx_statement(p->queue->store, &push));
    snprintf(sql, sizeof(sql), "INSERT INTO orders VALUES('%s')", jobq_message_id(m));
    app_db_execute(db, store_under_test() == STORE_SQLITE ? "BEGIN IMMEDIATE" : "BEGIN");
    assert_true(app_db_try_execute(db, &push.statement));
    usleep(1000); /* widen the window for a kill between the two writes */
    app_db_execute(db, sql);
    app_db_execute(db, commit ? "COMMIT" : "ROLLBACK");
    pool_ledger_write(p, commit ? "committed" : "rolled back");
    jobq__batch_free(&out);
    jobq_message_free(m);
}

static void place_orders_until_stopped(pool *p, int client_index)
{
    app_db *db = app_db_open(p->dsn);

    for (int i = client_index; !clients_should_stop(p); i++) {
        place_order(p, db, i % 3 != 0);
        usleep(10000);
    }
    app_db_close(db);
}

/* Checks that the jobs that ran match the committed orders one to one. */
static void compare_with_orders(const pool *p)
{
    FILE *ledger = fopen(p->ledger, "r");
    app_db *db = app_db_open(p->dsn);
    const int64_t orders = app_db_query_int(db, "SELECT count(*) FROM orders");
    char line[600], id[JOBQ_ID_SIZE], sql[200];

    assert_true(orders >= pool_ledger_count(p, "committed"));
    assert_int_equal(count_ledger_job_ids(p, "end noop"), orders);
    while (fgets(line, sizeof(line), ledger))
        if (sscanf(line, "begin noop %128s", id) == 1) {
            snprintf(sql, sizeof(sql), "SELECT count(*) FROM orders WHERE job = '%s'", id);
            assert_int_equal(app_db_query_int(db, sql), 1);
        }
    app_db_close(db);
    fclose(ledger);
}

/* Rule B8. */
static void test_push_commits_with_transaction(void **state)
{
    pool *p = *state;
    client_group clients;

    assert_ok(jobq_queue_migrate(p->queue));
    execute(p, "CREATE TABLE orders(job varchar(128) PRIMARY KEY)");
    pool_start(p, "processes=2 max_crashes=0");
    clients_start(&clients, p, PRODUCERS, place_orders_until_stopped);
    for (int i = 0; i < ROUNDS; i++) {
        wait_for_more(p, "end noop", PRODUCERS);
        clients_kill_one(&clients);
        kill_random_children(p, 1, 50, /* dispatcher */ false);
    }
    clients_stop(p);
    clients_wait(&clients);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_true(pool_ledger_count(p, "rolled back") > 0);
    compare_with_orders(p);
    assert_true(is_consistent(p));
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST_ONLY(test_guard_and_push_are_atomic, STORE_REDIS),
        STORE_SMOKE_TEST_EXCEPT(test_push_commits_with_transaction, 1u << STORE_REDIS),
    };

    return stores_run_on_all("integration/transactional_push", tests,
                             sizeof(tests) / sizeof(tests[0]), pool_set_up, pool_tear_down);
}
