/* SPDX-License-Identifier: MIT
 *
 * MariaDB and MySQL fixtures: a private server, one database per test, and a direct client.
 *
 * In raw SQL, state_or_worker is 0 (ready), 1 (rescued), 2 (delayed), 3 (done), 4 (dead), 5
 * (successor), 6 (blocked) or, from 16 up, the worker that reserved the job. `rank` encodes the
 * priority. `fence` increases with each delivery, and `nonce` identifies the reservation.
 *
 * `seq` is the job's primary key, and relative deadlines count from `deadline_base`. The table
 * jobqueue_size_delta records the pushes to a queue with a capacity since it was last counted.
 */
#ifndef JOBQ_TESTS_MYSQL_FIXTURE_H
#define JOBQ_TESTS_MYSQL_FIXTURE_H

#include "contract/shared/contract.h"
#include "contract/shared/guarantees.h"

#include <mysql.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "driver/mysql/mysql.h"
#include "harness/server.h"

static server *mariadb;
static char dsn[400], database[64];
static int64_t shifted_ms;

/* ---- direct database access ------------------------------------------------------------------ */

static inline MYSQL *connect_client(const char *db)
{
    MYSQL *client = mysql_init(NULL);

    mysql_options(client, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    if (!mysql_real_connect(client, NULL, "jobqueue", NULL, db, 0, server_socket(mariadb), 0))
        fail_msg("%s", mysql_error(client));
    return client;
}

static inline void run_sql(MYSQL *client, const char *sql)
{
    MYSQL_RES *rows;

    if (mysql_query(client, sql))
        fail_msg("%s: %s", sql, mysql_error(client));
    rows = mysql_store_result(client);
    mysql_free_result(rows);
}

static inline int64_t query_int_on(MYSQL *client, const char *sql)
{
    MYSQL_RES *rows;
    MYSQL_ROW row;
    int64_t value = -1;

    if (mysql_query(client, sql))
        fail_msg("%s: %s", sql, mysql_error(client));
    rows = mysql_store_result(client);
    row = rows ? mysql_fetch_row(rows) : NULL;
    if (row && row[0])
        value = strtoll(row[0], NULL, 10);
    mysql_free_result(rows);
    return value;
}

static inline int64_t query_int(const char *sql)
{
    MYSQL *client = connect_client(database[0] ? database : NULL);
    int64_t value = query_int_on(client, sql);

    mysql_close(client);
    return value;
}

static inline void execute(const char *sql)
{
    MYSQL *client = connect_client(NULL);

    run_sql(client, sql);
    mysql_close(client);
}

static inline void kill_other_sessions(void)
{
    MYSQL *client = connect_client(NULL);
    char sql[64];
    int64_t id;

    while ((id = query_int_on(client,
                              "SELECT id FROM information_schema.processlist "
                              "WHERE id<>CONNECTION_ID() AND user IN ('jobqueue', 'limited_user') "
                              "ORDER BY RAND()")) > 0) {
        snprintf(sql, sizeof(sql), "KILL %lld", (long long)id);
        mysql_query(client, sql); /* fails if the session has just ended */
    }
    mysql_close(client);
}

static inline bool is_mariadb(void)
{
    return query_int("SELECT VERSION() LIKE '%MariaDB%'") == 1;
}

/* The sum of the global status variables that match a LIKE pattern. */
static inline int64_t status_of(MYSQL *client, const char *pattern)
{
    char sql[128];
    MYSQL_RES *rows;
    MYSQL_ROW row;
    int64_t sum = 0;

    snprintf(sql, sizeof(sql), "SHOW GLOBAL STATUS LIKE '%s'", pattern);
    assert_int_equal(mysql_query(client, sql), 0);
    rows = mysql_store_result(client);
    while ((row = mysql_fetch_row(rows)) != NULL)
        sum += strtoll(row[1], NULL, 10);
    mysql_free_result(rows);
    return sum;
}

static inline int64_t global_status(const char *pattern)
{
    MYSQL *client = connect_client(NULL);
    const int64_t value = status_of(client, pattern);

    mysql_close(client);
    return value;
}

static inline const char *fresh_dsn(void)
{
    static int database_count;
    char sql[128];

    if (!mariadb)
        mariadb = server_start("mariadb", /* shiftable_clock */ true);
    if (shifted_ms) /* undo the previous test's clock shift */
        server_shift(mariadb, -shifted_ms);
    shifted_ms = 0;
    if (database_count) {
        kill_other_sessions(); /* a failed test may have left locks */
        snprintf(sql, sizeof(sql), "DROP DATABASE IF EXISTS %s", database);
        execute(sql);
        execute("DROP USER IF EXISTS limited_user@'%'");
    }
    snprintf(database, sizeof(database), "jobs_%d", ++database_count);
    snprintf(sql, sizeof(sql), "CREATE DATABASE %s", database);
    execute(sql);
    snprintf(dsn, sizeof(dsn), "mysql://jobqueue@127.0.0.1:%d/%s?read_timeout=90",
             server_port(mariadb), database);
    return dsn;
}

/* Moves the server's clock forward. */
static inline void shift(int64_t ms)
{
    server_shift(mariadb, ms);
    shifted_ms += ms;
}

/* Opens another store on the test server with the given user, database and options. */
static inline jobq__store *open_other(const char *user, const char *db, const char *options)
{
    char url[400];

    snprintf(url, sizeof(url), "mysql://%s@127.0.0.1:%d/%s?%s", user, server_port(mariadb), db,
             options);
    return contract_open(url);
}

/* Replaces the test's store by one whose user has only these privileges on the database. */
static inline void connect_with_privileges(const char *privileges)
{
    char sql[300];

    execute("CREATE USER limited_user@'%'");
    snprintf(sql, sizeof(sql), "GRANT %s ON %s.* TO limited_user@'%%'", privileges, database);
    execute(sql);
    jobq__store_free(store);
    store = open_other("limited_user", database, "");
}

/* Checks that the columns of every job row are consistent with its state. */
static inline void check_job_states(void)
{
    /* key_state is 1 for the owner of a unique key and 2 for its successor. */
    static const char sql[] =
        "SELECT COUNT(*) FROM jobqueue_job j "
        "LEFT JOIN jobqueue_worker w ON w.worker=j.state_or_worker "
        "WHERE (state_or_worker BETWEEN 7 AND 15) OR `rank` NOT BETWEEN 0 AND 19 "
        "OR (state_or_worker NOT IN (3, 4) AND (`rank`&1)=(admission&1)) "
        /* Exactly the blocked jobs have a block_key. A job with a group runs only if admitted. */
        "OR (state_or_worker=6)<>(block_key<>'') OR (state_or_worker IN (3, 4) AND admission) "
        "OR IF(state_or_worker=6, admission NOT IN (0, 16), admission&16) "
        "OR (state_or_worker NOT BETWEEN 2 AND 6 AND (group_name IS NOT NULL)<>(admission&1)) "
        /* A job is reserved if and only if it has a nonce, and its worker must exist. */
        "OR (state_or_worker>=16 AND w.worker IS NULL) OR (state_or_worker>=16)<>(nonce<>0) "
        /* Exactly the delayed, done and dead jobs have a due time, and due_state tells which. */
        "OR (state_or_worker IN (2, 3, 4))<>(due IS NOT NULL) "
        "OR due_state<>IF(due IS NULL, 2, IF(category=2, 7, state_or_worker)) "
        "OR (category=2)<>(state_or_worker=4 AND reason=11) "
        "OR (category=1 AND state_or_worker IN (3, 4)) "
        "OR (state_or_worker=4)<>(died_at<>0) "
        "OR (state_or_worker=1 AND j.rescued=0) "
        /* Finished jobs own no unique key, and every successor waits for an owner. */
        "OR (key_state IS NOT NULL AND (unique_key IS NULL OR state_or_worker IN (3, 4))) "
        "OR (IFNULL(key_state, 0)=2)<>(state_or_worker=5) "
        "OR (state_or_worker=5 AND NOT EXISTS(SELECT 1 FROM jobqueue_job o WHERE o.queue=j.queue "
        "AND o.unique_key=j.unique_key AND o.key_state=1 AND o.has_successor=1)) "
        /* Exactly the dead jobs with a retention period are listed in jobqueue_expiry. */
        "OR (state_or_worker=4 AND keep_until IS NOT NULL)<>EXISTS(SELECT 1 FROM jobqueue_expiry e "
        "WHERE e.seq=j.seq AND e.keep_until=j.keep_until)";

    if (query_int("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema=DATABASE() "
                  "AND table_name='jobqueue_job'"))
        assert_int_equal(query_int(sql), 0);
}

/* ---- executing generated statements on another connection ------------------------------------ */

static jobq_batch statements;
static char last_row[300]; /* last result row, with columns separated by spaces */

static inline void bind_param(MYSQL_BIND *bind, const jobq_param *p)
{
    if (p->type == JOBQ_PARAM_INT) {
        bind->buffer_type = MYSQL_TYPE_LONGLONG;
        bind->buffer = (void *)&p->integer;
    } else if (p->type == JOBQ_PARAM_NULL) {
        bind->buffer_type = MYSQL_TYPE_NULL;
    } else {
        bind->buffer_type = p->type == JOBQ_PARAM_TEXT ? MYSQL_TYPE_STRING : MYSQL_TYPE_BLOB;
        bind->buffer = (void *)p->bytes.p;
        bind->buffer_length = p->bytes.n;
    }
}

/* Returns NULL on success, or the server's error message. */
static inline const char *execute_statement(MYSQL *client, const jobq_statement *s)
{
    static char failed[300], columns[2][150];
    MYSQL_STMT *stmt = mysql_stmt_init(client);
    MYSQL_BIND in[20] = {0}, out[2] = {0};
    unsigned long lengths[2] = {0, 0};
    bool bad;

    for (size_t i = 0; i < s->param_count; i++)
        bind_param(&in[i], &s->params[i]);
    bad = mysql_stmt_prepare(stmt, s->text.p, s->text.n) || mysql_stmt_bind_param(stmt, in) ||
          mysql_stmt_execute(stmt);
    for (int i = 0; i < 2; i++) {
        out[i].buffer_type = MYSQL_TYPE_STRING;
        out[i].buffer = columns[i];
        out[i].buffer_length = sizeof(columns[i]);
        out[i].length = &lengths[i];
    }
    if (!bad && mysql_stmt_field_count(stmt) > 0)
        bad = mysql_stmt_bind_result(stmt, out) || mysql_stmt_store_result(stmt) ||
              mysql_stmt_fetch(stmt) != 0;
    if (!bad && mysql_stmt_more_results(stmt))
        bad = mysql_stmt_free_result(stmt) || mysql_stmt_next_result(stmt) > 0;
    snprintf(last_row, sizeof(last_row), "%.*s %.*s", (int)lengths[0], columns[0], (int)lengths[1],
             columns[1]);
    snprintf(failed, sizeof(failed), "%s", mysql_stmt_error(stmt));
    mysql_stmt_close(stmt);
    return bad ? failed : NULL;
}

static inline void run_in_transaction(const jobq_statement *statement, void (*meanwhile)(void),
                                      bool commit)
{
    MYSQL *client = connect_client(NULL);
    const char *error;

    run_sql(client, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    run_sql(client, "START TRANSACTION");
    error = execute_statement(client, statement);
    if (error)
        fail_msg("%s", error);
    if (meanwhile)
        meanwhile();
    run_sql(client, commit ? "COMMIT" : "ROLLBACK");
    mysql_close(client);
}

static inline void expect_finding(int severity, const char *expected)
{
    const char *reported = diagnose_findings(severity);

    if (!strstr(reported, expected))
        fail_msg("no finding \"%s\" in: %s", expected, reported);
}

/* ---- helpers of several programs ------------------------------------------------------------- */

static inline int cancel_one(const char *id)
{
    jobq_cancel_params c = {.id = TEXT(id), .reason = REASON_CANCELLED};

    assert_ok(jobq__store_cancel(store, &c));
    return c.result;
}

/* Runs the common write operations. Callers keep another transaction open meanwhile. */
static inline void run_write_operations(void)
{
    jobq_push item = job_item("later", "q"),
              many[5] = {job_item("m1", "m"), job_item("m2", "m"), job_item("m3", "m"),
                         job_item("m4", "m"), job_item("m5", "m")};
    jobq_settlement s;

    push_job("a", "q");
    item.delay_ms = 5000;
    push_item(&item);
    assert_ok(jobq__store_push(store, many, 5));
    begin_worker("w", 60000);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_REQUEUE), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_RETRY), 0);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DEAD);
    s.error = s.history = TEXT("text");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
    begin_worker("gone", 10000);
    assert_int_equal(reserve_jobs("gone", "m", 2), 2);
    shift(15000);
    assert_int_equal(maintain_all().handled, 4); /* 1 promoted, 1 expired, 2 rescued */
    assert_int_equal(settle_op("w", reserve_one("w", "q", "later"), JOBQ_OP_DONE), 0);
    assert_int_equal(reserve_jobs("w", "m", 9), 5);
}

