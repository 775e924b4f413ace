/* SPDX-License-Identifier: MIT
 *
 * Maintenance in bounded batches: promotes due jobs, rescues the jobs of expired workers and purges
 * expired jobs. It takes the write lock only if there is work to do.
 */
#include <string.h>

#include "driver/sqlite/sqlite.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/clock.h"
#include "util/error.h"

enum { FORGET_WORKER_MS = 3600000 }; /* retention of a worker record after a rescue */

#define DUE                                  \
    "SELECT due, seq FROM jobqueue_delayed " \
    "WHERE due<=?1 "                         \
    "ORDER BY due, seq LIMIT ?2"
#define PROMOTE                                                             \
    "INSERT OR IGNORE INTO jobqueue_ready(queue, rank, available_at, seq) " \
    "SELECT queue, rank, due, seq FROM jobqueue_delayed "                   \
    "WHERE due<=?1 "                                                        \
    "ORDER BY due, seq LIMIT ?2"
#define PROMOTED_DELETE "DELETE FROM jobqueue_delayed WHERE (due, seq) IN (" DUE ")"
#define HAS_RESERVATIONS "EXISTS(SELECT 1 FROM jobqueue_reserved h WHERE h.worker=key)"
#define EXPIRED_NEXT                                                                               \
    "SELECT key, running, id FROM jobqueue_worker "                                                \
    "WHERE key>?3 AND (boot<>?1 OR lease_expires_at<=?2) AND (rescued=0 OR " HAS_RESERVATIONS ") " \
    "ORDER BY key LIMIT 1"
#define EXPIRED_RESERVED                        \
    "SELECT seq, nonce FROM jobqueue_reserved " \
    "WHERE worker=?1 "                          \
    "ORDER BY queue, seq LIMIT 1"
#define IS_CRASH "(?2 OR (?3>0 AND stalls+1>=?3))"
#define RESCUE                                                                              \
    "UPDATE jobqueue_job "                                                                  \
    "SET fence=fence+1, deliveries=deliveries+1, rescued=1, crashes=crashes+" IS_CRASH ", " \
    "stalls=CASE WHEN " IS_CRASH " THEN 0 ELSE stalls+1 END, "                              \
    "has_detail=has_detail OR (?4 AND " IS_CRASH ") "                                       \
    "WHERE seq=?1 "                                                                         \
    "RETURNING stalls=0"
#define UNRESERVE_ANY "DELETE FROM jobqueue_reserved WHERE seq=?1"
#define WORKER_RESCUED "UPDATE jobqueue_worker SET rescued=1 WHERE key=?1"
#define WORKER_DROP "DELETE FROM jobqueue_worker WHERE key=?1 AND rescued=0"
#define WORKER_PURGE               \
    "DELETE FROM jobqueue_worker " \
    "WHERE rescued=1 AND (boot<>?1 OR lease_expires_at<=?2) AND NOT " HAS_RESERVATIONS
#define PURGE_NEXT                  \
    "SELECT seq FROM jobqueue_job " \
    "WHERE keep_until<=?1 "         \
    "ORDER BY keep_until LIMIT 1"

static int promote(sqlite_store *store, jobq_maintenance *m)
{
    int rc = jobq__sqlite_run_with(store, ST_PROMOTE, PROMOTE, m->now_ms, (int64_t)m->limit);

    if (rc < 0 || sqlite3_changes(store->db) == 0)
        return rc;
    m->handled = (size_t)sqlite3_changes(store->db);
    return jobq__sqlite_run_with(store, ST_PROMOTED_DELETE, PROMOTED_DELETE, m->now_ms,
                                 (int64_t)m->limit);
}

/* ---- expired workers ------------------------------------------------------------------------- */

typedef struct {
    int64_t key;
    jobq_lease_token *running;
    size_t running_count;
    jobq__buf lost; /* history entry for a rescue that counts as a crash; empty = none */
} expired_worker;

static int build_crash_entry(const jobq_maintenance *m, sqlite3_stmt *stmt, jobq__buf *out)
{
    size_t n = (size_t)sqlite3_column_bytes(stmt, 2);

    jobq__buf_reset(out);
    if (!m->crash_entry_head.p)
        return 0;
    jobq__buf_add(out, m->crash_entry_head.p, m->crash_entry_head.n);
    jobq__buf_addc(out, (char)n);
    jobq__buf_add(out, sqlite3_column_blob(stmt, 2), n);
    jobq__buf_add(out, m->crash_entry_tail.p, m->crash_entry_tail.n);
    return out->failed ? jobq__error_nomem() : 0;
}

