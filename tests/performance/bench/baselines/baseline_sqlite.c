/* SPDX-License-Identifier: MIT
 *
 * The SQLite baseline (see baseline.h): one table in WAL mode, with a sync on every commit. An
 * exchange is one transaction that deletes each reserved job and runs one UPDATE ... RETURNING.
 *
 *     baseline_sqlite FILE JOBS PHASE...
 *
 * A baseline is a minimal hand-written queue against which the benchmarks compare jobqueue. An
 * exchange acknowledges (settles) one batch of jobs and reserves the next. The column `fence`
 * counts a job's deliveries, and `rank` is its priority.
 * All jobs use queue 1 and rank 9.
 */
#include "baseline.h"

#include <sqlite3.h>

static const char schema[] =
    "DROP TABLE IF EXISTS job;"
    "CREATE TABLE job(seq INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, queue INTEGER NOT NULL,"
    " rank INTEGER NOT NULL, at INTEGER NOT NULL, worker INTEGER, fence INTEGER NOT NULL DEFAULT 0,"
    " name TEXT NOT NULL, body BLOB);"
    "CREATE INDEX job_ready ON job(queue, rank, at, seq) WHERE worker IS NULL;";
static const char pragmas[] = "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
                              "PRAGMA secure_delete=OFF; PRAGMA cache_size=-4000;";

typedef enum { ST_BEGIN, ST_COMMIT, ST_PUSH, ST_RESERVE, ST_SETTLE, ST_COUNT } statement;
static const char *const queries[ST_COUNT] = {
    "BEGIN IMMEDIATE", "COMMIT",
    "INSERT INTO job(id, queue, rank, at, name, body) VALUES(?1, 1, 9, ?2, 'bench.noop', ?3)",
    "UPDATE job SET worker=1, fence=fence+1 WHERE seq IN (SELECT seq FROM job WHERE queue=1 AND "
    "worker IS NULL ORDER BY rank, at, seq LIMIT ?1) RETURNING seq, fence, id, name, body",
    "DELETE FROM job WHERE seq=?1 AND fence=?2 AND worker=1"};

static sqlite3 *db;
static sqlite3_stmt *prepared[ST_COUNT];
static struct {
    int64_t seq, fence;
} reserved[BATCH_SIZE];
static int reserved_count;

static void check(int rc, const char *operation)
{
    if (rc != SQLITE_OK && rc != SQLITE_ROW && rc != SQLITE_DONE)
        fail(operation, sqlite3_errmsg(db));
}

static sqlite3_stmt *use(statement which)
{
    if (!prepared[which])
        check(sqlite3_prepare_v3(db, queries[which], -1, SQLITE_PREPARE_PERSISTENT,
                                 &prepared[which], NULL),
              queries[which]);
    return prepared[which];
}

static void run(statement which)
{
    sqlite3_stmt *stmt = use(which);

    check(sqlite3_step(stmt), queries[which]);
    sqlite3_reset(stmt);
}

static void open_sqlite(const char *address)
{
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;

    check(sqlite3_open_v2(address, &db, flags, NULL), "open");
    check(sqlite3_exec(db, pragmas, NULL, NULL, NULL), "pragmas");
    reserved_count = 0;
}

static void close_sqlite(void)
{
    for (int i = 0; i < ST_COUNT; i++) {
        sqlite3_finalize(prepared[i]);
        prepared[i] = NULL;
    }
    sqlite3_close(db);
}

static void reset_sqlite(void)
{
    reserved_count = 0;
    check(sqlite3_exec(db, schema, NULL, NULL, NULL), "schema");
}

static void push(const baseline_job *job)
{
    sqlite3_stmt *stmt = use(ST_PUSH);

    sqlite3_bind_text(stmt, 1, job->id, ID_SIZE, SQLITE_STATIC);
    sqlite3_bind_int64(stmt, 2, nanoseconds(CLOCK_REALTIME) / 1000000);
    sqlite3_bind_blob(stmt, 3, job->body, BODY_SIZE, SQLITE_STATIC);
    run(ST_PUSH);
}

static void push_bulk(const baseline_job *jobs, int n)
{
    run(ST_BEGIN);
    for (int i = 0; i < n; i++)
        push(&jobs[i]);
    run(ST_COMMIT);
}

static void settle_all(void)
{
    for (int i = 0; i < reserved_count; i++) {
        sqlite3_bind_int64(use(ST_SETTLE), 1, reserved[i].seq);
        sqlite3_bind_int64(use(ST_SETTLE), 2, reserved[i].fence);
        run(ST_SETTLE);
        if (sqlite3_changes(db) != 1)
            fail("acknowledging", "a lease was lost");
    }
}

static int reserve(baseline_job *out)
{
    sqlite3_stmt *stmt = use(ST_RESERVE);
    int n = 0, rc;

    sqlite3_bind_int(stmt, 1, BATCH_SIZE);
    for (; (rc = sqlite3_step(stmt)) == SQLITE_ROW; n++) {
        reserved[n].seq = sqlite3_column_int64(stmt, 0);
        reserved[n].fence = sqlite3_column_int64(stmt, 1);
        memcpy(out[n].id, sqlite3_column_text(stmt, 2), ID_SIZE);
        memcpy(out[n].body, sqlite3_column_blob(stmt, 4), BODY_SIZE);
    }
    check(rc, "reserve");
    sqlite3_reset(stmt);
    return n;
}

static int exchange(baseline_job *out)
{
    run(ST_BEGIN);
    settle_all();
    reserved_count = reserve(out);
    run(ST_COMMIT);
    return reserved_count;
}

int main(int argc, char **argv)
{
    static const baseline_store store = {
        .name = "sqlite",
        .single_push_count = 3000,
        .reconnect_push_count = 300,
        .open = open_sqlite,
        .reset = reset_sqlite,
        .push = push,
        .push_bulk = push_bulk,
        .exchange = exchange,
        .close = close_sqlite,
    };

    return run_baseline(&store, argc, argv);
}
