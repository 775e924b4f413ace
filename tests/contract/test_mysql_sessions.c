/* SPDX-License-Identifier: MIT
 *
 * Tests the MySQL driver with unusual session settings, restarts, locks and killed connections.
 */
#include "contract/mysql_fixture.h"

#include <sys/wait.h>
#include <unistd.h>

#include "util/clock.h"

/* ---- sessions -------------------------------------------------------------------------------- */

/* rule B9: the store's clock is correct regardless of the server's session defaults. */
static void test_unusual_session_defaults(void **state)
{
    static const char *const unusual_defaults[] = {
        "time_zone='+05:45'",
        "time_zone='-11:00'",
        "sql_mode=''",
        "sql_mode='ANSI,PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES,IGNORE_SPACE'",
        "sql_mode='ANSI' /*M! ',ORACLE' */",
        "autocommit=0",
        "completion_type=2",
        "TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        "TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        "sql_select_limit=1",
        "character_set_client=latin1",
        "init_connect='SET NAMES latin1'",
    };
    static const char *const names[] = {"time_zone",        "sql_mode",
                                        "autocommit",       "completion_type",
                                        "sql_select_limit", "character_set_client",
                                        "init_connect"};
    char sql[200], id[16];

    (void)state;
    for (size_t i = 0; i < sizeof(unusual_defaults) / sizeof(unusual_defaults[0]); i++) {
        jobq_push later;

        snprintf(sql, sizeof(sql), "SET GLOBAL %s", unusual_defaults[i]);
        execute(sql);
        jobq__store_disconnect(store);
        snprintf(id, sizeof(id), "later-%zu", i);
        later = job_item(id, "q");
        later.delay_ms = 60000;
        assert_int_equal(push_item(&later), 0);
        assert_true(llabs(store_now() - jobq__clock_wall_ms()) < 30000);
        assert_true(llabs(find_job(id)->available_at_ms - 60000 - store_now()) < 30000);
        push_job("a", "r");
        push_job("b", "r");
        assert_int_equal(reserve_jobs("w", "r", 5), 2);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        assert_int_equal(settle_op("w", got.last, JOBQ_OP_DONE), 0);
        for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
            snprintf(sql, sizeof(sql), "SET GLOBAL %s=%s", names[k],
                     strcmp(names[k], "init_connect") == 0           ? "''"
                     : strcmp(names[k], "time_zone") == 0            ? "'SYSTEM'"
                     : strcmp(names[k], "character_set_client") == 0 ? "utf8mb4"
                                                                     : "DEFAULT");
            execute(sql);
        }
    }
    assert_int_equal(count_jobs("q").delayed,
                     sizeof(unusual_defaults) / sizeof(unusual_defaults[0]));
}

/* The driver reconnects after the server closes an idle connection. */
static void test_reconnects_after_idle_disconnect(void **state)
{
    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    kill_other_sessions();
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job("a"));
}

/* rule K2: calls fail with a retryable error while the server is down, and then recover. */
static void test_calls_recover_after_a_server_restart(void **state)
{
    jobq_push item = job_item("b", "q");

    (void)state;
    execute("SET GLOBAL innodb_flush_log_at_trx_commit=2"); /* survives the kill */
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_kill(mariadb);
    wait_until(jobq__store_push(store, &item, 1) == JOBQ_ECONNECT);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    server_restart(mariadb);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    push_job("b", "q");
}

