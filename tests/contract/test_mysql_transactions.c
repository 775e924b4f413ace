/* SPDX-License-Identifier: MIT
 *
 * Tests the application's own transactions on MariaDB or MySQL.
 */
#include "contract/mysql_fixture.h"
#include "contract/shared/guarantees.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/clock.h"

/* rule B8: checks every result of a transactional push at the given isolation level. */
static void push_in_a_transaction(const char *isolation)
{
    jobq_push item = job_item("a", "q");
    MYSQL *client = connect_client(NULL); /* no default database */
    char sql[100];

    snprintf(sql, sizeof(sql), "SET SESSION TRANSACTION ISOLATION LEVEL %s", isolation);
    run_sql(client, sql);
    item.delay_ms = 30000;
    item.body = (jobq_slice){"\xff\0\x80'\\", 5};
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    assert_null(find_job("a"));
    run_sql(client, "ROLLBACK");
    assert_null(find_job("a"));
    run_sql(client, "START TRANSACTION");
    assert_string_equal(push_by_statement(client, &item), "a stored");
    item = job_item("c", "full");
    assert_string_equal(push_by_statement(client, &item), "c full");
    item = job_item("d", "q");
    assert_string_equal(push_by_statement(client, &item), "d stored");
    assert_string_equal(push_by_statement(client, &item), "d duplicate");
    run_sql(client, "COMMIT");
    mysql_close(client);
    assert_int_equal(find_job("a")->state, JOBQ_DELAYED);
    assert_true(find_job("a")->available_at_ms < store_now() + 40000);
    assert_memory_equal(find_job("a")->body.p, "\xff\0\x80'\\", 5);
    assert_null(find_job("c"));
    assert_int_equal(settle_op("w", reserve_one("w", "q", "d"), JOBQ_OP_DONE), 0);
    assert_int_equal(cancel_one("a"), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", /* dry_run */ false), 0);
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

/* rule B8: the id is reported as in use even if its job was stored after the snapshot. */
static void test_id_holds_with_an_old_snapshot(void **state)
{
    jobq_push item = job_item("new", "q");
    MYSQL *client;

    (void)state;
    push_job("old", "q");
    client = connect_client(database);
    /* With this setting (the default since MariaDB 11.6.2), the server may fail the transaction. */
    if (query_int_on(client, "SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") >= 0)
        run_sql(client, "SET SESSION innodb_snapshot_isolation=0");
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    push_job("new", "q");
    assert_string_equal(push_by_statement(client, &item), "new duplicate");
    run_sql(client, "COMMIT");
    mysql_close(client);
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

/* rule B8: an uncommitted push is invisible and blocks no other client, even if its unique key
 * is in use. */
static void test_does_not_block_others(void **state)
{
    jobq_push item = job_item("owner", "q");
    MYSQL *client;

    (void)state;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    client = connect_client(NULL);
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    run_sql(client, "START TRANSACTION");
    item.id = TEXT("other");
    item.deferred = TEXT("message");
    assert_string_equal(push_by_statement(client, &item), "other stored");
    item = job_item("free", "q");
    assert_string_equal(push_by_statement(client, &item), "free stored");
    settle_op("w", reserve_one("w", "q", "owner"), JOBQ_OP_DONE);
    set_capacity("q", 5);
    assert_int_equal(count_jobs("q").ready, 0);
    run_write_operations();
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
    jobq_settlement s;
    jobq_tx_params done = {.worker = TEXT("w"), .done = &s, .out = &out};

    (void)state;
    push_job("before", "q");
    push_job("middle", "q");
    push_job("after", "q");
    push_job("last", "q");
    query_int("UPDATE jobqueue_job SET `rank` = IF(id = 'middle', 1, 19)");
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
    jobq_attachments read = {.queue = TEXT("q"), .id = TEXT("new"), .read = true, .out = &out};

    (void)state;
    push_job("old", "q");
    attach("old", "a");
    query_int("TRUNCATE jobqueue_job");
    assert_string_equal(audit_orphans("q"), "#1/0 ");

    push_job("new", "q");
    assert_ok(jobq__store_attachments(store, &read));
    assert_int_equal(read.item_count, 0);
    attach("new", "b");
    assert_ok(jobq__store_attachments(store, &read));
    assert_int_equal(read.item_count, 1);
    assert_string_equal(audit_orphans("q"), "");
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
    execute("GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP "
            "ON plain.* TO limited_user@'%'");
    restricted = open_other("limited_user", "plain", "");
    assert_ok(jobq__store_push(restricted, &item, 1));
    jobq__batch_reset(&statements);
    assert_code(jobq__store_tx_statement(restricted, &r), JOBQ_ECONF);
    assert_error_contains("stored procedures for transactional statements are missing");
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
static void test_procedure_old_snapshot(void **state)
{
    drop_push_function();
    test_id_holds_with_an_old_snapshot(state);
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
        cmocka_unit_test(test_push_in_a_transaction),
        cmocka_unit_test(test_id_holds_with_an_old_snapshot),
        cmocka_unit_test(test_snapshot_conflict_turns_isolation_off),
        cmocka_unit_test(test_does_not_block_others),
        cmocka_unit_test(test_done_in_a_transaction),
        cmocka_unit_test(test_deleting_attachments_in_a_transaction_blocks_no_other_job),
        cmocka_unit_test(test_attachments_without_a_job_are_reported_and_not_inherited),
        cmocka_unit_test(test_missing_routine_privilege),
        cmocka_unit_test(test_call_is_atomic),
        cmocka_unit_test(test_procedure_push_in_a_transaction),
        cmocka_unit_test(test_procedure_old_snapshot),
        cmocka_unit_test(test_procedure_does_not_block_others),
        cmocka_unit_test(test_procedure_call_is_atomic),
    };

    return contract_run("mysql: transactions", &mysql_driver, tests,
                        sizeof(tests) / sizeof(tests[0]));
}
