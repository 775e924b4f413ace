/* SPDX-License-Identifier: MIT
 *
 * Tests the MySQL driver's diagnostics, and its cost in a store with many old jobs.
 */
#include "contract/mysql_fixture.h"
#include "contract/shared/guarantees.h"
#include "driver/common/schema.h"

#include <jobqueue/inspect.h>
#include <jobqueue/queue.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- diagnostics ----------------------------------------------------------------------------- */

/* Child process that pushes and settles jobs until killed. */
static void make_traffic(int process)
{
    char worker[16], id[32];

    store = contract_open(dsn);
    snprintf(worker, sizeof(worker), "worker-%d", process);
    for (int k = 0;; k++) {
        jobq_push item;
        jobq_settlement s;

        snprintf(id, sizeof(id), "%d-%d", process, k);
        item = job_item(id, "q");
        item.delay_ms = k % 5 == 0 ? 20 : 0;
        if (k % 3 == 0) {
            item.unique = TEXT("key");
            item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        }
        push_item(&item);
        for (size_t n = reserve_jobs(worker, "q", 2); n > 0; n--) {
            s = settlement(got.first, k % 4 == 0   ? JOBQ_OP_RETRY
                                      : k % 7 == 0 ? JOBQ_OP_DEAD
                                                   : JOBQ_OP_DONE);
            s.keep_ms = k % 2 ? 5000 : 0;
            settle_with(worker, &s);
            got.first = got.first->next;
        }
        if (k % 10 == 0)
            maintain_without_rescue();
    }
}

static void delete_worker_records(void)
{
    MYSQL *client = connect_client(database);

    run_sql(client, "DELETE FROM jobqueue_worker");
    mysql_close(client);
}

static void force_orphan_check(void)
{
    jobq__store_disconnect(store); /* a new connection checks for orphans immediately */
}

/* Rule C5. */
static void test_orphaned_jobs_are_rescued(void **state)
{
    (void)state;
    expect_ownerless_jobs_rescued(delete_worker_records, force_orphan_check);
}

/* Under load, the audit reports exactly the corrupted jobs. */
static void test_audit_under_load(void **state)
{
    static const char *const corruptions[] = {
        "UPDATE jobqueue_job SET state_or_worker=7 WHERE id='no-state'",
        "UPDATE jobqueue_job SET state_or_worker=999999999, nonce=1 WHERE id='ownerless'",
        "UPDATE jobqueue_job SET due=NULL WHERE id='no-due'",
        "UPDATE jobqueue_job SET due=5, due_state=4 WHERE id='two-states'",
        "UPDATE jobqueue_job SET state_or_worker=5 WHERE id='successor'",
    };
    static const char *const expected_orphans[] = {"no-state/0 ", "ownerless/4! ", "no-due/0 ",
                                                   "two-states/17 ", "successor/0 "};
    pid_t pids[3];
    jobq_push later = job_item("no-due", "q");
    MYSQL *client;

    (void)state;
    push_job("no-state", "p");
    push_job("ownerless", "p");
    push_job("two-states", "p");
    push_job("successor", "p");
    push_job("valid", "p");
    later.queue = TEXT("p");
    later.delay_ms = 600000;
    push_item(&later);
    for (int i = 0; i < 3; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            make_traffic(i);
    }
    wait_until(query_int("SELECT COUNT(*) FROM jobqueue_worker") == 3);
    for (int i = 0; i < 40; i++)
        assert_string_equal(audit_orphans("q"), "");
    assert_string_equal(audit_orphans("p"), "");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(corruptions) / sizeof(corruptions[0]); i++)
        run_sql(client, corruptions[i]);
    for (size_t i = 0; i < sizeof(expected_orphans) / sizeof(expected_orphans[0]); i++)
        assert_non_null(strstr(audit_orphans("p"), expected_orphans[i]));
    assert_null(strstr(audit_orphans("p"), "valid"));
    assert_string_equal(audit_orphans("q"), "");
    for (int i = 0; i < 3; i++) {
        kill(pids[i], SIGKILL);
        waitpid(pids[i], NULL, 0);
    }
    wait_until(query_int("SELECT COUNT(*) FROM information_schema.processlist "
                         "WHERE user='jobqueue' AND id<>CONNECTION_ID()") <= 2);
    assert_string_equal(audit_orphans("q"), "");
    run_sql(client, "DELETE FROM jobqueue_job WHERE queue='p'");
    mysql_close(client);
}

