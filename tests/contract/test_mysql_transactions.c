/* SPDX-License-Identifier: MIT
 *
 * Tests guards, fenced statements and the application's own transactions on MariaDB or MySQL.
 */
#include "contract/guarantees.h"
#include "contract/mysql_fixture.h"

#include <locale.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/clock.h"

/* ---- guards ---------------------------------------------------------------------------------- */

static int push_guarded(const char *id, const char *sql, const jobq_param *params, size_t n)
{
    const jobq_statement guard = {.text = TEXT(sql), .params = params, .param_count = n};
    jobq_push item = job_item(id, "q");
    int rc;

    item.guard = &guard;
    rc = jobq__store_push(store, &item, 1);
    return rc < 0 ? rc : item.result;
}

/* rule B7: guard parameters keep their types, and results are converted to booleans as
 * specified. */
static void test_guard_parameters_and_results(void **state)
{
    static const struct {
        const char *sql;
        bool is_true;
    } rows[] = {{"SELECT 1", true},
                {"SELECT 0", false},
                {"SELECT NULL", false},
                {"SELECT ''", false},
                {"SELECT '0'", true},
                {"SELECT 0.00", false},
                {"SELECT 0.5", true},
                {"SELECT 0e0", false},
                {"SELECT 1e-3", true},
                {"SELECT SUM(0)", false},
                {"SELECT 1 FROM jobqueue_job WHERE 1=0", false},
                {"(SELECT 2)", true},
                {"WITH x AS (SELECT 3 AS n) SELECT n FROM x", true},
                {"/* why */ SELECT 1", true}};
    const jobq_param params[] = {{.type = JOBQ_PARAM_INT, .integer = INT64_MIN},
                                 {.type = JOBQ_PARAM_DOUBLE, .real = 0.1},
                                 {.type = JOBQ_PARAM_TEXT, .bytes = TEXT("m\xc3\xa4il")},
                                 {.type = JOBQ_PARAM_BYTES, .bytes = {"\xff\0x", 3}},
                                 {.type = JOBQ_PARAM_NULL},
                                 {.type = JOBQ_PARAM_TEXT, .bytes = {"", 0}}};
    char id[16];

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        snprintf(id, sizeof(id), "job-%zu", i);
        if (push_guarded(id, rows[i].sql, NULL, 0) != (rows[i].is_true ? 0 : JOBQ_EGUARD))
            fail_msg("%s", rows[i].sql);
        assert_int_equal(find_job(id) != NULL, rows[i].is_true);
    }
    assert_int_equal(push_guarded("values",
                                  "SELECT ?=-9223372036854775808 AND ?=0.1e0 AND "
                                  "CHAR_LENGTH(?)=4 AND HEX(?)='FF0078' AND ? IS NULL AND ?=''",
                                  params, 6),
                     0);
    assert_int_equal(push_guarded("few", "SELECT ? AND ?", params, 1), JOBQ_EINVAL);
    assert_error_contains("takes 2 values, got 1");
    assert_int_equal(push_guarded("ddl", "DROP TABLE jobqueue_job", NULL, 0), JOBQ_EINVAL);
    assert_error_contains("SELECT, WITH, VALUES");
    assert_int_equal(push_guarded("two", "SELECT 1; DELETE FROM jobqueue_job", NULL, 0),
                     JOBQ_EINVAL);
    assert_int_equal(push_guarded("none", "SELECT x FROM no_such_table", NULL, 0), JOBQ_EINVAL);
    assert_error_contains("the guard failed");
    assert_error_contains("no_such_table");
    assert_null(strstr(jobq_error_message(jobq_error_last()), "migrate"));
    assert_null(find_job("none"));
    assert_int_equal(push_guarded("more", "SELECT (SELECT 1 UNION SELECT 2)", NULL, 0),
                     JOBQ_EINVAL);
}

/* rule B7: a locale with a decimal comma does not affect guards. */
static void test_values_in_a_comma_locale(void **state)
{
    jobq_test_comma_locale();
    test_guard_parameters_and_results(state);
    setlocale(LC_ALL, "C");
}

