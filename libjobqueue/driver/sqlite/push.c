/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs in one transaction per call. Unique indexes detect conflicts. The lookups that
 * distinguish a duplicate id from a key conflict run only after an insert fails.
 *
 * A waiting job has a row in jobqueue_job and an index entry in jobqueue_ready, jobqueue_delayed or
 * jobqueue_blocked. A failure-hook job runs the application's `failed` callback for a dead job.
 */
#include "driver/sqlite/sql/queries/push.sql.inc"
#include "driver/sqlite/sqlite.h"

/* ---- conflicts ------------------------------------------------------------------------------- */

enum { ID_UNUSED, ID_IN_USE, ID_FREED };

/* Returns an ID_ value or an error. Deletes a job with this id whose retention has ended, so that
 * reuse of the id does not depend on maintenance. */
static int check_id(sqlite_store *store, jobq_slice id, int64_t now_ms)
{
    enum { SEQ, IS_EXPIRED, COLUMNS };
    int64_t job[COLUMNS];
    int rc =
        jobq__sqlite_select(store, SQL_FIND_ID, ARGS(STRING(id), INTEGER(now_ms)), job, COLUMNS);

    if (rc <= 0)
        return rc < 0 ? rc : ID_UNUSED;
    if (!job[IS_EXPIRED])
        return ID_IN_USE;
    rc = jobq__sqlite_delete_job(store, job[SEQ], JOBQ_JOB_EVENT_DEAD_DELETED, NO_DATA);
    return rc < 0 ? rc : ID_FREED;
}

static int report_key_owner(sqlite_store *store, jobq_push *item, int64_t queue)
{
    sqlite_rows rows =
        jobq__sqlite_query(store, SQL_FIND_KEY_OWNER, ARGS(INTEGER(queue), STRING(item->unique)));
    const int rc = jobq__sqlite_next(&rows);

    if (rc <= 0)
        return jobq__sqlite_end_query(&rows, rc ? rc : jobq__sqlite_constraint_error());
    item->result = JOBQ_PUSH_CONFLICT;
    sqlite3_snprintf(sizeof(item->key_owner), item->key_owner, "%s",
                     sqlite3_column_text(rows.stmt, 0));
    return jobq__sqlite_end_query(&rows, 0);
}

/* Handles a unique violation. Returns ID_FREED if the insert should be retried. */
static int resolve_conflict(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                            int64_t now_ms)
{
    const int rc = check_id(store, item->id, now_ms);

    if (rc != ID_UNUSED) {
        item->result = JOBQ_EEXISTS;
        return rc == ID_IN_USE ? 0 : rc;
    }
    if (item->on_duplicate == JOBQ_DUPLICATE_REPLACE)
        return jobq__sqlite_replace(store, item, queue, due_ms, now_ms);
    return report_key_owner(store, item, queue);
}

/* ---- index entries --------------------------------------------------------------------------- */

/* Consecutively inserted jobs whose pending index entries can be written by one statement. */
typedef struct {
    int64_t queue, due_ms, first_seq, last_seq; /* first_seq = 0: none */
    int rank;                                   /* see jobq__sql_rank */
    bool delayed, has_group;
} entry_range;

static int flush_entries(sqlite_store *store, entry_range *pending)
{
    const entry_range range = *pending;
    const char *sql = range.delayed ? SQL_INSERT_DELAYED_RANGE : SQL_INSERT_READY_RANGE;

    if (range.first_seq == 0)
        return 0;
    if (range.first_seq == range.last_seq)
        sql = range.delayed ? SQL_INSERT_DELAYED_ENTRY : SQL_INSERT_READY_ENTRY;
    pending->first_seq = 0;
    if (range.has_group && !range.delayed) {
        const int rc = jobq__sqlite_keep_group_order(store, range.first_seq, range.last_seq);

        if (rc < 0)
            return rc;
        sql = SQL_INSERT_BLOCKED_RANGE;
    }
    return jobq__sqlite_execute(store, sql,
                                ARGS(INTEGER(range.queue), INTEGER(range.rank),
                                     INTEGER(range.due_ms), INTEGER(range.first_seq),
                                     INTEGER(range.last_seq)));
}

static int append_entry(sqlite_store *store, entry_range *pending, const entry_range *entry)
{
    int rc;

    if (pending->first_seq && entry->first_seq == pending->last_seq + 1 &&
        entry->queue == pending->queue && entry->due_ms == pending->due_ms &&
        entry->rank == pending->rank && entry->has_group == pending->has_group) {
        pending->last_seq = entry->last_seq;
        return 0;
    }
    rc = flush_entries(store, pending);
    *pending = *entry;
    return rc;
}