/* rule N5: diagnostics name each bad server setting. */
static void test_diagnose_names_bad_settings(void **state)
{
    static const char *const bad_settings[] = {"SET GLOBAL innodb_flush_log_at_trx_commit=0",
                                               "SET GLOBAL lock_wait_timeout=1",
                                               "SET GLOBAL max_allowed_packet=1048576"};
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    execute("SET GLOBAL innodb_flush_log_at_trx_commit=1");
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(bad_settings) / sizeof(bad_settings[0]); i++)
        run_sql(client, bad_settings[i]);
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "durability: innodb_flush_log_at_trx_commit is 0");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "max_allowed_packet: ");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "lock_wait_timeout: ");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "doublewrite: ");
    run_sql(client, "SET GLOBAL lock_wait_timeout=DEFAULT");
    run_sql(client, "SET GLOBAL max_allowed_packet=16777216");
    /* Following the advice fixes the problems. */
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=1");
    assert_string_equal(diagnose_findings(JOBQ_DIAGNOSE_PROBLEM), "");
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=0");
    mysql_close(client);
}

/* Migration recreates missing tables, and restores the rows that can be derived from the jobs. */
static void test_migration_recreates_missing_tables(void **state)
{
    static const char *const dropped[] = {"expiry", "activity", "pause", "worker", "size_delta"};
    char buffer[120];
    jobq_settlement s;
    MYSQL *client;

    (void)state;
    begin_worker("w", 30000);
    push_job("dead", "q");
    s = settlement(reserve_one("w", "q", "dead"), JOBQ_OP_DEAD);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    push_job("reserved", "q");
    reserve_one("w", "q", "reserved");
    client = connect_client(database);
    for (size_t i = 0; i < sizeof(dropped) / sizeof(dropped[0]); i++) {
        snprintf(buffer, sizeof(buffer), "DROP TABLE jobqueue_%s", dropped[i]);
        run_sql(client, buffer);
    }
    jobq__store_free(store);
    store = contract_open(dsn);
    assert_ok(jobq__store_schema(store)); /* `jobqueue migrate` */
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job"), 2);
    shift(60000);
    assert_int_equal(maintain_all().handled, 2); /* 1 expired, 1 rescued */
    assert_null(find_job("dead"));
    reserve_one("v", "q", "reserved");
    mysql_close(client);
}

/* rule N5: if the schema is newer than the library, every finding about the schema advises updating
 * the library. */
static void test_diagnose_reports_a_newer_schema(void **state)
{
    jobq_diagnose_params e = {.out = &statements};
    MYSQL *client = connect_client(database);
    bool reported = false;
    char restore[100];

    (void)state;
    push_job("a", "q");
    run_sql(client, "ALTER TABLE jobqueue_control "
                    "COMMENT='jobqueue schema_version=999 compatible_version=999'");
    jobq__store_free(store);
    store = contract_open(dsn);
    jobq__batch_reset(&statements);
    assert_ok(jobq__store_diagnose(store, &e));
    for (const jobq_finding_record *r = e.findings; r; r = r->next)
        if (strcmp(r->check, "schema") == 0) {
            assert_non_null(strstr(r->text, "update the library"));
            reported = true;
        }
    assert_true(reported);
    snprintf(restore, sizeof(restore),
             "ALTER TABLE jobqueue_control "
             "COMMENT='jobqueue schema_version=%d compatible_version=%d'",
             JOBQ__SCHEMA_VERSION, JOBQ__COMPATIBLE_VERSION);
    run_sql(client, restore);
    mysql_close(client);
}

/* rules B8, N5: with binary logging enabled, an ordinary user can still push and complete jobs in a
 * transaction. Diagnostics report unsafe binlog settings. */