/* Child process that pushes until the guard has rejected two jobs. */
static void push_until_guard_rejects(int process)
{
    char id[32];
    int rejected = 0;

    store = contract_open(dsn);
    for (int k = 0; rejected < 2; k++) {
        int rc;

        snprintf(id, sizeof(id), "%d-%d", process, k);
        rc = push_guarded(id, "SELECT COUNT(*)<10 FROM jobqueue_job WHERE queue='q'", NULL, 0);
        if (rc < 0 && rc != JOBQ_EGUARD && rc != JOBQ_EBUSY)
            _exit(1);
        rejected += rc == JOBQ_EGUARD;
    }
    jobq__store_free(store);
    _exit(0);
}

/* Rule B7. */
static void test_guard_within_a_batch(void **state)
{
    (void)state;
    expect_guard_sees_its_batch("jobqueue_jobs");
}

/* rule B7: evaluating the guard and storing the job are atomic. */
static void test_guard_and_push_are_atomic(void **state)
{
    pid_t pids[4];
    int status;

    (void)state;
    assert_int_equal(count_jobs("q").ready, 0);
    for (int i = 0; i < 4; i++) {
        pids[i] = fork();
        if (pids[i] == 0)
            push_until_guard_rejects(i);
    }
    for (int i = 0; i < 4; i++) {
        assert_int_equal(waitpid(pids[i], &status, 0), pids[i]);
        assert_int_equal(status, 0);
    }
    assert_int_equal(count_jobs("q").ready, 10);
}

/* ---- fenced statements ----------------------------------------------------------------------- */

static int run_fenced(const jobq_record *r, const char *worker, const char *sql,
                      const jobq_param *params, size_t n, jobq_param *value)
{
    jobq_fenced_params e = {.worker = TEXT(worker),
                            .id = r->id,
                            .queue = TEXT("q"),
                            .token = r->token,
                            .statement = {.text = TEXT(sql), .params = params, .param_count = n},
                            .out = &statements};
    int rc;

    jobq__batch_reset(&statements);
    rc = jobq__store_execute_fenced(store, &e);
    if (value)
        *value = e.value;
    return rc < 0 ? rc : e.result;
}

/* rule O1: a fenced statement runs only with the current lease token, and is rolled back on
 * failure. */
