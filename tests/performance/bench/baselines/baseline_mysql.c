/* SPDX-License-Identifier: MIT
 *
 * The MariaDB baseline (see baseline.h), with one table. There is no UPDATE ... RETURNING, so an
 * exchange takes two round trips and one commit. The first deletes the reserved batch and selects
 * the next with SKIP LOCKED. The second marks those rows as reserved. An idle consumer polls.
 *
 *     baseline_mysql HOST:PORT:USER:DATABASE JOBS PHASE...
 *
 * A baseline is a minimal hand-written queue against which the benchmarks compare jobqueue. An
 * exchange acknowledges (settles) one batch of jobs and reserves the next. The column `nonce`
 * identifies the reservation, `fence` counts a job's deliveries, and `rank` is its priority.
 * All jobs use queue 1 and rank 9.
 */
#include "baseline.h"

#include <mysql.h>

enum { POLL_MS = 5, FLAGS = CLIENT_MULTI_STATEMENTS };

#define INSERT_SQL "INSERT INTO baseline_job(id, queue, rank, at, name, body) VALUES"
#define PUSH_SQL INSERT_SQL "(?, 1, 9, now(3), 'noop', ?)"
#define SELECT_SQL                                                                                \
    "SELECT seq, id, name, body, fence FROM baseline_job FORCE INDEX(ready) WHERE queue = 1 AND " \
    "rank = 9 AND worker = 0 AND seq > %" PRId64 " ORDER BY seq LIMIT %d FOR UPDATE SKIP LOCKED"

static const char *const schema[] = {
    "DROP TABLE IF EXISTS baseline_job",
    "CREATE TABLE baseline_job(seq bigint AUTO_INCREMENT PRIMARY KEY,"
    " id varbinary(128) NOT NULL UNIQUE, queue int NOT NULL, rank smallint NOT NULL,"
    " at datetime(3) NOT NULL, worker int NOT NULL DEFAULT 0, nonce bigint NOT NULL DEFAULT 0,"
    " fence bigint NOT NULL DEFAULT 0, name varbinary(128) NOT NULL, body longblob,"
    " KEY ready(queue, worker, rank, seq)) ENGINE=InnoDB"};

static MYSQL *db;
static MYSQL_STMT *push_stmt;
static int64_t reserved[BATCH_SIZE], last_seq;
static int reserved_count;
static uint64_t nonce = 1;

/* ---- connection ------------------------------------------------------------------------------ */

static void check(int failed, const char *operation)
{
    if (failed)
        fail(operation, mysql_error(db));
}

static void run(const char *sql, size_t n)
{
    check(mysql_real_query(db, sql, (unsigned long)n), sql);
}

static void open_mysql(const char *address)
{
    char host[128], user[128], database[128];
    int port;

    if (sscanf(address, "%127[^:]:%d:%127[^:]:%127s", host, &port, user, database) != 4)
        fail(address, "not HOST:PORT:USER:DATABASE");
    db = mysql_init(NULL);
    mysql_optionsv(db, MYSQL_INIT_COMMAND, "SET SESSION tx_isolation = 'READ-COMMITTED'");
    if (!mysql_real_connect(db, host, user, NULL, database, (unsigned)port, NULL, FLAGS))
        fail("connecting", mysql_error(db));
    push_stmt = NULL;
    reserved_count = 0;
    last_seq = 0;
}

static void close_mysql(void)
{
    if (push_stmt)
        mysql_stmt_close(push_stmt);
    mysql_close(db);
    db = NULL;
}

static void reset_mysql(void)
{
    reserved_count = 0;
    last_seq = 0;
    for (size_t i = 0; i < sizeof(schema) / sizeof(schema[0]); i++)
        run(schema[i], strlen(schema[i]));
}

/* ---- push ------------------------------------------------------------------------------------ */

static char *put_row(char *p, const baseline_job *job)
{
    p += sprintf(p, "('%s', 1, 9, now(3), 'noop', '", job->id);
    p += mysql_real_escape_string(db, p, job->body, BODY_SIZE);
    return p + sprintf(p, "')");
}

/* The first push on a connection skips preparing, which would cost a round trip. */
static void push_as_text(const baseline_job *job)
{
    char sql[512], *end = put_row(stpcpy(sql, INSERT_SQL), job);

    run(sql, (size_t)(end - sql));
}

static MYSQL_STMT *prepare_push(void)
{
    MYSQL_STMT *stmt = mysql_stmt_init(db);

    if (mysql_stmt_prepare(stmt, PUSH_SQL, sizeof(PUSH_SQL) - 1))
        fail("preparing", mysql_stmt_error(stmt));
    return stmt;
}

