/* SPDX-License-Identifier: MIT
 *
 * Settlements. Each one first deletes the reservation that matches its lease token, and changes the
 * job only if that succeeds.
 */
#include "driver/sqlite/sqlite.h"
#include "util/error.h"

#define UNRESERVE "DELETE FROM jobqueue_reserved WHERE seq=?1 AND nonce=?2 AND worker=?3"
/* The first statement deletes a job only if it has no detail rows and no unique key. */
#define JOB_DROP "DELETE FROM jobqueue_job WHERE seq=?1 AND NOT has_detail AND unique_key IS NULL"
#define JOB_DROP_ANY "DELETE FROM jobqueue_job WHERE seq=?1"
#define ERROR_DROP "DELETE FROM jobqueue_error WHERE seq=?1"
#define HISTORY_DROP "DELETE FROM jobqueue_history WHERE seq=?1"
#define CHECK_LEASE "SELECT 1 FROM jobqueue_reserved WHERE seq=?1 AND nonce=?2 AND worker=?3"
#define KEY_FREE "UPDATE jobqueue_job SET key_state=1 WHERE seq=?1 AND " SQL_KEYED
#define RESULT_SET "INSERT OR REPLACE INTO jobqueue_result(seq, result) VALUES(?1, ?2)"
#define SET_HAS_DETAIL "UPDATE jobqueue_job SET has_detail=1 WHERE seq=?1 AND NOT has_detail"
#define CLEAR_BODY "UPDATE jobqueue_job SET body=x'' WHERE seq=?1"
#define JOB_KEEP                                                                                \
    "UPDATE jobqueue_job "                                                                      \
    "SET state=3, cancel=0, keep_until=?2, fence=fence+1, deliveries=deliveries+1, rescued=0, " \
    "has_detail=max(has_detail, ?3) "                                                           \
    "WHERE seq=?1"
#define COUNTERS                                                                                  \
    "failures=?2, crashes=?3, releases=?4, stalls=?5, exceptions=?6, snoozes=?7, snoozed_since=?8, " \
    "rescued=0, has_detail=max(has_detail, ?9), fence=fence+1, deliveries=deliveries+1"
#define JOB_RETRY                                                                \
    "UPDATE jobqueue_job "                                                       \
    "SET " COUNTERS ", available_at=CASE WHEN cancel THEN ?10 ELSE ?10+?11 END " \
    "WHERE seq=?1 "                                                              \
    "RETURNING cancel"
#define JOB_DEAD                                                                    \
    "UPDATE jobqueue_job "                                                          \
    "SET " COUNTERS ", died_at=?10, state=4, cancel=0, reason=?11, keep_until=?12 " \
    "WHERE seq=?1"
#define JOB_REQUEUE                                                               \
    "UPDATE jobqueue_job "                                                        \
    "SET fence=fence+1, deliveries=deliveries+1, has_detail=max(has_detail, ?2) " \
    "WHERE seq=?1 "                                                               \
    "RETURNING rescued"
#define SCHEDULE_READY                                            \
    "INSERT INTO jobqueue_ready(queue, rank, available_at, seq) " \
    "SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq=?1"
#define SCHEDULE_RESCUED                                            \
    "INSERT INTO jobqueue_rescued(queue, rank, available_at, seq) " \
    "SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq=?1"
#define SCHEDULE_DELAYED                                   \
    "INSERT INTO jobqueue_delayed(due, seq, queue, rank) " \
    "SELECT available_at, seq, queue, rank FROM jobqueue_job WHERE seq=?1"
#define ERROR_SET "INSERT OR REPLACE INTO jobqueue_error(seq, error) VALUES(?1, ?2)"
#define HISTORY_ADD                                \
    "INSERT INTO jobqueue_history(seq, n, entry) " \
    "VALUES(?1, (SELECT ifnull(max(n), 0) + 1 FROM jobqueue_history WHERE seq=?1), ?2)"
#define HISTORY_DELETE              \
    "DELETE FROM jobqueue_history " \
    "WHERE seq=?1 AND n <= (SELECT max(n) FROM jobqueue_history WHERE seq=?1) - ?2"

/* Releases the key first, so that a trigger passes it to the successor. */
static int delete_with_details(sqlite_store *store, int64_t seq)
{
    static const struct {
        sqlite_statement which;
        const char *sql;
    } steps[] = {{ST_KEY_FREE, KEY_FREE},
                 {ST_ERROR_DROP, ERROR_DROP},
                 {ST_HISTORY_DROP, HISTORY_DROP},
                 {ST_RESULT_DROP, SQL_RESULT_DROP},
                 {ST_JOB_DROP_ANY, JOB_DROP_ANY}};
    int rc = 0;

    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && rc == 0; i++)
        rc = jobq__sqlite_run_on(store, steps[i].which, steps[i].sql, seq);
    return rc;
}

