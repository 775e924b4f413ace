/* SPDX-License-Identifier: MIT
 *
 * Guarded pushes (rule B7) and pushes in the application's transaction (rule B8), from concurrent
 * producers that are killed at random.
 */
#include "harness/stores.h"
#include "integration/clients.h"
#include "integration/app_db.h"

enum { PRODUCERS = 4, ROUNDS = 15 };

static jobq_statement statement(const char *text)
{
    return (jobq_statement){.text = {text, strlen(text)}};
}

static void execute(const pool *p, const char *sql)
{
    own *o = own_open(p->dsn);

    own_execute(o, sql);
    own_close(o);
}

static void wait_for_more(const pool *p, const char *what, int n)
{
    const int before = pool_ledger(p, what);

    wait_until(pool_ledger(p, what) >= before + n, 30);
}

/* ---- guards (rule B7) ------------------------------------------------------------------------ */

static void push_guarded(pool *p, int number)
{
    static const char *const is_open[] = {
        [STORE_REDIS] = "return redis.call('GET', KEYS[1] .. ':gate') == '1'",
        [STORE_POSTGRES] = "SELECT is_open FROM gate FOR SHARE",
        [STORE_MARIADB] = "SELECT is_open FROM gate",
        [STORE_SQLITE] = "SELECT is_open FROM gate",
    };
    const jobq_statement guard = statement(is_open[store_under_test()]);
    jobq_message *m = pool_message("note", number, NULL);

    crowd_must(jobq_message_set_guard(m, &guard));
    while (!crowd_is_stopped(p)) {
        const int rc = jobq_queue_push(p->queue, m);

        if (rc != JOBQ_EGUARD)
            crowd_must(rc);
        pool_write(p, rc == 0 ? "accepted" : "refused");
        usleep(2000); /* give set_gate() a chance to get the lock */
    }
    jobq_message_free(m);
}

static void set_gate(jobq_job *keeper, bool open)
{
    char text[64];
    jobq_statement s;

    if (store_under_test() == STORE_REDIS)
        snprintf(text, sizeof(text), "redis.call('SET', KEYS[1] .. ':gate', %d)", open);
    else
        snprintf(text, sizeof(text), "UPDATE gate SET is_open = %d", open);
    s = statement(text);
    assert_ok(jobq_job_execute_fenced(keeper, &s, NULL));
}

/* The guard and the push are atomic: no job is stored after the gate has closed. */
static void test_b7_guards_under_kills(void **state)
{
    pool *p = *state;
    unsigned seed = 7;
    int64_t stored = 0;
    jobq_job *keeper;
    crowd c;

    pool_push(p, "note", 0, NULL);
    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, NULL, 0, 600000, &keeper)), 1);
    if (store_under_test() != STORE_REDIS)
        execute(p, "CREATE TABLE gate AS SELECT 0 AS is_open");
    crowd_start(&c, p, PRODUCERS, push_guarded);
    for (int i = 0; i < ROUNDS; i++) {
        set_gate(keeper, true);
        wait_for_more(p, "accepted", 2 * PRODUCERS);
        crowd_kill_one(&c, &seed);
        set_gate(keeper, false);
        stored = pool_stat(p, JOBQ_STAT_READY);
        wait_for_more(p, "refused", 2 * PRODUCERS);
        assert_int_equal(pool_stat(p, JOBQ_STAT_READY), stored);
    }
    crowd_stop(p);
    crowd_wait(&c, 30);
    assert_int_equal(pool_stat(p, JOBQ_STAT_READY), stored);
    /* A killed producer may not have recorded its last push. */
    assert_in_range(stored, pool_ledger(p, "accepted"), pool_ledger(p, "accepted") + ROUNDS);
    assert_ok(jobq_job_done(keeper));
    jobq_job_free(keeper);
}

/* ---- in the application's transaction (rule B8) ---------------------------------------------- */

static void order(pool *p, own *o, bool commit)
{
    jobq_message *m = pool_message("note", 0, "backoff=0 tries=0");
    const jobq_statement *push;
    char sql[200];

    crowd_must(jobq_queue_push_statement(p->queue, m, JOBQ_PLACEHOLDER_NATIVE, &push));
    snprintf(sql, sizeof(sql), "INSERT INTO orders VALUES('%s')", jobq_message_id(m));
    own_execute(o, store_under_test() == STORE_SQLITE ? "BEGIN IMMEDIATE" : "BEGIN");
    assert_true(own_run(o, push));
    usleep(1000); /* widen the window for a kill between the two writes */
    own_execute(o, sql);
    own_execute(o, commit ? "COMMIT" : "ROLLBACK");
    pool_write(p, commit ? "committed" : "rolled back");
    jobq_message_free(m);
}

static void order_until_stopped(pool *p, int number)
{
    own *o = own_open(p->dsn);

    for (int i = number; !crowd_is_stopped(p); i++) {
        order(p, o, i % 3 != 0);
        usleep(10000);
    }
    own_close(o);
}

/* Checks that the jobs that ran match the committed orders one to one. */
static void compare_with_orders(const pool *p)
{
    FILE *ledger = fopen(p->ledger, "r");
    own *o = own_open(p->dsn);
    const int64_t orders = own_number(o, "SELECT count(*) FROM orders");
    char line[600], id[129], sql[200];

    assert_true(orders >= pool_ledger(p, "committed"));
    assert_int_equal(crowd_count_ids(p, "end note"), orders);
    while (fgets(line, sizeof(line), ledger))
        if (sscanf(line, "begin note %128s", id) == 1) {
            snprintf(sql, sizeof(sql), "SELECT count(*) FROM orders WHERE job = '%s'", id);
            assert_int_equal(own_number(o, sql), 1);
        }
    own_close(o);
    fclose(ledger);
}

static void test_b8_transactions_under_kills(void **state)
{
    pool *p = *state;
    unsigned seed = 8;
    crowd c;

    assert_ok(jobq_queue_migrate(p->queue));
    execute(p, "CREATE TABLE orders(job varchar(128) PRIMARY KEY)");
    pool_start(p, "processes=2 max_crashes=0");
    crowd_start(&c, p, PRODUCERS, order_until_stopped);
    for (int i = 0; i < ROUNDS; i++) {
        wait_for_more(p, "end note", PRODUCERS);
        crowd_kill_one(&c, &seed);
        crowd_kill_children(p, seed, 1, 50, false);
    }
    crowd_stop(p);
    crowd_wait(&c, 30);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, 30);
    pool_signal(p, SIGTERM);
    assert_int_equal(pool_wait(p, 30), 0);
    assert_true(pool_ledger(p, "rolled back") > 0);
    compare_with_orders(p);
    assert_int_equal(crowd_audit(p), 0);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_b7_guards_under_kills),
        STORE_TEST_EXCEPT(test_b8_transactions_under_kills, 1u << STORE_REDIS),
    };

    return stores_run_all("integration/transactional_push", tests, sizeof(tests) / sizeof(tests[0]), pool_set_up,
                          pool_tear_down);
}