/* Schedules the job just inserted, or deletes it if the queue is full. The capacity check counts
 * index entries, so pending entries are flushed first. */
static int schedule_inserted(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                             int64_t now_ms, entry_range *pending)
{
    const int64_t seq = sqlite3_last_insert_rowid(store->db);
    const entry_range entry = {.queue = queue,
                               .due_ms = due_ms,
                               .first_seq = seq,
                               .last_seq = seq,
                               .rank = jobq__sql_rank(item->priority),
                               .delayed = due_ms > now_ms,
                               .has_group = item->group.p != NULL};
    int rc = queue == store->unlimited_queue ? 0 : flush_entries(store, pending);

    rc = rc < 0 ? rc : jobq__sqlite_claim_capacity(store, queue, item->ignore_capacity);
    if (rc != 0)
        return rc < 0 ? rc : append_entry(store, pending, &entry);
    item->result = JOBQ_EFULL;
    return jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_NONE, NO_DATA);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

int jobq__sqlite_insert_job(sqlite_store *store, const jobq_push *item, int64_t queue,
                            int64_t due_ms, int64_t now_ms, int key_state)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_INSERT_JOB,
        ARGS(INTEGER(queue), INTEGER(jobq__sql_rank(item->priority)), INTEGER(item->version),
             INTEGER(due_ms), INTEGER(now_ms), STRING(item->id), STRING(item->name),
             STRING(item->unique), BLOB(item->header), BLOB(item->body), INTEGER(key_state),
             STRING(item->group), INTEGER(item->journaled), INTEGER(item->tracked),
             INTEGER(item->dedup_ms)));
    int code;

    if (!rows.stmt)
        return jobq__error_code();
    code = sqlite3_step(rows.stmt);
    if (code != SQLITE_DONE && code != SQLITE_CONSTRAINT_UNIQUE)
        return jobq__sqlite_end_query(&rows, jobq__sqlite_error(store, "pushing a job"));
    return jobq__sqlite_end_query(&rows, code == SQLITE_DONE);
}

static int64_t due_time(const jobq_push *item, int64_t now_ms)
{
    if (item->at_ms > 0)
        return item->at_ms > now_ms ? item->at_ms : now_ms;
    return item->delay_ms > 0 ? now_ms + item->delay_ms : now_ms;
}

static int try_insert(sqlite_store *store, jobq_push *item, int64_t queue, int64_t now_ms,
                      entry_range *pending)
{
    const int64_t due_ms = due_time(item, now_ms);
    int rc = jobq__sqlite_insert_job(store, item, queue, due_ms, now_ms, SQL_KEY_OWNED);

    if (rc < 0)
        return rc;
    item->result = JOBQ_PUSH_STORED;
    if (rc)
        return schedule_inserted(store, item, queue, due_ms, now_ms, pending);
    rc = flush_entries(store, pending);
    return rc < 0 ? rc : resolve_conflict(store, item, queue, due_ms, now_ms);
}

static int push_one(sqlite_store *store, jobq_push *item, int64_t now_ms, entry_range *pending)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, item->queue, /* create */ true, &queue);

    rc = rc < 0 ? rc : try_insert(store, item, queue, now_ms, pending);
    return rc == ID_FREED ? try_insert(store, item, queue, now_ms, pending) : rc;
}

int jobq__sqlite_push_all(sqlite_store *store, jobq_push *items, size_t count, int64_t now_ms)
{
    entry_range pending = {0};
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = push_one(store, &items[i], now_ms, &pending);
    return rc ? rc : flush_entries(store, &pending);
}

int jobq__sqlite_add_failure_hook(sqlite_store *store, const jobq_push *hook, int64_t now_ms)
{
    jobq_push item;

    if (!hook)
        return 0;
    item = *hook;
    return jobq__sqlite_push_all(store, &item, 1, now_ms);
}

int jobq__sqlite_push(void *store, jobq_push *items, size_t count)
{
    int64_t now_ms;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    now_ms = jobq__sqlite_clock_ms(store);
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ true);
    rc = rc ? rc : jobq__sqlite_push_all(store, items, count, now_ms);
    rc = rc ? rc : jobq__sqlite_check_room(store);
    return jobq__sqlite_leave_transaction(store, rc);
}