/* rule C5: no job is rescued until the server has been up for one lease period. */
static void test_grace_period_after_restart(void **state)
{
    jobq_maintenance m;

    (void)state;
    begin_worker("w", 20000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_stop(mariadb);
    shift(60000);
    server_restart(mariadb);
    m = maintain_all();
    assert_int_equal(m.handled, 0);
    assert_true(m.next_due_ms > m.now_ms + 10000); /* prevents busy polling */
    shift(21000);
    assert_int_equal(maintain_all().handled, 1);
}

/* rule C5: lookups and counts report a lease as valid for as long as its job cannot be rescued. */
static void test_reads_report_the_grace_period_after_restart(void **state)
{
    (void)state;
    begin_worker("w", 20000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    server_stop(mariadb);
    shift(60000);
    server_restart(mariadb);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_int_equal(count_jobs("q").reserved, 1);
    shift(21000);
    jobq__store_disconnect(store);
    assert_int_equal(find_job("a")->state, JOB_READY);
    assert_int_equal(count_jobs("q").ready, 1);
    assert_int_equal(count_jobs("q").oldest_ready_at_ms, find_job("a")->available_at_ms);
}

/* rule K9: a new connection needs two statements for its setup, and then one for each read. */
static void test_statements_of_the_first_reads(void **state)
{
    MYSQL *client = connect_client(database);
    jobq__store *reader = open_other("jobqueue", database, "read_timeout=20");
    jobq_counts counts;
    int64_t before;

    (void)state;
    push_job("a", "q");
    before = count_statements(client);
    assert_ok(jobq__store_find(reader, TEXT("q"), TEXT("a"), &got));
    assert_ok(jobq__store_counts(reader, TEXT("q"), &counts));
    assert_int_equal(count_statements(client) - before - 1, 4); /* minus SHOW STATUS */
    assert_int_equal(counts.ready, 1);
    jobq__store_free(reader);
    mysql_close(client);
}

/* rule B5: calls time out when the server stops responding. */
static void test_calls_to_a_frozen_server_time_out(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=0.3");
    jobq_push item = job_item("b", "q"), more[2] = {job_item("c", "q"), job_item("d", "q")};
    int64_t now_ms;

    (void)state;
    assert_ok(jobq__store_now(store, &now_ms)); /* creates the schema */
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0);
    server_freeze(mariadb);
    assert_code(jobq__store_push(short_timeout, &item, 1), JOBQ_EUNKNOWN);
    server_thaw(mariadb);
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0); /* wait for the server to recover */
    server_freeze(mariadb);
    assert_code(jobq__store_push(short_timeout, more, 2),
                JOBQ_ETIMEOUT); /* nothing was committed */
    assert_code(jobq__store_now(short_timeout, &now_ms), JOBQ_ECONNECT);
    server_thaw(mariadb);
    wait_until(jobq__store_now(short_timeout, &now_ms) == 0);
    assert_null(find_job("c"));
    jobq__store_free(short_timeout);
}

/* ---- locks ----------------------------------------------------------------------------------- */

#define EXTERNAL_PUSH                                                                            \
    "INSERT INTO jobqueue_job(id, queue, name, body, available_at, enqueued_at, deadline_base) " \
    "VALUES('external', 'q', 'test', 'body', 1, 1, 1)"

/* An uncommitted push blocks no other operation and becomes visible on commit. */
static void test_uncommitted_push_does_not_block(void **state)
{
    MYSQL *client;

    (void)state;
    push_job("first", "other");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, EXTERNAL_PUSH);
    run_write_operations();
    assert_int_equal(count_jobs("q").ready, 0);
    run_sql(client, "COMMIT");
    mysql_close(client);
    reserve_one("w", "q", "external");
}

/* Closes the client and waits until its transaction is rolled back. */
static void close_client(MYSQL *client)
{
    char sql[128];

    snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM information_schema.processlist WHERE id=%lu",
             mysql_thread_id(client));
    mysql_close(client);
    wait_until(query_int(sql) == 0);
}

/* Rows that another client is reserving are skipped and do not block pushes. */
static void test_locked_rows_are_skipped(void **state)
{
    MYSQL *client;

    (void)state;
    push_job("x", "q");
    push_job("y", "q");
    client = connect_client(database);
    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    run_sql(client, "START TRANSACTION");
    assert_int_equal(query_int_on(client,
                                  "SELECT id='x' FROM jobqueue_job WHERE state_or_worker=0 AND "
                                  "queue='q' AND block_key=X'' ORDER BY `rank`, available_at, seq "
                                  "LIMIT 1 FOR UPDATE SKIP LOCKED"),
                     1);
    settle_op("w", reserve_one("w", "q", "y"), JOBQ_OP_DONE);
    run_write_operations();
    close_client(client);
    reserve_one("w", "q", "x");
}

/* rules C6, C7: a queue whose jobs are all locked is not reported as empty, and polling backs
 * off. */