static void test_fenced_statement_needs_the_lease(void **state)
{
    const jobq_param n = {.type = JOBQ_PARAM_INT, .integer = 7};
    jobq_batch first = {0};
    jobq_record old;
    jobq_param value;
    char sql[200];

    (void)state;
    push_job("a", "q");
    snprintf(sql, sizeof(sql), "CREATE TABLE %s.work(n INT PRIMARY KEY, t VARCHAR(9))", database);
    execute(sql);
    begin_worker("w", 30000);
    begin_worker("v", 30000);
    old = *reserve_one("w", "q", "a");
    old.id = jobq_batch_copy(&first, old.id.p, old.id.n);
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(?)", &n, 1, &value), 0);
    assert_int_equal(value.type, JOBQ_PARAM_INT);
    assert_int_equal(value.integer, 1);
    assert_int_equal(run_fenced(&old, "v", "INSERT INTO work(n) VALUES(8)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    /* A statement that fails after inserting some rows is rolled back completely. */
    assert_int_equal(
        run_fenced(&old, "w", "INSERT INTO work(n) VALUES(9), (10), (7)", NULL, 0, NULL),
        JOBQ_EINVAL);
    assert_error_contains("the fenced statement failed");
    assert_int_equal(run_fenced(&old, "w", "ALTER TABLE work ADD COLUMN x INT", NULL, 0, NULL),
                     JOBQ_EINVAL);
    assert_int_equal(settle_op("w", &old, JOBQ_OP_RETRY), 0);
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(11)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    reserve_one("w", "q", "a");
    assert_int_equal(run_fenced(&old, "w", "INSERT INTO work(n) VALUES(12)", NULL, 0, NULL),
                     JOBQ_ELEASE);
    assert_int_equal(run_fenced(got.first, "w", "UPDATE work SET t='x' WHERE n=?", &n, 1, &value),
                     0);
    assert_int_equal(value.integer, 1);
    assert_int_equal(run_fenced(got.first, "w", "SELECT t, n FROM work", NULL, 0, &value), 0);
    assert_int_equal(value.type, JOBQ_PARAM_TEXT);
    assert_memory_equal(value.bytes.p, "x", 2);
    assert_int_equal(query_int("SELECT GROUP_CONCAT(n) FROM work"), 7);
    jobq__batch_free(&first);
}

/* rule O1: a fenced statement may call a procedure. If that ends the transaction, the driver
 * reports an error and does not reuse the session state. */
static void test_fenced_statement_calls_procedure(void **state)
{
    MYSQL *client;
    jobq_param value;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    run_sql(client, "CREATE PROCEDURE good(x INT) BEGIN INSERT INTO work VALUES(x); SELECT x+1; "
                    "SELECT 'more'; END");
    run_sql(client, "CREATE PROCEDURE bad() BEGIN COMMIT; INSERT INTO work VALUES(99); "
                    "SET autocommit=0; END");
    begin_worker("w", 30000);
    reserve_one("w", "q", "a");
    assert_int_equal(run_fenced(got.first, "w", "CALL good(5)", NULL, 0, &value), 0);
    assert_int_equal(value.integer, 6);
    assert_int_equal(run_fenced(got.first, "w", "CALL bad()", NULL, 0, NULL), JOBQ_EINVAL);
    assert_error_contains("ended its transaction");
    push_job("b", "q");
    assert_int_equal(query_int_on(client, "SELECT COUNT(*) FROM jobqueue_job"), 2);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    mysql_close(client);
}

/* rule O1: another connection cannot settle a job while its fenced statement is running. */
static void test_fenced_statement_blocks_settlement(void **state)
{
    MYSQL *client;
    jobq__store *other = open_other("jobqueue", database, "read_timeout=2");
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};
    pid_t pid;
    int status;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    begin_worker("w", 30000);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    pid = fork();
    if (pid == 0) {
        store = contract_open(dsn);
        _exit(run_fenced(got.first, "w", "INSERT INTO work SELECT SLEEP(3)", NULL, 0, NULL) != 0);
    }
    wait_until(query_int_on(client, "SELECT COUNT(*) FROM information_schema.processlist "
                                    "WHERE state='User sleep'") == 1,
               10);
    assert_code(jobq__store_exchange(other, &x), JOBQ_EBUSY);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_ok(jobq__store_exchange(other, &x));
    assert_int_equal(s.result, 0);
    assert_int_equal(query_int_on(client, "SELECT COUNT(*) FROM work"), 1);
    mysql_close(client);
    jobq__store_free(other);
}

/* ---- the application's own transactions ------------------------------------------------------ */

/* rule B8: checks every result of a transactional push at the given isolation level. */
static void push_in_a_transaction(const char *isolation)
{
    jobq_push item = job_item("a", "q");
    MYSQL *client = connect_client(NULL); /* no default database */
    char sql[100];

    snprintf(sql, sizeof(sql), "SET SESSION TRANSACTION ISOLATION LEVEL %s", isolation);
    run_sql(client, sql);
    item.unique = TEXT("key");
    item.delay_ms = 60000;
    item.body = (jobq_slice){"\xff\0\x80'\\", 5};
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    assert_null(find_job("a"));
    run_sql(client, "ROLLBACK");
    assert_null(find_job("a"));
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    item.id = TEXT("b");
    assert_string_equal(push_by_statement(client, &item), "a conflict");
    item.on_duplicate = JOBQ_DUPLICATE_ERROR;
    assert_string_equal(push_by_statement(client, &item), "a duplicate");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item.delay_ms = 30000;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    item = job_item("c", "full");
    assert_string_equal(push_by_statement(client, &item), "c full");
    item = job_item("d", "q");
    assert_string_equal(push_by_statement(client, &item), "d stored");
    assert_string_equal(push_by_statement(client, &item), "d duplicate");
    item.idempotent = true;
    assert_string_equal(push_by_statement(client, &item), "d conflict");
    run_sql(client, "COMMIT");
    mysql_close(client);
    assert_int_equal(find_job("a")->state, JOBQ_DELAYED);
    assert_true(find_job("a")->available_at_ms < store_now() + 40000);
    assert_memory_equal(find_job("a")->body.p, "\xff\0\x80'\\", 5);
    assert_null(find_job("b"));
    assert_null(find_job("c"));
    assert_int_equal(settle_op("w", reserve_one("w", "q", "d"), JOBQ_OP_DONE), 0);
    assert_int_equal(cancel_one("a"), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DEAD_DELETE, "a", /* dry_run */ false), 0);
}