/* Returns the number of statements that the server has received. */
static inline int64_t count_statements(MYSQL *client)
{
    return status_of(client, "Questions");
}

static inline void set_capacity(const char *queue, int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT(queue), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
}

static inline int push_replacing(const char *id, const char *body)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.body = TEXT(body);
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

static inline const char *push_by_statement(MYSQL *client, jobq_push *item)
{
    jobq_tx_params r = {.push = item, .out = &statements};
    const char *failed;

    jobq__batch_reset(&statements);
    assert_ok(jobq__store_tx_statement(store, &r));
    failed = execute_statement(client, &r.statement);
    return failed ? failed : last_row;
}

/* Checks whether the push statement starts with SELECT (the function) or CALL (the procedure). */
static inline void assert_push_verb(const char *verb)
{
    jobq_push item = job_item("unused", "q");
    jobq_tx_params r = {.push = &item, .out = &statements};

    jobq__store_disconnect(store); /* the driver chooses the form once per connection */
    assert_ok(jobq__store_tx_statement(store, &r));
    assert_memory_equal(r.statement.text.p, verb, strlen(verb));
}

enum { OLD_QUEUES = 20, MAX_ROWS_READ = 400 };

/* Returns how many rows and index entries the server has read so far. Handler_icp_attempts adds the
 * index entries that the storage engine filtered out itself (index condition pushdown). */
static inline int64_t rows_read(void)
{
    return global_status("Handler_read%") + global_status("Handler_icp_attempts");
}

/* Asserts that `operation` reads at most MAX_ROWS_READ rows. rows_read() itself reads rows, so it
 * is called twice beforehand to measure that overhead, which is then subtracted. */
#define assert_reads_few_rows(operation)                                                   \
    do {                                                                                   \
        const int64_t first = rows_read(), second = rows_read();                           \
        operation;                                                                         \
        assert_in_range(llabs(rows_read() - second - (second - first)), 0, MAX_ROWS_READ); \
    } while (0)

static const contract_driver mysql_driver = {
    .name = "contract: mysql",
    .fresh_dsn = fresh_dsn,
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_TX_STATEMENT,
    .polls = true,
    .shift = shift,
    .check = check_job_states,
    .run_in_transaction = run_in_transaction,
};

#endif
