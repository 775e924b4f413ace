/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs in one transaction per call. Unique indexes detect conflicts. The lookups that
 * distinguish a duplicate id from a key conflict run only after an insert fails.
 */
#include <string.h>

#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"

#define JOB_ADD                                                                                 \
    "INSERT INTO jobqueue_job(queue, rank, version, available_at, enqueued_at, deadline_base, " \
    "id, name, unique_key, header, body, key_state) "                                           \
    "VALUES(?1, ?2, ?3, ?4, ?5, ?5, ?6, ?7, ?8, ?9, ?10, ?11)"
#define READY_ADD                                                 \
    "INSERT INTO jobqueue_ready(queue, rank, available_at, seq) " \
    "VALUES(?1, ?2, ?3, ?4)"
#define READY_ADD_RUN                                             \
    "INSERT INTO jobqueue_ready(queue, rank, available_at, seq) " \
    "SELECT ?1, ?2, ?3, seq FROM jobqueue_job WHERE seq BETWEEN ?4 AND ?5"
#define DELAYED_ADD                                        \
    "INSERT INTO jobqueue_delayed(due, seq, queue, rank) " \
    "VALUES(?3, ?4, ?1, ?2)"
#define DELAYED_ADD_RUN                                    \
    "INSERT INTO jobqueue_delayed(due, seq, queue, rank) " \
    "SELECT ?3, seq, ?1, ?2 FROM jobqueue_job WHERE seq BETWEEN ?4 AND ?5"
#define ID_EXISTS "SELECT seq, keep_until<=?2 FROM jobqueue_job WHERE id=?1"

enum { ID_FREE, ID_IN_USE, ID_FREED };

/* Deletes an expired job with this id, so that reuse of the id does not depend on maintenance. */
static int check_id(sqlite_store *store, jobq_slice id, int64_t now_ms)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_ID_EXISTS, ID_EXISTS);
    int64_t expired_seq = 0;
    int rc;

    if (!stmt)
        return jobq__error_code();
    jobq__sqlite_bind(stmt, 1, id);
    sqlite3_bind_int64(stmt, 2, now_ms);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0 && sqlite3_column_int(stmt, 1))
        expired_seq = sqlite3_column_int64(stmt, 0);
    sqlite3_reset(stmt);
    if (!expired_seq)
        return rc > 0 ? ID_IN_USE : rc;
    rc = jobq__sqlite_drop_job(store, expired_seq);
    return rc < 0 ? rc : ID_FREED;
}

/* Handles a unique violation. Returns ID_FREED if the insert should be retried. */
static int resolve_conflict(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                            int64_t now_ms)
{
    sqlite3_stmt *by_key = jobq__sqlite_prepare(store, ST_KEY_OWNER, SQL_KEY_OWNER);
    int rc = by_key ? check_id(store, item->id, now_ms) : jobq__error_code();

    if (rc != ID_FREE) {
        item->result = JOBQ_EEXISTS;
        return rc == ID_IN_USE ? 0 : rc;
    }
    if (item->on_duplicate == JOBQ_DUPLICATE_REPLACE)
        return jobq__sqlite_replace(store, item, queue, due_ms, now_ms);
    sqlite3_bind_int64(by_key, 1, queue);
    jobq__sqlite_bind(by_key, 2, item->unique);
    rc = jobq__sqlite_row(store, by_key);
    if (rc > 0) {
        item->result = 1;
        sqlite3_snprintf(sizeof(item->key_owner), item->key_owner, "%s", sqlite3_column_text(by_key, 0));
    }
    sqlite3_reset(by_key);
    if (rc == 0)
        return jobq__error_set_driver(JOBQ_EINVAL, 0, "sqlite", 0, "sqlite: the job was refused");
    return rc < 0 ? rc : 0;
}

static int64_t due_at(const jobq_push *item, int64_t now_ms)
{
    int64_t at_ms = item->at_ms > 0      ? item->at_ms
                    : item->delay_ms > 0 ? now_ms + item->delay_ms
                                         : now_ms;

    return at_ms > now_ms ? at_ms : now_ms;
}

int jobq__sqlite_add_job(sqlite_store *store, const jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms, bool successor)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_JOB_ADD, JOB_ADD);
    int step;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, queue);
    sqlite3_bind_int(stmt, 2, JOBQ__TOP_PRIORITY - item->priority);
    sqlite3_bind_int(stmt, 3, item->version);
    sqlite3_bind_int64(stmt, 4, due_ms);
    sqlite3_bind_int64(stmt, 5, now_ms);
    jobq__sqlite_bind(stmt, 6, item->id);
    jobq__sqlite_bind(stmt, 7, item->name);
    jobq__sqlite_bind(stmt, 8, item->unique);
    jobq__sqlite_bind_blob(stmt, 9, item->header);
    jobq__sqlite_bind_blob(stmt, 10, item->body);
    sqlite3_bind_int(stmt, 11, successor ? 2 : 0);
    step = sqlite3_step(stmt);
    if (step != SQLITE_DONE && step != SQLITE_CONSTRAINT_UNIQUE)
        jobq__sqlite_fail(store, "pushing a job");
    sqlite3_reset(stmt);
    return step == SQLITE_DONE ? 1 : step == SQLITE_CONSTRAINT_UNIQUE ? 0 : jobq__error_code();
}

/* Consecutively inserted jobs whose index entries are pending and can be written by one
 * statement. */
