/* SPDX-License-Identifier: MIT
 *
 * The PostgreSQL baseline (see baseline.h): one table, prepared statements and binary parameters.
 * An exchange is one round trip and one commit: a DELETE of the reserved batch and an UPDATE with
 * SKIP LOCKED that resumes after the last reserved row. The latency phase uses LISTEN and NOTIFY.
 *
 *     baseline_pgsql CONNINFO JOBS PHASE...
 *
 * A baseline is a minimal hand-written queue against which the benchmarks compare jobqueue. An
 * exchange acknowledges (settles) one batch of jobs and reserves the next. The column `nonce`
 * identifies the reservation, `fence` counts a job's deliveries, and `rank` is its priority.
 * All jobs use queue 1 and rank 9.
 */
#include "baseline.h"

#include <endian.h>
#include <libpq-fe.h>
#include <poll.h>

#define PUSH_SQL                                                 \
    "INSERT INTO baseline_job(id, queue, rank, at, name, body) " \
    "VALUES($1::text, 1, 9, now(), 'noop', $2::bytea)"
#define BULK_SQL                                                 \
    "INSERT INTO baseline_job(id, queue, rank, at, name, body) " \
    "SELECT i, 1, 9, now(), 'noop', b FROM unnest($1::text[], $2::bytea[]) AS j(i, b)"
#define SETTLE_SQL "DELETE FROM baseline_job WHERE seq = ANY($1::bigint[]) AND nonce = $2::bigint"
/* Selects ready jobs of one priority, in push order. */
#define RESERVE_SQL                                                              \
    "UPDATE baseline_job SET nonce = $1::bigint, worker = 1, fence = fence + 1 " \
    "FROM (SELECT seq AS s FROM baseline_job WHERE queue = 1 AND rank = 9 "      \
    "AND worker IS NULL AND seq > $3::bigint "                                   \
    "ORDER BY seq LIMIT $2::int FOR UPDATE SKIP LOCKED) AS x "                   \
    "WHERE seq = s RETURNING seq, id, name, body, fence"

static const char schema[] =
    "DROP TABLE IF EXISTS baseline_job;"
    "CREATE TABLE baseline_job(seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,"
    " id text NOT NULL UNIQUE, queue int NOT NULL, rank smallint NOT NULL,"
    " at timestamptz NOT NULL, worker int, nonce bigint, fence bigint NOT NULL DEFAULT 0,"
    " name text NOT NULL, body bytea);"
    "CREATE INDEX baseline_job_ready ON baseline_job(queue, rank, seq) WHERE worker IS NULL;";

typedef enum { ST_PUSH, ST_BULK, ST_SETTLE, ST_RESERVE, ST_NOTIFY, ST_COUNT } statement;
static const char *const names[] = {"push", "bulk", "settle", "reserve", "notify"};

static PGconn *db;
static bool prepared[ST_COUNT], has_pushed;
static int64_t reserved[BATCH_SIZE], last_seq;
static int reserved_count;
static uint64_t nonce = 1;
static bool notify_on_push;

/* ---- results --------------------------------------------------------------------------------- */

static PGresult *check(PGresult *result, const char *operation)
{
    ExecStatusType status = PQresultStatus(result);

    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && status != PGRES_PIPELINE_SYNC)
        fail(operation, PQerrorMessage(db));
    return result;
}

static PGresult *pipeline_result(const char *operation)
{
    PGresult *result = check(PQgetResult(db), operation);

    if (PQgetResult(db))
        fail(operation, "more than one result");
    return result;
}

/* ---- connection ------------------------------------------------------------------------------ */

static void open_pgsql(const char *address)
{
    db = PQconnectdb(address);
    if (PQstatus(db) != CONNECTION_OK)
        fail("connecting", PQerrorMessage(db));
    memset(prepared, 0, sizeof(prepared));
    has_pushed = false;
    reserved_count = 0;
    last_seq = 0;
}

static void close_pgsql(void)
{
    PQfinish(db);
    db = NULL;
}

static void reset_pgsql(void)
{
    reserved_count = 0;
    last_seq = 0;
    PQclear(check(PQexec(db, "SET client_min_messages = warning"), "reset"));
    PQclear(check(PQexec(db, schema), "schema"));
}

/* Prepares the statement unless this connection has already done so. */
static void prepare_once(statement which)
{
    static const char *const sql[] = {PUSH_SQL, BULK_SQL, SETTLE_SQL, RESERVE_SQL,
                                      "NOTIFY baseline"};

    if (!prepared[which])
        PQclear(check(PQprepare(db, names[which], sql[which], 0, NULL), sql[which]));
    prepared[which] = true;
}

/* ---- push ------------------------------------------------------------------------------------ */

static void push_and_notify(const char *const *values, const int *lengths, const int *formats)
{
    PQenterPipelineMode(db);
    PQsendQueryPrepared(db, "push", 2, values, lengths, formats, 1);
    PQsendQueryPrepared(db, "notify", 0, NULL, NULL, NULL, 1);
    PQpipelineSync(db);
    PQclear(pipeline_result("push"));
    PQclear(pipeline_result("notify"));
    PQclear(check(PQgetResult(db), "sync"));
    PQexitPipelineMode(db);
}

/* The first push on a connection skips preparing, which would cost a round trip. */
static void push(const baseline_job *job)
{
    const char *values[] = {job->id, job->body};
    const int lengths[] = {ID_SIZE, BODY_SIZE}, formats[] = {1, 1};

    if (!notify_on_push && !has_pushed) {
        PQclear(check(PQexecParams(db, PUSH_SQL, 2, NULL, values, lengths, formats, 1), "push"));
        has_pushed = true;
        return;
    }
    prepare_once(ST_PUSH);
    if (notify_on_push)
        push_and_notify(values, lengths, formats);
    else
        PQclear(check(PQexecPrepared(db, "push", 2, values, lengths, formats, 1), "push"));
}

