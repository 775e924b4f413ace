/* SPDX-License-Identifier: MIT
 *
 * What a worker writes for jobs that arrive one at a time: heartbeats (rule N4), and on PostgreSQL
 * the starts of final attempts (rule C5).
 */
#include "harness/stores.h"
#include "integration/app_db.h"
#include "integration/pool.h"
#include "unit/core/limit_options.h"

#include "util/clock.h"

static void run_alone(pool *p, const char *options)
{
    const char *id = pool_push(p, "noop", 0, options);

    wait_until(strcmp(pool_job_summary(p, id), "gone") == 0);
}

/* ---- heartbeats ------------------------------------------------------------------------------ */

typedef struct {
    int64_t lease_expires_at_ms, running;
    int64_t job_started_at_ms; /* of the first job that it names, or 0 */
} worker_record;

/* Returns zeros until the worker has registered. */
static worker_record read_worker(pool *p)
{
    worker_record record = {0};
    const jobq_worker_info *worker;
    jobq_workers *list;

    assert_ok(jobq_queue_workers(p->queue, &list));
    worker = jobq_workers_get(list, 0);
    if (worker)
        record = (worker_record){worker->lease_expires_at_ms, worker->running,
                                 worker->job_count > 0 ? worker->jobs[0].started_at_ms : 0};
    jobq_workers_free(list);
    return record;
}

/* Rule N4. */
static void test_short_final_attempt_causes_no_heartbeat(void **state)
{
    pool *p = *state;
    int64_t expires_at_ms;

    pool_start(p, "processes=1 lease=3600");
    run_alone(p, "tries=3");
    expires_at_ms = read_worker(p).lease_expires_at_ms;
    usleep(1100000); /* early heartbeats are at least a second apart */
    for (int i = 0; i < 3; i++)
        run_alone(p, "tries=1");
    /* SQLite converts the time from another clock, so two readings can differ slightly. */
    assert_true(read_worker(p).lease_expires_at_ms - expires_at_ms < 1000);
    assert_int_equal(read_worker(p).running, 0);
    pool_stop(p);
}

/* Only the end of a long job causes a heartbeat, so a short one would seem to keep running. Rule
 * N4. */
static void test_heartbeat_names_only_long_jobs(void **state)
{
    pool *p = *state;
    int64_t pushed_ms;

    pool_start(p, "processes=1 lease=1");
    run_alone(p, NULL);
    pushed_ms = jobq__clock_mono_ms();
    pool_push(p, "wait_for_gate", 0, "tries=1");
    wait_until(read_worker(p).job_started_at_ms != 0);
    assert_true(jobq__clock_mono_ms() - pushed_ms >= 1000);
    pool_open_gate(p);
    pool_stop(p);
}

/* ---- starts on PostgreSQL -------------------------------------------------------------------- */

/* Makes the table `listing` record every reservation that joins a running list. */
static app_db *audit_running_lists(pool *p)
{
    const char *schema = strstr(p->dsn, "schema=") + strlen("schema=");
    app_db *db = app_db_open(p->dsn);
    char sql[200];

    pool_stat(p, JOBQ_STAT_BACKLOG); /* creates the schema */
    snprintf(sql, sizeof(sql), "SET search_path = %.*s", (int)strcspn(schema, "&"), schema);
    app_db_execute(db, sql);
    app_db_execute(db, "CREATE TABLE listing (seq bigint, nonce bigint, PRIMARY KEY (seq, nonce))");
    app_db_execute(db, "CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql "
                       "SET search_path FROM CURRENT AS $$ BEGIN "
                       "INSERT INTO listing "
                       "SELECT seq, nonce "
                       "FROM jobqueue_reserved "
                       "WHERE seq = ANY (NEW.running_seq) AND nonce = ANY (NEW.running_nonce) "
                       "ON CONFLICT DO NOTHING; "
                       "RETURN NULL; END $$");
    app_db_execute(db, "CREATE TRIGGER audit AFTER UPDATE ON jobqueue_worker "
                       "FOR EACH ROW EXECUTE FUNCTION audit()");
    return db;
}