/* Returns 1 if a worker was found, else 0. The caller must free out->running. */
static int next_expired(sqlite_store *store, const jobq_maintenance *m, expired_worker *out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_EXPIRED_NEXT, EXPIRED_NEXT);
    int rc;

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, jobq__slice_text(store->boot));
    sqlite3_bind_int64(stmt, 2, jobq__clock_boot_ms());
    sqlite3_bind_int64(stmt, 3, out->key);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0) {
        const void *running = sqlite3_column_blob(stmt, 1);
        size_t size = (size_t)sqlite3_column_bytes(stmt, 1);

        out->key = sqlite3_column_int64(stmt, 0);
        out->running_count = size / sizeof(jobq_lease_token);
        out->running = size ? jobq__memdup(running, size) : NULL;
        if (size && !out->running)
            rc = jobq__error_nomem();
        rc = rc > 0 && build_crash_entry(m, stmt, &out->lost) < 0 ? JOBQ_ENOMEM : rc;
    }
    sqlite3_reset(stmt);
    return rc;
}

static bool was_running(const expired_worker *worker, int64_t seq, int64_t nonce)
{
    for (size_t i = 0; i < worker->running_count; i++)
        if (worker->running[i].word[0] == (uint64_t)seq &&
            worker->running[i].word[2] == (uint64_t)nonce)
            return true;
    return false;
}

/* A job in the running list is charged a crash, and any other job a loss. `stalls_per_crash` consecutive
 * stalls also count as a crash. */
static int charge_rescue(sqlite_store *store, int64_t seq, bool running, bool has_history,
                         int64_t stalls_per_crash, bool *crash_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_RESCUE, RESCUE);
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, seq);
    sqlite3_bind_int(stmt, 2, running);
    sqlite3_bind_int64(stmt, 3, stalls_per_crash);
    sqlite3_bind_int(stmt, 4, has_history);
    rc = jobq__sqlite_row(store, stmt);
    *crash_out = rc > 0 && sqlite3_column_int(stmt, 0);
    sqlite3_reset(stmt);
    return rc < 0 ? rc : 0;
}

static int rescue_job(sqlite_store *store, int64_t seq, bool running, const expired_worker *worker,
                      int64_t stalls_per_crash)
{
    const jobq_slice lost = {worker->lost.n ? worker->lost.p : NULL, worker->lost.n};
    bool crash = false;
    int rc = charge_rescue(store, seq, running, lost.p != NULL, stalls_per_crash, &crash);

    if (rc == 0 && crash)
        rc = jobq__sqlite_add_history(store, seq, lost);
    rc = rc ? rc : jobq__sqlite_run_on(store, ST_UNRESERVE_ANY, UNRESERVE_ANY, seq);
    return rc ? rc : jobq__sqlite_schedule_ready(store, seq, true);
}

/* Returns 1 if a job was rescued, or 0 if the worker has none left. */
static int rescue_next(sqlite_store *store, const expired_worker *worker, int64_t stalls_per_crash)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_EXPIRED_RESERVED, EXPIRED_RESERVED);
    int64_t seq, nonce;
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, worker->key);
    rc = jobq__sqlite_row(store, stmt);
    if (rc <= 0)
        return rc;
    seq = sqlite3_column_int64(stmt, 0);
    nonce = sqlite3_column_int64(stmt, 1);
    sqlite3_reset(stmt);
    rc = rescue_job(store, seq, was_running(worker, seq, nonce), worker, stalls_per_crash);
    return rc ? rc : 1;
}

static int rescue_worker_jobs(sqlite_store *store, const expired_worker *worker,
                              jobq_maintenance *m)
{
    int rc = 1;
    bool any = false;

    while (rc > 0 && m->handled < m->limit) {
        rc = rescue_next(store, worker, m->stalls_per_crash);
        if (rc > 0) {
            m->handled++;
            any = true;
        }
    }
    if (rc < 0)
        return rc;
    if (any)
        return jobq__sqlite_run_on(store, ST_WORKER_RESCUED, WORKER_RESCUED, worker->key);
    return rc == 0 ? jobq__sqlite_run_on(store, ST_WORKER_DROP, WORKER_DROP, worker->key) : 0;
}