static void test_locked_is_not_empty(void **state)
{
    const jobq_slice queue = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 5,
                       .out = &got};
    const jobq_wait w = {
        .queues = &queue, .queue_count = 1, .timeout_ms = 5000, .poll_ms = 200, .wake_fd = -1};
    int64_t end_ms;
    MYSQL *client;
    int rounds = 0;

    (void)state;
    push_job("a", "q");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    for (end_ms = jobq__clock_mono_ms() + 1500; jobq__clock_mono_ms() < end_ms; rounds++) {
        assert_ok(jobq__store_exchange(store, &x));
        assert_true(x.ready_jobs_locked);
        assert_false(x.exhausted);
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    }
    assert_true(rounds < 50);
    close_client(client);
    reserve_one("w", "q", "a");
    assert_ok(jobq__store_exchange(store, &x));
    assert_false(x.ready_jobs_locked);
}

static bool has_lock_waiter(void)
{
    return global_status("Innodb_row_lock_current_waits") > 0;
}

/* A lock wait times out with a retryable error. */
static void test_lock_wait_times_out(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=2"),
                *original = store;
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    {
        jobq_settlement s = settlement(got.first, JOBQ_OP_DONE);
        jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};

        assert_code(jobq__store_exchange(short_timeout, &x), JOBQ_EBUSY);
        assert_true(jobq_error_is_retryable(jobq_error_last()));
        assert_false(x.settled);
    }
    close_client(client);
    assert_ptr_equal(original, store);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    jobq__store_free(short_timeout);
}

/* Child process that causes a deadlock: it locks b, waits until the store blocks on b, then locks
 * a. It writes more rows than the store so that InnoDB rolls back the store's transaction. */
static void cause_deadlock(int ready_fd)
{
    MYSQL *client = connect_client(database);
    char sql[100];

    run_sql(client, "CREATE TABLE heavy(n INT)");
    run_sql(client, "START TRANSACTION");
    for (int i = 0; i < 50; i++) {
        snprintf(sql, sizeof(sql), "INSERT INTO heavy VALUES(%d)", i);
        run_sql(client, sql);
    }
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='b' FOR UPDATE");
    if (write(ready_fd, "x", 1) != 1)
        _exit(1);
    for (int i = 0; !has_lock_waiter(); i++)
        if (i > 2000)
            _exit(2);
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='a' FOR UPDATE");
    run_sql(client, "COMMIT");
    _exit(0);
}

/* rule K2: the driver retries after a deadlock without reporting an error. */
static void test_deadlock_is_retried(void **state)
{
    static const char count[] =
        "SELECT count FROM information_schema.innodb_metrics WHERE name='lock_deadlocks'";
    int64_t before = query_int(count);
    jobq_settlement s[2];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = s, .settle_count = 2};
    int fds[2], status = -1;
    char byte;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    s[0] = settlement(got.first, JOBQ_OP_RETRY);
    s[1] = settlement(got.last, JOBQ_OP_RETRY);
    assert_int_equal(pipe(fds), 0);
    pid = fork();
    if (pid == 0)
        cause_deadlock(fds[1]);
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(s[0].result, 0);
    assert_int_equal(s[1].result, 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    close(fds[0]);
    assert_true(query_int(count) > before);
    assert_int_equal(count_jobs("q").ready, 2);
}

/* If the connection is killed during a call, the driver may not know whether it committed. The next
 * call reconnects and sees the actual state. */
static void test_connection_killed_during_call(void **state)
{
    MYSQL *client;
    pid_t pid;
    int status;
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_DONE);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    pid = fork();
    if (pid == 0) {
        char sql[64];

        for (int i = 0; !has_lock_waiter(); i++)
            if (i > 2000)
                _exit(2);
        snprintf(sql, sizeof(sql), "KILL %lld",
                 (long long)query_int("SELECT id FROM information_schema.processlist "
                                      "WHERE command='Execute' AND id<>CONNECTION_ID()"));
        execute(sql);
        _exit(0);
    }
    /* On MySQL the driver sends COMMIT separately, so it knows that nothing was committed. */
    assert_int_equal(jobq__store_exchange(store, &x), is_mariadb() ? JOBQ_EUNKNOWN : JOBQ_EIO);
    assert_false(x.settled);
    waitpid(pid, &status, 0);
    assert_int_equal(status, 0);
    close_client(client);
    assert_int_equal(find_job("a")->state, JOBQ_RESERVED);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* rule K2: the driver terminates a timed-out exchange on the server before its next call. Otherwise
 * the exchange could settle a job after the worker has listed its reservations. */