/* Most jobs have no key or detail rows and need one statement. Delete triggers for the others would
 * reduce the throughput of all jobs by a fifth. */
int jobq__sqlite_drop_job(sqlite_store *store, int64_t seq)
{
    int rc = jobq__sqlite_run_on(store, ST_JOB_DROP, JOB_DROP, seq);

    return rc || sqlite3_changes(store->db) ? rc : delete_with_details(store, seq);
}

int jobq__sqlite_schedule_delayed(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_run_on(store, ST_SCHEDULE_DELAYED, SCHEDULE_DELAYED, seq);
}

int jobq__sqlite_schedule_ready(sqlite_store *store, int64_t seq, bool rescued)
{
    return rescued ? jobq__sqlite_run_on(store, ST_SCHEDULE_RESCUED, SCHEDULE_RESCUED, seq)
                   : jobq__sqlite_run_on(store, ST_SCHEDULE_READY, SCHEDULE_READY, seq);
}

/* ---- settle ---------------------------------------------------------------------------------- */

static int set_bytes(sqlite_store *store, sqlite_statement which, const char *sql, int64_t seq,
                     jobq_slice bytes)
{
    sqlite3_stmt *stmt = bytes.p ? jobq__sqlite_prepare(store, which, sql) : NULL;

    if (!stmt)
        return bytes.p ? jobq__error_code() : 0;
    sqlite3_bind_int64(stmt, 1, seq);
    jobq__sqlite_bind_blob(stmt, 2, bytes);
    return jobq__sqlite_run(store, stmt);
}

int jobq__sqlite_add_history(sqlite_store *store, int64_t seq, jobq_slice entry)
{
    sqlite3_stmt *add = entry.p ? jobq__sqlite_prepare(store, ST_HISTORY_ADD, HISTORY_ADD) : NULL;
    sqlite3_stmt *cut =
        entry.p ? jobq__sqlite_prepare(store, ST_HISTORY_DELETE, HISTORY_DELETE) : NULL;
    int rc;

    if (!add || !cut)
        return entry.p ? jobq__error_code() : 0;
    sqlite3_bind_int64(add, 1, seq);
    jobq__sqlite_bind_blob(add, 2, entry);
    rc = jobq__sqlite_run(store, add);
    sqlite3_bind_int64(cut, 1, seq);
    sqlite3_bind_int(cut, 2, JOBQ__HISTORY_MAX);
    return rc ? rc : jobq__sqlite_run(store, cut);
}

static bool has_detail(const jobq_settlement *s)
{
    return s->error.p || s->history.p || s->stored_result.p;
}

static int keep_done(sqlite_store *store, const jobq_settlement *s, int64_t seq, int64_t now_ms)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_JOB_KEEP, JOB_KEEP);
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, seq);
    sqlite3_bind_int64(stmt, 2, now_ms + s->keep_ms);
    sqlite3_bind_int(stmt, 3, has_detail(s));
    rc = jobq__sqlite_run(store, stmt);
    return rc == 0 && s->keep_tombstone ? jobq__sqlite_run_on(store, ST_CLEAR_BODY, CLEAR_BODY, seq)
                                        : rc;
}

static void bind_counters(sqlite3_stmt *stmt, const jobq_settlement *s, int64_t seq)
{
    const jobq_counters *c = &s->counters;
    const int64_t values[] = {seq,       c->failures,   c->crashes, c->releases,
                              c->stalls, c->exceptions, c->snoozes,   c->snoozed_since_ms};

    for (int i = 0; i < 8; i++)
        sqlite3_bind_int64(stmt, i + 1, values[i]);
    sqlite3_bind_int(stmt, 9, has_detail(s));
}

static int schedule_retry(sqlite_store *store, const jobq_settlement *s, int64_t seq,
                          int64_t now_ms)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_JOB_RETRY, JOB_RETRY);
    bool later = s->delay_ms > 0;
    int rc;

    if (!stmt)
        return jobq__error_code();
    bind_counters(stmt, s, seq);
    sqlite3_bind_int64(stmt, 10, now_ms);
    sqlite3_bind_int64(stmt, 11, later ? s->delay_ms : 0);
    rc = jobq__sqlite_row(store, stmt);
    /* A job with a pending cancel request skips the delay, so that it is cancelled promptly. */
    later = later && !(rc > 0 && sqlite3_column_int(stmt, 0));
    sqlite3_reset(stmt);
    if (rc < 0)
        return rc;
    return later ? jobq__sqlite_schedule_delayed(store, seq)
                 : jobq__sqlite_schedule_ready(store, seq, false);
}