static void push(const baseline_job *job)
{
    static unsigned long id_length = ID_SIZE, body_length = BODY_SIZE;
    static const MYSQL *last_connection;
    static baseline_job bound;
    MYSQL_BIND bind[2] = {
        {.buffer_type = MYSQL_TYPE_STRING, .buffer = bound.id, .length = &id_length},
        {.buffer_type = MYSQL_TYPE_BLOB, .buffer = bound.body, .length = &body_length}};

    if (last_connection != db) {
        last_connection = db;
        push_as_text(job);
        return;
    }
    if (!push_stmt) {
        push_stmt = prepare_push();
        mysql_stmt_bind_param(push_stmt, bind);
    }
    bound = *job;
    if (mysql_stmt_execute(push_stmt))
        fail("push", mysql_stmt_error(push_stmt));
}

static void push_bulk(const baseline_job *jobs, int n)
{
    static char sql[512 * BULK_SIZE];
    char *end = stpcpy(sql, INSERT_SQL);

    for (int i = 0; i < n; i++) {
        if (i > 0)
            *end++ = ',';
        end = put_row(end, &jobs[i]);
    }
    run(sql, (size_t)(end - sql));
}

/* ---- exchange -------------------------------------------------------------------------------- */

static char *put_reserved(char *p)
{
    for (int i = 0; i < reserved_count; i++)
        p += sprintf(p, "%s%" PRId64, i ? "," : "", reserved[i]);
    return stpcpy(p, ")");
}

static void next_result(const char *operation)
{
    if (mysql_next_result(db) != 0)
        fail(operation, mysql_error(db));
}

static int read_rows(baseline_job *out)
{
    MYSQL_RES *rows = mysql_store_result(db);
    MYSQL_ROW row;
    int n = 0;

    if (!rows)
        fail("reserve", mysql_error(db));
    while ((row = mysql_fetch_row(rows))) {
        reserved[n] = strtoll(row[0], NULL, 10);
        if (reserved[n] > last_seq)
            last_seq = reserved[n];
        memcpy(out[n].id, row[1], ID_SIZE);
        memcpy(out[n].body, row[3], BODY_SIZE);
        n++;
    }
    mysql_free_result(rows);
    return n;
}

/* The first round trip of an exchange. */
static int settle_and_select(baseline_job *out)
{
    static char sql[BATCH_SIZE * 24 + 512];
    char *p = stpcpy(sql, "START TRANSACTION;");
    int settled = reserved_count;

    if (settled) {
        p = put_reserved(stpcpy(p, "DELETE FROM baseline_job WHERE seq IN ("));
        p += sprintf(p, " AND nonce = %" PRIu64 ";", nonce);
    }
    p += sprintf(p, SELECT_SQL, last_seq, BATCH_SIZE);
    run(sql, (size_t)(p - sql));
    next_result("settle");
    if (settled) {
        if (mysql_affected_rows(db) != (my_ulonglong)settled)
            fail("acknowledging", "a lease was lost");
        next_result("reserve");
    }
    return read_rows(out);
}

/* The second round trip of an exchange. */
static void mark_and_commit(void)
{
    static char sql[BATCH_SIZE * 24 + 512];
    char *p = sql;

    nonce++;
    if (reserved_count) {
        p += sprintf(p,
                     "UPDATE baseline_job SET worker = 1, fence = fence + 1, nonce = %" PRIu64 " ",
                     nonce);
        p = stpcpy(put_reserved(stpcpy(p, "WHERE seq IN (")), ";");
    }
    p = stpcpy(p, "COMMIT");
    run(sql, (size_t)(p - sql));
    if (reserved_count)
        next_result("commit");
}

static int exchange(baseline_job *out)
{
    int n = settle_and_select(out);

    reserved_count = n;
    mark_and_commit();
    return n;
}

/* ---- latency --------------------------------------------------------------------------------- */

static void listen_mysql(bool is_consumer)
{
    (void)is_consumer;
}

static int await(baseline_job *out)
{
    usleep(POLL_MS * 1000);
    return exchange(out);
}

int main(int argc, char **argv)
{
    static const baseline_store store = {
        .name = "mysql",
        .single_push_count = 2000,
        .reconnect_push_count = 200,
        .open = open_mysql,
        .reset = reset_mysql,
        .push = push,
        .push_bulk = push_bulk,
        .exchange = exchange,
        .listen = listen_mysql,
        .await = await,
        .close = close_mysql,
    };

    return run_baseline(&store, argc, argv);
}