static void test_ordinary_user_works_with_the_binary_log(void **state)
{
    server *logging = server_start_with("mariadb", /* shiftable_clock */ false,
                                        "--log-bin=log --server-id=1 --sync-binlog=0");
    jobq_push item = job_item("b", "q");
    jobq_settlement done;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &done, .out = &statements};
    jobq__store *original = store, *administrator;
    MYSQL *client = mysql_init(NULL), *application;
    char url[200];

    (void)state;
    assert_non_null(
        mysql_real_connect(client, NULL, "jobqueue", NULL, NULL, 0, server_socket(logging), 0));
    run_sql(client, "CREATE DATABASE q");
    run_sql(client, "CREATE USER limited_user@'%'");
    run_sql(client, "GRANT ALL ON q.* TO limited_user@'%'");
    snprintf(url, sizeof(url), "mysql://limited_user@127.0.0.1:%d/q", server_port(logging));
    store = contract_open(url);
    push_job("a", "q");
    jobq__batch_reset(&statements);
    application = mysql_init(NULL);
    assert_non_null(mysql_real_connect(application, NULL, "limited_user", NULL, NULL, 0,
                                       server_socket(logging), 0));
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    assert_ok(jobq__store_tx_statement(store, &r));
    run_sql(application, "START TRANSACTION");
    assert_null(execute_statement(application, &r.statement));
    assert_string_equal(push_by_statement(application, &item), "b stored");
    run_sql(application, "COMMIT");
    mysql_close(application);
    assert_null(find_job("a"));
    assert_non_null(find_job("b"));
    /* With binary logging, pushes use the stored function (SELECT) only if the format is ROW and a
     * user with the SUPER privilege has created it. Otherwise they CALL the procedure. */
    run_sql(client, "SET GLOBAL binlog_format='ROW'");
    assert_push_verb("CALL");
    snprintf(url, sizeof(url), "mysql://jobqueue@127.0.0.1:%d/q?migrate=false",
             server_port(logging));
    administrator = contract_open(url);
    assert_ok(jobq__store_schema(administrator));
    jobq__store_free(administrator);
    assert_push_verb("SELECT");
    run_sql(client, "SET GLOBAL binlog_format=MIXED");
    assert_push_verb("CALL");
    run_sql(client, "SET GLOBAL innodb_flush_log_at_trx_commit=1");
    expect_finding(JOBQ_DIAGNOSE_NOTE, "durability: sync_binlog is 0");
    run_sql(client, "SET GLOBAL binlog_format=STATEMENT");
    expect_finding(JOBQ_DIAGNOSE_PROBLEM, "binlog: ");
    jobq__store_free(store);
    store = original;
    mysql_close(client);
    server_remove(logging);
}

static void test_corrupt_counters_do_not_block_the_queue(void **state)
{
    (void)state;
    push_job("corrupt", "q");
    push_job("healthy", "q");
    query_int("UPDATE jobqueue_job SET fence=9223372036854775807, deliveries=fence, crashes=fence, "
              "stalls=fence WHERE id='corrupt'");
    begin_worker("w", 10000);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    shift(60000);
    assert_int_equal(maintain_all().handled, 2);
    assert_int_equal(reserve_jobs("v", "q", 2), 2);
}

/* ---- a store with many old jobs -------------------------------------------------------------- */

/* Adds 10,000 ready, delayed, done and dead jobs to other queues. */
static void add_unrelated_jobs(void)
{
    char sql[1000];

    snprintf(
        sql, sizeof(sql),
        "INSERT INTO jobqueue_job(id, queue, name, enqueued_at, deadline_base, state_or_worker, "
        "available_at, died_at, due, due_state) "
        "WITH RECURSIVE d(n) AS (SELECT 0 UNION ALL SELECT n+1 FROM d WHERE n<49), "
        "s(state) AS (SELECT 0 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4) "
        "SELECT CONCAT_WS('-', state, a.n, b.n), CONCAT('old-', a.n MOD %d), 'old', 1, 1, state, "
        "IF(state=2, 1<<50, 1), state=4, "
        "CASE state WHEN 2 THEN 1<<50 WHEN 3 THEN 1<<50 WHEN 4 THEN 1 END, GREATEST(state, 2) "
        "FROM s, d a, d b",
        OLD_QUEUES);
    query_int(sql);
}