/* Rule B8. */
static void test_push_in_a_transaction(void **state)
{
    static const char *const isolations[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE",
                                             "READ UNCOMMITTED"};

    (void)state;
    push_job("first", "full");
    set_capacity("full", 1);
    for (size_t i = 0; i < sizeof(isolations) / sizeof(isolations[0]); i++)
        push_in_a_transaction(isolations[i]);
}

/* rule B8: a push creates a successor while the key's owner is running. The caller tests this with
 * no capacity, a removed capacity and spare capacity. */
static void replace_in_a_transaction(MYSQL *client)
{
    jobq_push item = job_item("a", "q");

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    item.delay_ms = 60000;
    item.max_wait_ms = 100000;
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    item.id = TEXT("b");
    item.body = TEXT("later");
    item.delay_ms = 90000000;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    run_sql(client, "COMMIT");
    assert_memory_equal(find_job("a")->body.p, "later", 5);
    assert_true(find_job("a")->available_at_ms <= find_job("a")->enqueued_at_ms + 100000);
    item.delay_ms = 0;
    assert_string_equal(push_by_statement(client, &item), "a replaced");
    reserve_one("w", "q", "a");
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    run_sql(client, "ROLLBACK");
    assert_null(find_job("b"));
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    item.id = TEXT("c");
    item.body = TEXT("last");
    assert_string_equal(push_by_statement(client, &item), "b replaced");
    run_sql(client, "COMMIT");
    assert_null(find_job("c"));
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_string_equal(audit_orphans("q"), "");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    maintain_all();
    assert_memory_equal(reserve_one("w", "q", "b")->body.p, "last", 4);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* Rule B8. */
static void test_replace_in_a_transaction(void **state)
{
    MYSQL *client;

    (void)state;
    begin_worker("w", 3600000);
    client = connect_client(NULL);
    replace_in_a_transaction(client);
    set_capacity("q", 0);
    replace_in_a_transaction(client);
    set_capacity("q", 2);
    replace_in_a_transaction(client);
    mysql_close(client);
}

/* With snapshot isolation (the default since MariaDB 11.6.2), locking a row that changed after the
 * snapshot fails, and the application must retry its transaction. */
static bool isolate_snapshots(MYSQL *client, bool on)
{
    if (query_int_on(client, "SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") < 0)
        return !on;
    run_sql(client, on ? "SET SESSION innodb_snapshot_isolation=1"
                       : "SET SESSION innodb_snapshot_isolation=0");
    return true;
}

static void push_under_old_snapshot(bool isolated)
{
    jobq_push item = job_item("new", "q");
    MYSQL *client = connect_client(database);

    if (!isolate_snapshots(client, isolated)) {
        mysql_close(client);
        return;
    }
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "new"), JOBQ_OP_DONE), 0);
    item.id = TEXT("next");
    assert_string_equal(push_by_statement(client, &item), "next stored");
    run_sql(client, "COMMIT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "next"), JOBQ_OP_DONE), 0);
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT("later");
    if (isolated) {
        const char *result = push_by_statement(client, &item);

        if (!strstr(result, "Record has changed"))
            fail_msg("expected a snapshot conflict, got: %s", result);
        run_sql(client, "ROLLBACK");
        run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    }
    assert_string_equal(push_by_statement(client, &item), "next conflict");
    run_sql(client, "COMMIT");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "next"), JOBQ_OP_DONE), 0);
    mysql_close(client);
}

/* rule B8: uniqueness is correct even if the key was acquired or released after the snapshot. */
static void test_unique_key_holds_with_an_old_snapshot(void **state)
{
    (void)state;
    push_under_old_snapshot(/* isolated */ false);
    push_under_old_snapshot(/* isolated */ true);
}