static void test_timed_out_exchange_is_terminated(void **state)
{
    jobq__store *short_timeout = open_other("jobqueue", database, "read_timeout=0.5"),
                *original = store;
    jobq_batch reserved = {0};
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = &s, .settle_count = 1};
    const int expected = is_mariadb() ? JOBQ_EUNKNOWN : JOBQ_ETIMEOUT;
    MYSQL *client;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_DONE);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job FOR UPDATE");
    assert_code(jobq__store_exchange(short_timeout, &x), expected);
    assert_true(has_lock_waiter()); /* the statement is still running */
    assert_ok(jobq__store_list_reserved(short_timeout, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    jobq__batch_free(&reserved);
    assert_false(has_lock_waiter());
    close_client(client);
    assert_ptr_equal(original, store);
    assert_int_equal(find_job("a")->state, JOBQ_RESERVED);
    assert_ok(jobq__store_exchange(short_timeout, &x));
    assert_int_equal(s.result, 0);
    jobq__store_free(short_timeout);
}

/* The second SELECT fails on its second row, after the server has begun to send its result. */
static int read_failing_results(mysql_store *connection, void *unused)
{
    static const mysql_call call = {
        .sql = "BEGIN NOT ATOMIC SELECT 1; "
               "SELECT (SELECT 1 UNION SELECT n) FROM numbers ORDER BY n; END"};
    jobq__sql_rows *rows;

    (void)unused;
    assert_int_equal(jobq__mysql_first_result(connection, &call, &rows), 1);
    return jobq__mysql_next_result(connection, rows);
}

/* An error within a later result set must not be mistaken for the end of the results. */
static void test_error_in_a_later_result_set(void **state)
{
    const jobq_driver_config config = {.user = TEXT("jobqueue"),
                                       .path = TEXT(database),
                                       .port = server_port(mariadb),
                                       .connect_timeout_ms = 10000,
                                       .read_timeout_ms = 10000};
    void *handle;

    (void)state;
    if (!is_mariadb())
        skip_because("MySQL has no compound statements");
    query_int("CREATE TABLE numbers(n INT PRIMARY KEY) SELECT 1 AS n UNION SELECT 2");
    assert_ok(jobq__mysql_driver.open(&config, &handle));
    for (int i = 0; i < 2; i++) { /* the statement stays usable */
        assert_code(jobq__mysql_run_operation(handle, MYSQL_ANY_SCHEMA, read_failing_results, NULL),
                    JOBQ_EIO);
        assert_error_contains("more than 1 row");
    }
    jobq__mysql_driver.close(handle);
}

/* On MariaDB, reserving and settling a job take one statement each, even with a unique key. */
static void test_statements_per_job(void **state)
{
    /* The counts for reserving and for settling. MySQL needs more, because it has no compound
     * statements outside stored programs. */
    const int expected[2] = {is_mariadb() ? 1 : 5, is_mariadb() ? 1 : 4};
    MYSQL *client = connect_client(database);

    (void)state;
    for (int i = 0; i < 3; i++) { /* the first iteration warms up the connection */
        jobq_push item = job_item("a", "q");
        int64_t counts[3];

        item.unique = i == 2 ? TEXT("key") : item.unique;
        assert_int_equal(push_item(&item), 0);
        counts[0] = count_statements(client);
        reserve_one("w", "q", "a");
        counts[1] = count_statements(client);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        counts[2] = count_statements(client);
        for (int k = 0; k < 2 && i; k++)
            assert_int_equal(counts[k + 1] - counts[k] - 1, expected[k]); /* minus SHOW STATUS */
    }
    mysql_close(client);
}

/* A worker record is deleted an hour after its lease expires, unless an exchange has it locked. */
static void test_expired_worker_records_are_deleted(void **state)
{
    static const char records[] = "SELECT COUNT(*) FROM jobqueue_worker WHERE id='w'";
    jobq_push item = job_item("later", "q");
    MYSQL *client;

    (void)state;
    begin_worker("w", 30000);
    client = connect_client(database);
    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_worker LOCK IN SHARE MODE");
    item.delay_ms = 60000; /* triggers a full maintenance pass */
    push_item(&item);
    shift(7200000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(query_int(records), 1);
    close_client(client);
    item.id = TEXT("again");
    push_item(&item);
    shift(61000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(query_int(records), 0);
}

/* Child process that blocks an exchange on job a and deletes the worker record meanwhile. */
static void delete_worker_during_exchange(int ready_fd)
{
    MYSQL *client = connect_client(database), *sweeper = connect_client(database);

    run_sql(client, "START TRANSACTION");
    run_sql(client, "SELECT * FROM jobqueue_job WHERE id='a' FOR UPDATE");
    if (write(ready_fd, "x", 1) != 1)
        _exit(1);
    for (int i = 0; !has_lock_waiter(); i++)
        if (i > 2000)
            _exit(2);
    run_sql(sweeper, "DELETE FROM jobqueue_worker WHERE id='w'");
    run_sql(client, "COMMIT");
    mysql_close(sweeper);
    mysql_close(client);
    _exit(0);
}

/* If the worker record is deleted while an exchange is blocked, new reservations must belong to a
 * new record so that they can be rescued later. */
static void test_worker_record_deleted_during_exchange(void **state)
{
    const jobq_slice queue = TEXT("q");
    jobq_batch out = {0}, reserved = {0};
    jobq_settlement s;
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .settle = &s,
                       .settle_count = 1,
                       .queues = &queue,
                       .queue_count = 1,
                       .want = 1,
                       .out = &out};
    int fds[2], status = -1;
    char byte;
    pid_t pid;

    (void)state;
    push_job("a", "q");
    reserve_one("w", "q", "a");
    push_job("b", "q");
    s = settlement(got.first, JOBQ_OP_RETRY);
    assert_int_equal(pipe(fds), 0);
    pid = fork();
    if (pid == 0)
        delete_worker_during_exchange(fds[1]);
    close(fds[1]);
    assert_int_equal(read(fds[0], &byte, 1), 1);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    close(fds[0]);
    assert_int_equal(s.result, JOBQ_ELEASE);
    assert_int_equal(out.count, 1);
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    assert_memory_equal(reserved.first->id.p, "b", 1);
    jobq__batch_free(&out);
    jobq__batch_free(&reserved);
    query_int("DELETE FROM jobqueue_job WHERE id='a'"); /* orphaned by this test */
}

/* Returns a sort key for the delivery order that the next test expects. */
static int delivery_order(const jobq_record *r)
{
    const int n = atoi((const char *)r->id.p + 2);

    assert_int_equal(r->queue.n, n % 2 ? 5 : 6);
    return (n % 2) * 1000 + (r->priority ? 0 : 500) + n;
}

/* rules C1, C3: exchanges over several queues respect order and limits, whether they need one
 * statement or several. */
static void test_order_and_limits_across_queues(void **state)
{
    enum { JOBS = 40, LARGE_ROUNDS = 2 }; /* these rounds reserve all jobs at once */
    static char ids[JOBS][16];
    const jobq_slice queues[] = {TEXT("second"), TEXT("first")};
    jobq_exchange x = {
        .worker = TEXT("w"), .lease_ms = 30000, .queues = queues, .queue_count = 2, .out = &got};

    (void)state;
    for (int round = 0; round < 4; round++) {
        size_t remaining = JOBS;

        for (int i = 0; i < JOBS; i++) {
            jobq_push item;

            snprintf(ids[i], sizeof(ids[i]), "%d-%02d", round, i);
            item = job_item(ids[i], i % 2 ? "first" : "second");
            item.priority = (uint8_t)(i % 4 == 0);
            assert_int_equal(push_item(&item), 0);
        }
        x.want = round < LARGE_ROUNDS ? 100 : 3;
        x.want_bytes = round == 3 ? 1 : 0;
        for (int last = -1; remaining > 0;) {
            jobq__batch_reset(&got);
            assert_ok(jobq__store_exchange(store, &x));
            assert_int_equal(got.count, round < LARGE_ROUNDS           ? JOBS
                                        : round == 3 || remaining == 1 ? 1
                                                                       : 3);
            assert_true(x.exhausted ? remaining == got.count : round >= LARGE_ROUNDS);
            for (const jobq_record *r = got.first; r; last = delivery_order(r), r = r->next)
                assert_true(delivery_order(r) > last);
            for (const jobq_record *r = got.first; r; r = r->next)
                assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
            remaining -= got.count;
        }
    }
}

static void push_numbered_jobs(int first, int count)
{
    static jobq_push items[1000];
    static char ids[1000][16];

    for (int i = 0; i < count; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%d", first + i);
        items[i] = job_item(ids[i], "q");
    }
    assert_ok(jobq__store_push(store, items, (size_t)count));
}

/* A job whose push commits late, or that is admitted, sorts before the jobs already reserved. */
static void test_job_with_an_old_position_is_reserved_next(void **state)
{
    MYSQL *client = connect_client(database);

    (void)state;
    push_numbered_jobs(0, 300);
    assert_int_equal(reserve_jobs("w", "q", 100), 100);
    run_sql(client, "UPDATE jobqueue_job SET available_at = 1 WHERE id = 'job-299'");
    mysql_close(client);
    assert_int_equal(reserve_jobs("w", "q", 100), 100);
    assert_memory_equal(got.first->id.p, "job-299", 7);
}

/* While a snapshot is open, InnoDB keeps the index entries of finished jobs. Reserving must not
 * read a page for each of them. */
static void test_open_snapshot_adds_few_page_reads(void **state)
{
    enum { FINISHED = 8000 };
    static const size_t batches[] = {1, 20, 20}; /* the fast path, and then the slow path */
    static const char pages[] = "Innodb_buffer_pool_read_requests";
    MYSQL *client = connect_client(database), *other = connect_client(database);

    (void)state;
    run_sql(client, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    for (int i = 0; i < FINISHED; i += 1000)
        push_numbered_jobs(i, 1000);
    run_sql(other, "DELETE FROM jobqueue_job");
    mysql_close(other);
    push_numbered_jobs(FINISHED, 1000);
    for (size_t i = 0; i < sizeof(batches) / sizeof(batches[0]); i++) {
        const int64_t before = global_status(pages);

        assert_int_equal(reserve_jobs("w", "q", batches[i]), batches[i]);
        assert_in_range(global_status(pages) - before, 0, FINISHED / 4);
    }
    close_client(client);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unusual_session_defaults),
        cmocka_unit_test(test_reconnects_after_idle_disconnect),
        cmocka_unit_test(test_calls_recover_after_a_server_restart),
        cmocka_unit_test(test_grace_period_after_restart),
        cmocka_unit_test(test_reads_report_the_grace_period_after_restart),
        cmocka_unit_test(test_statements_of_the_first_reads),
        cmocka_unit_test(test_calls_to_a_frozen_server_time_out),
        cmocka_unit_test(test_uncommitted_push_does_not_block),
        cmocka_unit_test(test_locked_rows_are_skipped),
        cmocka_unit_test(test_locked_is_not_empty),
        cmocka_unit_test(test_lock_wait_times_out),
        cmocka_unit_test(test_deadlock_is_retried),
        cmocka_unit_test(test_connection_killed_during_call),
        cmocka_unit_test(test_timed_out_exchange_is_terminated),
        cmocka_unit_test(test_error_in_a_later_result_set),
        cmocka_unit_test(test_statements_per_job),
        cmocka_unit_test(test_expired_worker_records_are_deleted),
        cmocka_unit_test(test_worker_record_deleted_during_exchange),
        cmocka_unit_test(test_order_and_limits_across_queues),
        cmocka_unit_test(test_job_with_an_old_position_is_reserved_next),
        cmocka_unit_test(test_open_snapshot_adds_few_page_reads),
    };

    return contract_run("mysql: sessions", &mysql_driver, tests, sizeof(tests) / sizeof(tests[0]));
}