static int purge_workers(sqlite_store *store)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_WORKER_PURGE, WORKER_PURGE);

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, jobq__slice_text(store->boot));
    sqlite3_bind_int64(stmt, 2, jobq__clock_boot_ms() - FORGET_WORKER_MS);
    return jobq__sqlite_run(store, stmt);
}

static int rescue_expired(sqlite_store *store, jobq_maintenance *m)
{
    expired_worker worker = {0};
    int rc = 1;

    while (rc > 0 && m->handled < m->limit) {
        rc = next_expired(store, m, &worker);
        if (rc > 0) {
            int result = rescue_worker_jobs(store, &worker, m);

            jobq__free(worker.running);
            rc = result < 0 ? result : 1;
        }
    }
    jobq__buf_free(&worker.lost);
    return rc < 0 ? rc : purge_workers(store);
}

/* ---- orphaned reservations ------------------------------------------------------------------- */

/* A reservation whose worker row was deleted has no lease that could expire. The recursion visits
 * each distinct worker once instead of every reservation. */
#define ORPHANS                                                            \
    "WITH RECURSIVE owner(key) AS ("                                       \
    "SELECT min(worker) FROM jobqueue_reserved UNION ALL "                 \
    "SELECT (SELECT min(worker) FROM jobqueue_reserved WHERE worker>key) " \
    "FROM owner WHERE key IS NOT NULL) "                                   \
    "SELECT seq FROM jobqueue_reserved WHERE worker="                      \
    "(SELECT key FROM owner WHERE key NOT IN (SELECT key FROM jobqueue_worker)) LIMIT 1"

/* Returns 1 if an orphaned reservation was found. */
static int find_orphan(sqlite_store *store, int64_t *seq_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_ORPHANS, ORPHANS);
    int rc = stmt ? jobq__sqlite_row(store, stmt) : jobq__error_code();

    if (rc > 0) {
        *seq_out = sqlite3_column_int64(stmt, 0);
        sqlite3_reset(stmt);
    }
    return rc;
}

static int rescue_orphans(sqlite_store *store, jobq_maintenance *m)
{
    const expired_worker no_worker = {0};
    int64_t seq;
    int rc = 0;

    while (rc == 0 && m->handled < m->limit) {
        rc = find_orphan(store, &seq);
        if (rc <= 0)
            return rc;
        rc = rescue_job(store, seq, false, &no_worker, m->stalls_per_crash);
        m->handled++;
    }
    return rc;
}

/* ---- old metrics and unused queues ----------------------------------------------------------- */

enum { CLEANUP_INTERVAL_US = 5000000, CLEANUP_ROWS = 500, METRIC_RETENTION_MINUTES = 24 * 60 };

#define CLEANUP_DUE                                                  \
    "SELECT 1 WHERE (SELECT min(check_at) FROM jobqueue_queue)<=?1 " \
    "OR (SELECT min(minute) FROM jobqueue_metric)<?2"
#define METRICS_DELETE                                            \
    "DELETE FROM jobqueue_metric WHERE (minute, queue, slot) IN " \
    "(SELECT minute, queue, slot FROM jobqueue_metric WHERE minute<?1 ORDER BY minute LIMIT ?2)"
#define QUEUES_TO_CHECK \
    "(SELECT id FROM jobqueue_queue WHERE check_at<=?1 ORDER BY check_at LIMIT ?2)"
/* A queue that is in use is checked again after an hour. An unused one is marked for deletion. */
#define QUEUES_POSTPONE                                                       \
    "UPDATE jobqueue_queue AS q SET check_at=CASE WHEN capacity IS NOT NULL " \
    "OR EXISTS(SELECT 1 FROM jobqueue_job WHERE queue=q.id) "                 \
    "OR EXISTS(SELECT 1 FROM jobqueue_metric WHERE queue=q.id) "              \
    "THEN ?1 + 3600000 ELSE -1 END WHERE id IN " QUEUES_TO_CHECK
#define QUEUES_DELETE_UNUSED "DELETE FROM jobqueue_queue WHERE check_at=?1"

static int64_t first_retained_minute(int64_t now_ms)
{
    return now_ms / 60000 - METRIC_RETENTION_MINUTES;
}