static char *put32(char *p, uint32_t value)
{
    value = htobe32(value);
    memcpy(p, &value, 4);
    return p + 4;
}

static char *put64(char *p, uint64_t value)
{
    value = htobe64(value);
    memcpy(p, &value, 8);
    return p + 8;
}

/* Writes the binary header of a one-dimensional array without NULLs. */
static char *put_array_head(char *p, uint32_t type, int n)
{
    p = put32(put32(put32(p, 1), 0), type);
    return put32(put32(p, (uint32_t)n), 1);
}

enum { OID_BYTEA = 17, OID_INT8 = 20, OID_TEXT = 25, ARRAY_HEAD = 20 };

static void push_bulk(const baseline_job *jobs, int n)
{
    static char ids[ARRAY_HEAD + BULK_SIZE * (4 + ID_SIZE)],
        bodies[ARRAY_HEAD + BULK_SIZE * (4 + BODY_SIZE)];
    const char *values[] = {ids, bodies};
    char *i = put_array_head(ids, OID_TEXT, n), *b = put_array_head(bodies, OID_BYTEA, n);
    const int formats[] = {1, 1};
    int lengths[2];

    for (int k = 0; k < n; k++) {
        i = put32(i, ID_SIZE);
        memcpy(i, jobs[k].id, ID_SIZE);
        i += ID_SIZE;
        b = put32(b, BODY_SIZE);
        memcpy(b, jobs[k].body, BODY_SIZE);
        b += BODY_SIZE;
    }
    lengths[0] = (int)(i - ids);
    lengths[1] = (int)(b - bodies);
    prepare_once(ST_BULK);
    PQclear(check(PQexecPrepared(db, "bulk", 2, values, lengths, formats, 1), "push_bulk"));
}

/* ---- exchange -------------------------------------------------------------------------------- */

static int64_t read64(const PGresult *rows, int row, int column)
{
    uint64_t value;

    memcpy(&value, PQgetvalue(rows, row, column), 8);
    return (int64_t)be64toh(value);
}

static void send_settle(void)
{
    char seqs[ARRAY_HEAD + BATCH_SIZE * 12], nonce_param[8], *p;
    const char *values[] = {seqs, nonce_param};
    const int formats[] = {1, 1};
    int lengths[] = {0, 8};

    p = put_array_head(seqs, OID_INT8, reserved_count);
    for (int i = 0; i < reserved_count; i++)
        p = put64(put32(p, 8), (uint64_t)reserved[i]);
    lengths[0] = (int)(p - seqs);
    put64(nonce_param, nonce);
    PQsendQueryPrepared(db, "settle", 2, values, lengths, formats, 1);
}

static void send_reserve(void)
{
    char nonce_param[8], limit[4], after_seq[8];
    const char *values[] = {nonce_param, limit, after_seq};
    const int lengths[] = {8, 4, 8}, formats[] = {1, 1, 1};

    put64(nonce_param, nonce + 1);
    put32(limit, BATCH_SIZE);
    put64(after_seq, (uint64_t)last_seq);
    PQsendQueryPrepared(db, "reserve", 3, values, lengths, formats, 1);
}

static int read_rows(const PGresult *rows, baseline_job *out)
{
    int n = PQntuples(rows);

    for (int i = 0; i < n; i++) {
        reserved[i] = read64(rows, i, 0);
        if (reserved[i] > last_seq)
            last_seq = reserved[i];
        memcpy(out[i].id, PQgetvalue(rows, i, 1), ID_SIZE);
        memcpy(out[i].body, PQgetvalue(rows, i, 3), BODY_SIZE);
    }
    nonce++;
    reserved_count = n;
    return n;
}

static int exchange(baseline_job *out)
{
    int settled = reserved_count, n;
    PGresult *result;

    prepare_once(ST_SETTLE);
    prepare_once(ST_RESERVE);
    PQenterPipelineMode(db);
    if (settled)
        send_settle();
    send_reserve();
    PQpipelineSync(db);
    if (settled) {
        result = pipeline_result("settle");
        if (atoi(PQcmdTuples(result)) != settled)
            fail("acknowledging", "a lease was lost");
        PQclear(result);
    }
    result = pipeline_result("reserve");
    n = read_rows(result, out);
    PQclear(result);
    PQclear(check(PQgetResult(db), "sync"));
    PQexitPipelineMode(db);
    return n;
}

/* ---- latency --------------------------------------------------------------------------------- */

static void listen_pgsql(bool is_consumer)
{
    if (is_consumer)
        PQclear(check(PQexec(db, "LISTEN baseline"), "listen"));
    else
        prepare_once(ST_NOTIFY);
    notify_on_push = !is_consumer;
}

static int await(baseline_job *out)
{
    struct pollfd pfd = {.fd = PQsocket(db), .events = POLLIN};
    PGnotify *notification;

    poll(&pfd, 1, 1000);
    PQconsumeInput(db);
    while ((notification = PQnotifies(db)))
        PQfreemem(notification);
    return exchange(out);
}

int main(int argc, char **argv)
{
    static const baseline_store store = {
        .name = "pgsql",
        .single_push_count = 2000,
        .reconnect_push_count = 200,
        .open = open_pgsql,
        .reset = reset_pgsql,
        .push = push,
        .push_bulk = push_bulk,
        .exchange = exchange,
        .listen = listen_pgsql,
        .await = await,
        .close = close_pgsql,
    };

    return run_baseline(&store, argc, argv);
}