typedef struct {
    int64_t queue, due_ms, first, last; /* first = 0: none */
    int rank;
    bool delayed;
} entry_range;

/* [delayed][more than one] */
static const struct {
    sqlite_statement which;
    const char *sql;
} entry_inserts[2][2] = {{{ST_READY_ADD, READY_ADD}, {ST_READY_ADD_RUN, READY_ADD_RUN}},
                         {{ST_DELAYED_ADD, DELAYED_ADD}, {ST_DELAYED_ADD_RUN, DELAYED_ADD_RUN}}};

static int flush_entries(sqlite_store *store, entry_range *pending)
{
    const bool many = pending->last > pending->first;
    sqlite3_stmt *stmt;

    if (pending->first == 0)
        return 0;
    stmt = jobq__sqlite_prepare(store, entry_inserts[pending->delayed][many].which,
                                entry_inserts[pending->delayed][many].sql);
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, pending->queue);
    sqlite3_bind_int(stmt, 2, pending->rank);
    sqlite3_bind_int64(stmt, 3, pending->due_ms);
    sqlite3_bind_int64(stmt, 4, pending->first);
    if (many)
        sqlite3_bind_int64(stmt, 5, pending->last);
    pending->first = 0;
    return jobq__sqlite_run(store, stmt);
}

static int append_entry(sqlite_store *store, entry_range *pending, const entry_range *one)
{
    int rc;

    if (pending->first && one->first == pending->last + 1 && one->queue == pending->queue &&
        one->due_ms == pending->due_ms && one->rank == pending->rank) {
        pending->last = one->last;
        return 0;
    }
    rc = flush_entries(store, pending);
    *pending = *one;
    return rc;
}

/* Schedules the job just inserted, or deletes it if the queue is full. The capacity check counts
 * index entries, so pending entries are flushed first. */
static int schedule_inserted(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                             int64_t now_ms, entry_range *pending)
{
    const int64_t seq = sqlite3_last_insert_rowid(store->db);
    int rc = queue == store->unlimited ? 0 : flush_entries(store, pending);

    rc = rc < 0 ? rc : jobq__sqlite_claim_capacity(store, queue);
    if (rc > 0)
        return append_entry(store, pending,
                            &(entry_range){.queue = queue,
                                           .due_ms = due_ms,
                                           .first = seq,
                                           .last = seq,
                                           .rank = JOBQ__TOP_PRIORITY - item->priority,
                                           .delayed = due_ms > now_ms});
    if (rc < 0)
        return rc;
    item->result = JOBQ_EFULL;
    return jobq__sqlite_drop_job(store, seq);
}

/* A duplicate id takes precedence over the guard. Pending entries are flushed first, because the
 * guard may query the state of earlier jobs in the batch. */
static int evaluate_guard(sqlite_store *store, jobq_push *item, int64_t now_ms,
                          entry_range *pending)
{
    int rc = flush_entries(store, pending);

    rc = rc < 0 ? rc : check_id(store, item->id, now_ms);
    if (rc == ID_IN_USE)
        return 1; /* the insert reports the duplicate */
    rc = rc < 0 ? rc : jobq__sqlite_evaluate_guard(store, item->guard);
    if (rc == 0)
        item->result = JOBQ_EGUARD;
    return rc;
}

static int insert(sqlite_store *store, jobq_push *item, int64_t queue, int64_t now_ms,
                  entry_range *pending)
{
    const int64_t due_ms = due_at(item, now_ms);
    int rc = jobq__sqlite_add_job(store, item, queue, due_ms, now_ms, false);

    if (rc < 0)
        return rc;
    item->result = 0;
    if (rc)
        return schedule_inserted(store, item, queue, due_ms, now_ms, pending);
    rc = flush_entries(store, pending);
    return rc < 0 ? rc : resolve_conflict(store, item, queue, due_ms, now_ms);
}

static int push_one(sqlite_store *store, jobq_push *item, int64_t now_ms, entry_range *pending)
{
    int64_t queue;
    int rc = item->guard ? evaluate_guard(store, item, now_ms, pending) : 1;

    if (rc <= 0)
        return rc;
    rc = jobq__sqlite_queue_key(store, item->queue, true, &queue);
    rc = rc < 0 ? rc : insert(store, item, queue, now_ms, pending);
    return rc == ID_FREED ? insert(store, item, queue, now_ms, pending) : rc;
}

int jobq__sqlite_add_failure_hook(sqlite_store *store, const jobq_push *hook, int64_t now_ms)
{
    jobq_push item;
    entry_range pending = {0};
    int rc;

    if (!hook)
        return 0;
    item = *hook;
    rc = push_one(store, &item, now_ms, &pending);
    return rc < 0 ? rc : flush_entries(store, &pending);
}

static int push_all(sqlite_store *store, jobq_push *items, size_t n)
{
    int64_t now_ms = jobq__clock_wall_ms();
    entry_range pending = {0};
    int rc = jobq__sqlite_begin_low_latency(store, true);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = push_one(store, &items[i], now_ms, &pending);
    if (rc == 0)
        rc = flush_entries(store, &pending);
    return jobq__sqlite_finish(store, rc);
}

int jobq__sqlite_push(void *handle, jobq_push *items, size_t n)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    rc = push_all(store, items, n);
    if (rc == 0)
        jobq__sqlite_notify(store);
    return jobq__sqlite_leave(store, rc);
}