/* rule K2: after a snapshot conflict, the driver turns the setting off and retries. A real conflict
 * needs a race within one statement, so a trigger raises its error while the setting is on. */
static void test_snapshot_conflict_turns_isolation_off(void **state)
{
    jobq_push item = job_item("b", "q");
    int rc;

    (void)state;
    if (query_int("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") < 0)
        skip();
    push_job("a", "q");
    query_int("CREATE TRIGGER conflict BEFORE INSERT ON jobqueue_job FOR EACH ROW "
              "IF @@session.innodb_snapshot_isolation THEN "
              "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1020; END IF");
    execute("SET GLOBAL innodb_snapshot_isolation=ON");
    jobq__store_disconnect(store);
    rc = jobq__store_push(store, &item, 1);
    execute("SET GLOBAL innodb_snapshot_isolation=DEFAULT");
    assert_ok(rc);
    assert_int_equal(query_int("SELECT COUNT(*) FROM jobqueue_job"), 2);
}

/* rule B8: an uncommitted push is invisible and blocks no other client, even if it found its
 * unique key in use. */
static void test_does_not_block_others(void **state)
{
    jobq_push item = job_item("owner", "q");
    int64_t start_ms = jobq__clock_mono_ms();
    MYSQL *client;

    (void)state;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    client = connect_client(NULL);
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    run_sql(client, "START TRANSACTION");
    item.id = TEXT("other");
    assert_string_equal(push_by_statement(client, &item), "owner conflict");
    item = job_item("free", "q");
    assert_string_equal(push_by_statement(client, &item), "free stored");
    settle_op("w", reserve_one("w", "q", "owner"), JOBQ_OP_DONE);
    set_capacity("q", 5);
    assert_int_equal(count_jobs("q").ready, 0);
    run_write_operations();
    assert_true(jobq__clock_mono_ms() - start_ms < 8000);
    run_sql(client, "COMMIT");
    mysql_close(client);
    reserve_one("w", "q", "free");
}

static void attach(const char *id, const char *key)
{
    const jobq_kv write = {TEXT(key), TEXT("value")};
    jobq_attachments a = {
        .queue = TEXT("q"), .id = TEXT(id), .writes = &write, .write_count = 1, .out = &statements};

    assert_ok(jobq__store_attachments(store, &a));
    assert_int_equal(a.result, 0);
}

/* These inserts are next to the rows of the job "middle". A gap lock would make them time out. */
static void attach_to_neighbours(void)
{
    attach("before", "z");
    attach("after", "a");
    attach("last", "a");
}

static void test_deleting_attachments_in_a_transaction_blocks_no_other_job(void **state)
{
    jobq_batch out = {0};
    jobq_push item = job_item("middle", "q");
    jobq_settlement s;
    jobq_tx_params done = {.worker = TEXT("w"), .done = &s, .out = &out};
    jobq_tx_params replace = {.push = &item, .out = &out};

    (void)state;
    push_job("before", "q");
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    push_job("after", "q");
    push_job("last", "q");
    attach("middle", "a");
    attach("middle", "b");

    item.id = TEXT("replacement");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_ok(jobq__store_tx_statement(store, &replace));
    run_in_transaction(&replace.statement, attach_to_neighbours, /* commit */ true);
    assert_int_equal(query_int("SELECT COUNT(DISTINCT job) FROM jobqueue_attachment"), 3);

    query_int("DELETE FROM jobqueue_attachment");
    query_int("UPDATE jobqueue_job SET has_attachments = 0, `rank` = IF(id = 'middle', 0, 9)");
    attach("middle", "a");
    begin_worker("w", 30000);
    s = settlement(reserve_one("w", "q", "middle"), JOBQ_OP_DONE);
    assert_ok(jobq__store_tx_statement(store, &done));
    run_in_transaction(&done.statement, attach_to_neighbours, /* commit */ true);
    assert_int_equal(query_int("SELECT COUNT(DISTINCT job) FROM jobqueue_attachment"), 3);
    jobq__batch_free(&out);
}