static void expect_cheap_worker_operations(void)
{
    const jobq_slice queue = TEXT("q");
    const jobq_wait w = {.queues = &queue, .queue_count = 1, .timeout_ms = 1, .wake_fd = -1};

    assert_reads_few_rows(assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT));
    assert_reads_few_rows(begin_worker("w", 10000));
    assert_reads_few_rows(push_replacing("a", "1"));
    assert_reads_few_rows(reserve_one("w", "q", "a"));
    assert_reads_few_rows(push_replacing("b", "2"));
    assert_reads_few_rows(assert_ok(jobq__store_list_reserved(store, TEXT("w"), &got)));
    assert_reads_few_rows(assert_ok(jobq__store_workers(store, &got)));
    shift(60000);
    assert_reads_few_rows(assert_int_equal(maintain_all().handled, 1));
    assert_reads_few_rows(assert_ok(jobq__store_deregister(store, TEXT("w"))));
    assert_reads_few_rows(settle_op("v", reserve_one("v", "q", "a"), JOBQ_OP_DONE));
    assert_reads_few_rows(settle_op("v", reserve_one("v", "q", "b"), JOBQ_OP_DONE));
}

static void expect_cheap_admin_operations(void)
{
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 100};

    push_job("a", "q");
    assert_reads_few_rows(assert_non_null(find_job("a")));
    assert_reads_few_rows(count_jobs("q"));
    assert_reads_few_rows(cancel_one("a"));
    for (int state = JOBQ_READY; state <= JOBQ_DEAD; state++) {
        jobq_list_params l = {
            .queue = TEXT("q"), .state = (uint8_t)state, .limit = 10, .out = &got};

        assert_reads_few_rows(assert_ok(jobq__store_list(store, &l)));
    }
    assert_reads_few_rows(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false));
    assert_reads_few_rows(assert_ok(jobq__store_clear(store, &clear)));
    jobq__batch_reset(&got);
    assert_reads_few_rows(assert_ok(jobq__store_queues(store, &got)));
    assert_int_equal(got.count, OLD_QUEUES); /* "q" is unused now */
}

/* The query planner must choose cheap plans whatever its statistics say. The first round runs with
 * outdated statistics that describe an empty table, and the second after ANALYZE TABLE. */
static void test_cost_is_independent_of_other_queues(void **state)
{
    (void)state;
    count_jobs("q");
    query_int("ALTER TABLE jobqueue_job STATS_AUTO_RECALC=0");
    add_unrelated_jobs();
    for (int round = 0; round < 2; round++) {
        expect_cheap_worker_operations();
        expect_cheap_admin_operations();
        query_int("ANALYZE TABLE jobqueue_job, jobqueue_worker");
    }
}

static void test_many_queues_take_few_statements(void **state)
{
    MYSQL *client = connect_client(database);
    int64_t before;

    (void)state;
    set_capacity("q-5-only-capacity", 1);
    query_int("INSERT INTO jobqueue_job(id, queue, name, enqueued_at, deadline_base, available_at) "
              "WITH RECURSIVE d(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM d WHERE n<600) "
              "SELECT n, CONCAT('q-', n), 'test', 1, 1, 1 FROM d");
    query_int("INSERT INTO jobqueue_activity SELECT 3, name, 1, '', 1, 1, 0, 0, 0, 0, '' FROM "
              "(SELECT queue AS name FROM jobqueue_job "
              "UNION ALL SELECT CONCAT(queue, '-only-metrics') FROM jobqueue_job) queues");
    jobq__batch_reset(&got);
    before = count_statements(client);
    assert_ok(jobq__store_queues(store, &got));
    assert_in_range(count_statements(client) - before, 1, 50);
    assert_int_equal(got.count, 1201);
    mysql_close(client);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_orphaned_jobs_are_rescued),
        cmocka_unit_test(test_audit_under_load),
        cmocka_unit_test(test_diagnose_names_bad_settings),
        cmocka_unit_test(test_migration_recreates_missing_tables),
        cmocka_unit_test(test_diagnose_reports_a_newer_schema),
        cmocka_unit_test(test_ordinary_user_works_with_the_binary_log),
        cmocka_unit_test(test_corrupt_counters_do_not_block_the_queue),
        cmocka_unit_test(test_cost_is_independent_of_other_queues),
        cmocka_unit_test(test_many_queues_take_few_statements),
    };

    return contract_run("mysql: production", &mysql_driver, tests,
                        sizeof(tests) / sizeof(tests[0]));
}