/* Returns 1 if clean_up has work to do. Takes no lock, and checks once per interval. */
static int is_cleanup_due(sqlite_store *store, int64_t now_ms)
{
    const int64_t now_us = jobq__clock_mono_us();
    sqlite3_stmt *stmt;
    int64_t seq;
    int rc;

    if (store->cleanup_checked_us && now_us - store->cleanup_checked_us < CLEANUP_INTERVAL_US)
        return 0;
    store->cleanup_checked_us = now_us;
    stmt = jobq__sqlite_prepare(store, ST_CLEANUP_DUE, CLEANUP_DUE);
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, now_ms);
    sqlite3_bind_int64(stmt, 2, first_retained_minute(now_ms));
    rc = jobq__sqlite_row(store, stmt);
    sqlite3_reset(stmt);
    return rc ? rc : find_orphan(store, &seq);
}

static int clean_up(sqlite_store *store, jobq_maintenance *m)
{
    int rc = jobq__sqlite_run_with(store, ST_METRICS_DELETE, METRICS_DELETE,
                                   first_retained_minute(m->now_ms), CLEANUP_ROWS);

    if (rc < 0)
        return rc;
    m->more = sqlite3_changes(store->db) == CLEANUP_ROWS;
    rc = jobq__sqlite_run_with(store, ST_QUEUES_POSTPONE, QUEUES_POSTPONE, m->now_ms, CLEANUP_ROWS);
    if (rc < 0)
        return rc;
    m->more |= sqlite3_changes(store->db) == CLEANUP_ROWS;
    if (m->more)
        store->cleanup_checked_us = 0;
    rc = jobq__sqlite_run_on(store, ST_QUEUES_DELETE_UNUSED, QUEUES_DELETE_UNUSED, -1);
    return rc == 0 && m->allow_rescue ? rescue_orphans(store, m) : rc;
}

/* ---- purging expired done and dead jobs ------------------------------------------------------ */

static int purge_expired(sqlite_store *store, jobq_maintenance *m)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_PURGE_NEXT, PURGE_NEXT);
    int rc = stmt ? 0 : jobq__error_code();

    while (rc == 0 && m->handled < m->limit) {
        int64_t seq;

        sqlite3_bind_int64(stmt, 1, m->now_ms);
        rc = jobq__sqlite_row(store, stmt);
        if (rc <= 0)
            return rc;
        seq = sqlite3_column_int64(stmt, 0);
        sqlite3_reset(stmt);
        rc = jobq__sqlite_drop_job(store, seq);
        m->handled++;
    }
    return rc;
}

/* After a stall, expired workers are not due until the grace period ends. */
static int next_due(sqlite_store *store, jobq_maintenance *m)
{
    const int64_t grace_ms = m->allow_rescue ? jobq__sqlite_stall_grace_ms(store) : 0;
    const int64_t again_ms = m->now_ms + grace_ms;
    int rc = jobq__sqlite_next_due(store, m->allow_rescue && grace_ms == 0, 0, m->now_ms,
                                   &m->next_due_ms);

    if (rc == 0 && grace_ms && (m->next_due_ms == 0 || m->next_due_ms > again_ms))
        m->next_due_ms = again_ms;
    return rc;
}

static int run_maintenance(sqlite_store *store, jobq_maintenance *m, bool cleanup)
{
    int rc = promote(store, m);

    if (rc == 0 && cleanup)
        rc = clean_up(store, m);
    if (rc == 0 && m->allow_rescue && jobq__sqlite_stall_grace_ms(store) == 0)
        rc = rescue_expired(store, m);
    if (rc == 0)
        rc = purge_expired(store, m);
    m->more |= m->handled >= m->limit;
    return rc ? rc : next_due(store, m);
}

static int maintain(sqlite_store *store, jobq_maintenance *m)
{
    int rc, cleanup;

    m->now_ms = jobq__clock_wall_ms();
    m->handled = 0;
    m->more = false;
    cleanup = is_cleanup_due(store, m->now_ms);
    rc = cleanup < 0 ? cleanup : next_due(store, m);
    if (rc < 0 || (!cleanup && (m->next_due_ms == 0 || m->next_due_ms > m->now_ms)))
        return rc;
    /* No fsync is needed: if this commit is lost, the next maintenance repeats the work. */
    rc = jobq__sqlite_begin_low_latency(store, false);
    return rc < 0 ? rc : jobq__sqlite_finish(store, run_maintenance(store, m, cleanup));
}

int jobq__sqlite_maintain(void *handle, jobq_maintenance *m)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    rc = maintain(store, m);
    if (rc == 0 && m->handled)
        jobq__sqlite_notify(store);
    return jobq__sqlite_leave(store, rc);
}