/* TRUNCATE makes the server use the same primary keys again. */
static void test_attachments_without_a_job_are_reported_and_not_inherited(void **state)
{
    jobq_batch out = {0};
    jobq_audit audit = {.queue = TEXT("q"), .limit = 10, .out = &out};
    jobq_attachments read = {.queue = TEXT("q"), .id = TEXT("new"), .read = true, .out = &out};

    (void)state;
    push_job("old", "q");
    attach("old", "a");
    query_int("TRUNCATE jobqueue_job");
    assert_ok(jobq__store_audit(store, &audit));
    assert_non_null(audit.orphans);
    assert_memory_equal(audit.orphans->id.p, "old", 3);

    push_job("new", "q");
    assert_ok(jobq__store_attachments(store, &read));
    assert_int_equal(read.item_count, 0);
    attach("new", "b");
    assert_ok(jobq__store_attachments(store, &read));
    assert_int_equal(read.item_count, 1);
    assert_ok(jobq__store_audit(store, &audit));
    assert_null(audit.orphans);
    jobq__batch_free(&out);
}

/* rule O1: the application's writes and the job's completion commit atomically. */
static void test_done_in_a_transaction(void **state)
{
    jobq_settlement s;
    jobq_tx_params r = {.worker = TEXT("w"), .done = &s, .out = &statements};
    jobq_batch out = {0};
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    for (int i = 0; i < 10; i++) {
        s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
        s.history = TEXT(i ? "later" : "first");
        assert_int_equal(settle_with("w", &s), 0);
    }
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 60000;
    s.stored_result = TEXT("result");
    /* A tombstone is a done job that is kept without its body. */
    s.keep_tombstone = true;
    s.history = TEXT("eleventh");
    r.out = &out;
    assert_ok(jobq__store_tx_statement(store, &r));
    client = connect_client(database);
    run_sql(client, "CREATE TABLE work(n INT)");
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(1)");
    assert_null(execute_statement(client, &r.statement));
    run_sql(client, "ROLLBACK");
    assert_int_equal(find_job("a")->state, JOBQ_RESERVED);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(2)");
    assert_null(execute_statement(client, &r.statement));
    run_sql(client, "COMMIT");
    assert_int_equal(find_job("a")->state, JOBQ_DONE);
    assert_memory_equal(find_job("a")->stored_result.p, "result", 6);
    assert_int_equal(find_job("a")->body.n, 0);
    assert_true(find_job("a")->keep_until_ms > store_now());
    assert_int_equal(find_job("a")->history_count, 10);
    assert_memory_equal(find_job("a")->history[0].p, "later", 5);
    assert_memory_equal(find_job("a")->history[9].p, "eleventh", 8);
    assert_int_equal(settle_with("w", &s), JOBQ_ELEASE);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "INSERT INTO work VALUES(3)");
    assert_non_null(
        strstr(execute_statement(client, &r.statement), "the lease of the job is lost"));
    run_sql(client, "ROLLBACK");
    assert_int_equal(query_int_on(client, "SELECT SUM(n) FROM work"), 2);
    mysql_close(client);
    jobq__batch_free(&out);
}

/* Without CREATE ROUTINE, ordinary pushes work. Transactional pushes fail with an error that names
 * the privilege. Rule B8. */
static void test_missing_routine_privilege(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq_tx_params r = {.push = &item, .out = &statements};
    jobq__store *restricted;

    (void)state;
    execute("CREATE USER limited_user@'%'");
    execute("CREATE DATABASE plain");
    execute("GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP, CREATE VIEW "
            "ON plain.* TO limited_user@'%'");
    restricted = open_other("limited_user", "plain", "");
    assert_ok(jobq__store_push(restricted, &item, 1));
    jobq__batch_reset(&statements);
    assert_code(jobq__store_tx_statement(restricted, &r), JOBQ_ECONF);
    assert_error_contains("jobqueue_push");
    assert_error_contains("CREATE ROUTINE");
    {
        jobq__store *original = store;

        store = restricted;
        assert_non_null(strstr(diagnose_findings(JOBQ_DIAGNOSE_NOTE), "routines: "));
        store = original;
    }
    execute("GRANT CREATE ROUTINE, ALTER ROUTINE, EXECUTE ON plain.* TO limited_user@'%'");
    jobq__store_disconnect(restricted);
    assert_ok(jobq__store_tx_statement(restricted, &r)); /* creates the routine */
    jobq__store_free(restricted);
    execute("DROP PROCEDURE plain.jobqueue_push");
    restricted = open_other("limited_user", "plain", "migrate=false");
    assert_code(jobq__store_tx_statement(restricted, &r), JOBQ_ECONF);
    assert_ok(jobq__store_schema(restricted)); /* `jobqueue migrate` */
    assert_ok(jobq__store_tx_statement(restricted, &r));
    jobq__store_free(restricted);
    execute("DROP DATABASE plain");
}