static int64_t count_listings(app_db *db)
{
    return app_db_query_int(db, "SELECT count(*) FROM listing");
}

/* A job that was ever listed while it waited could have died with the worker. */
static void expect_waiting_job_is_never_listed(pool *p, const char *worker_options,
                                               jobq_stat waiting_state)
{
    app_db *db = audit_running_lists(p);

    pool_start(p, worker_options);
    run_alone(p, "tries=1");
    pool_push(p, "wait_for_gate", 0, "tries=1");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    pool_push(p, "wait_for_gate", 0, "tries=1");
    wait_until(pool_stat(p, waiting_state) == 1);
    assert_int_equal(count_listings(db), 2);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end wait_for_gate") == 2);
    assert_int_equal(count_listings(db), 3);
    pool_stop(p);
    app_db_close(db);
}

/* Rule C5. */
static void test_job_that_waits_for_a_queue_limit_is_never_listed(void **state)
{
    pool *p = *state;

    assert_ok(try_limit(p->queue, "default", NULL, "concurrency=1"));
    expect_waiting_job_is_never_listed(p, "processes=2 lease=3600", JOBQ_STAT_BLOCKED);
}

/* Rule C5. */
static void test_job_that_waits_for_a_limit_by_name_is_never_listed(void **state)
{
    pool *p = *state;

    assert_ok(try_limit_jobs(p->queue, "default", (jobq_selector){.name = "wait_for_gate"},
                             "concurrency=1"));
    expect_waiting_job_is_never_listed(p, "processes=2 lease=3600", JOBQ_STAT_BLOCKED);
}

/* Rule C5. */
static void test_job_that_waits_for_a_child_is_never_listed(void **state)
{
    pool *p = *state;
    app_db *db = audit_running_lists(p);

    pool_start(p, "processes=1 prefetch=5 lease=3600");
    run_alone(p, "tries=1");
    pool_push_many(p, "wait_for_gate", 0, "tries=1", 3);
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    assert_int_equal(count_listings(db), 2);
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "end wait_for_gate") == 3);
    assert_int_equal(count_listings(db), 4);
    pool_stop(p);
    app_db_close(db);
}

/* The worker's call commits after the worker has died. Rule C5. */
static void test_call_that_hangs_after_a_job_lists_nothing(void **state)
{
    pool *p = *state;
    app_db *db = audit_running_lists(p);

    pool_push_many(p, "wait_for_gate", 0, "tries=1", 2);
    pool_start(p, "processes=1 prefetch=0 lease=3600");
    wait_until(pool_ledger_count(p, "begin wait_for_gate") == 1);
    app_db_execute(db, "BEGIN");
    app_db_execute(db, "LOCK TABLE jobqueue_ready IN EXCLUSIVE MODE");
    pool_open_gate(p);
    wait_until(app_db_query_int(db, "SELECT count(*) FROM pg_locks WHERE NOT granted") > 0);
    pool_kill_all(p);
    pool_wait(p);
    app_db_execute(db, "COMMIT");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_RESERVED), 1);
    assert_int_equal(count_listings(db), 1);
    app_db_close(db);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_short_final_attempt_causes_no_heartbeat),
        STORE_TEST(test_heartbeat_names_only_long_jobs),
        STORE_TEST_ONLY(test_job_that_waits_for_a_queue_limit_is_never_listed, STORE_POSTGRES),
        STORE_TEST_ONLY(test_job_that_waits_for_a_limit_by_name_is_never_listed, STORE_POSTGRES),
        STORE_TEST_ONLY(test_job_that_waits_for_a_child_is_never_listed, STORE_POSTGRES),
        STORE_TEST_ONLY(test_call_that_hangs_after_a_job_lists_nothing, STORE_POSTGRES),
    };

    return stores_run_on_all("integration/lone_jobs", tests, sizeof(tests) / sizeof(tests[0]),
                             pool_set_up, pool_tear_down);
}