static int bury(sqlite_store *store, const jobq_settlement *s, int64_t seq, int64_t now_ms)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_JOB_DEAD, JOB_DEAD);

    if (!stmt)
        return jobq__error_code();
    bind_counters(stmt, s, seq);
    sqlite3_bind_int64(stmt, 10, now_ms);
    sqlite3_bind_int(stmt, 11, s->reason);
    if (s->keep_ms > 0)
        sqlite3_bind_int64(stmt, 12, now_ms + s->keep_ms);
    else
        sqlite3_bind_null(stmt, 12);
    return jobq__sqlite_run(store, stmt);
}

/* The job keeps its position, because available_at is unchanged, and its rescued flag. */
static int requeue(sqlite_store *store, const jobq_settlement *s, int64_t seq)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_JOB_REQUEUE, JOB_REQUEUE);
    bool rescued;
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, seq);
    sqlite3_bind_int(stmt, 2, has_detail(s));
    rc = jobq__sqlite_row(store, stmt);
    rescued = rc > 0 && sqlite3_column_int(stmt, 0);
    sqlite3_reset(stmt);
    return rc < 0 ? rc : jobq__sqlite_schedule_ready(store, seq, rescued);
}

static int apply(sqlite_store *store, const jobq_settlement *s, int64_t now_ms, bool *notify)
{
    int64_t seq = (int64_t)s->token.word[0];

    switch (s->op) {
    case JOBQ_OP_DONE:
        return s->keep_ms > 0 ? keep_done(store, s, seq, now_ms)
                              : jobq__sqlite_drop_job(store, seq);
    case JOBQ_OP_RETRY:
        *notify = true;
        return schedule_retry(store, s, seq, now_ms);
    case JOBQ_OP_REQUEUE:
        *notify = true;
        return requeue(store, s, seq);
    default:
        return bury(store, s, seq, now_ms);
    }
}

static void bind_token(sqlite3_stmt *stmt, const jobq_settlement *s, int64_t worker)
{
    sqlite3_bind_int64(stmt, 1, (int64_t)s->token.word[0]);
    sqlite3_bind_int64(stmt, 2, (int64_t)(s->token.word[2]));
    sqlite3_bind_int64(stmt, 3, worker);
}

/* Applies FREE_KEY or PROGRESS, which leave the job reserved. */
static int update_reserved(sqlite_store *store, int64_t worker, jobq_settlement *s)
{
    const int64_t seq = (int64_t)s->token.word[0];
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_CHECK_LEASE, CHECK_LEASE);
    int rc;

    if (!stmt)
        return jobq__error_code();
    bind_token(stmt, s, worker);
    rc = jobq__sqlite_row(store, stmt);
    sqlite3_reset(stmt);
    s->result = rc > 0 ? 0 : JOBQ_ELEASE;
    if (rc <= 0)
        return rc;
    if (s->op == JOBQ_OP_FREE_KEY)
        return jobq__sqlite_run_on(store, ST_KEY_FREE, KEY_FREE, seq);
    rc = set_bytes(store, ST_RESULT_SET, RESULT_SET, seq, s->stored_result);
    return rc ? rc : jobq__sqlite_run_on(store, ST_SET_HAS_DETAIL, SET_HAS_DETAIL, seq);
}

static int store_details(sqlite_store *store, const jobq_settlement *s, int64_t seq)
{
    int rc = set_bytes(store, ST_ERROR_SET, ERROR_SET, seq, s->error);

    rc = rc ? rc : set_bytes(store, ST_RESULT_SET, RESULT_SET, seq, s->stored_result);
    return rc ? rc : jobq__sqlite_add_history(store, seq, s->history);
}

int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *s, int64_t now_ms,
                        bool *notify)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_UNRESERVE, UNRESERVE);
    int rc;

    if (s->op == JOBQ_OP_FREE_KEY || s->op == JOBQ_OP_PROGRESS)
        return update_reserved(store, worker, s);
    if (!stmt)
        return jobq__error_code();
    bind_token(stmt, s, worker);
    rc = jobq__sqlite_run(store, stmt);
    if (rc < 0)
        return rc;
    s->result = sqlite3_changes(store->db) == 1 ? 0 : JOBQ_ELEASE;
    if (s->result != 0)
        return 0;
    if (s->op != JOBQ_OP_DONE || s->keep_ms > 0)
        rc = store_details(store, s, (int64_t)s->token.word[0]);
    rc = rc ? rc : jobq__sqlite_add_failure_hook(store, s->failure_hook, now_ms);
    return rc ? rc : apply(store, s, now_ms, notify);
}