/* A failed call leaves nothing behind, and does not end the caller's transaction. Rule B8. */
static void test_call_is_atomic(void **state)
{
    MYSQL *client = connect_client(database);
    jobq_push good = job_item("good", "q"), bad = job_item("bad", "limited");

    (void)state;
    set_capacity("limited", 5);
    query_int("ALTER TABLE jobqueue_size_delta ADD CONSTRAINT last_write_fails CHECK (added=0)");
    assert_non_null(strstr(push_by_statement(client, &bad), "last_write_fails"));
    run_sql(client, "SET autocommit=0");
    assert_string_equal(push_by_statement(client, &good), "good stored");
    assert_non_null(strstr(push_by_statement(client, &bad), "last_write_fails"));
    assert_null(find_job("good"));
    run_sql(client, "COMMIT");
    mysql_close(client);
    assert_non_null(find_job("good"));
    assert_null(find_job("bad"));
}

/* The transactional pushes above use the stored function jobqueue_push. The following tests drop
 * it, so that the driver falls back to the stored procedure of the same name. */
static void drop_push_function(void)
{
    assert_push_verb("SELECT");
    query_int("DROP FUNCTION jobqueue_push");
    assert_push_verb("CALL");
}

/* Rule B8. */
static void test_procedure_push_in_a_transaction(void **state)
{
    drop_push_function();
    test_push_in_a_transaction(state);
}

/* Rule B8. */
static void test_procedure_replace_in_a_transaction(void **state)
{
    drop_push_function();
    test_replace_in_a_transaction(state);
}

/* Rule B8. */
static void test_procedure_old_snapshot(void **state)
{
    drop_push_function();
    test_unique_key_holds_with_an_old_snapshot(state);
}

/* Rule B8. */
static void test_procedure_does_not_block_others(void **state)
{
    drop_push_function();
    test_does_not_block_others(state);
}

/* Rule B8. */
static void test_procedure_call_is_atomic(void **state)
{
    drop_push_function();
    test_call_is_atomic(state);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_guard_parameters_and_results),
        cmocka_unit_test(test_values_in_a_comma_locale),
        cmocka_unit_test(test_guard_within_a_batch),
        cmocka_unit_test(test_guard_and_push_are_atomic),
        cmocka_unit_test(test_fenced_statement_needs_the_lease),
        cmocka_unit_test(test_fenced_statement_calls_procedure),
        cmocka_unit_test(test_fenced_statement_blocks_settlement),
        cmocka_unit_test(test_push_in_a_transaction),
        cmocka_unit_test(test_replace_in_a_transaction),
        cmocka_unit_test(test_unique_key_holds_with_an_old_snapshot),
        cmocka_unit_test(test_snapshot_conflict_turns_isolation_off),
        cmocka_unit_test(test_does_not_block_others),
        cmocka_unit_test(test_done_in_a_transaction),
        cmocka_unit_test(test_deleting_attachments_in_a_transaction_blocks_no_other_job),
        cmocka_unit_test(test_attachments_without_a_job_are_reported_and_not_inherited),
        cmocka_unit_test(test_missing_routine_privilege),
        cmocka_unit_test(test_call_is_atomic),
        cmocka_unit_test(test_procedure_push_in_a_transaction),
        cmocka_unit_test(test_procedure_replace_in_a_transaction),
        cmocka_unit_test(test_procedure_old_snapshot),
        cmocka_unit_test(test_procedure_does_not_block_others),
        cmocka_unit_test(test_procedure_call_is_atomic),
    };

    return contract_run("mysql: transactions", &mysql_driver, tests,
                        sizeof(tests) / sizeof(tests[0]));
}
