/* SPDX-License-Identifier: MIT
 *
 * Pushes jobs in one transaction per call. Unique indexes detect conflicts. The lookups that
 * distinguish a duplicate id from a key conflict run only after an insert fails.
 *
 * Consecutive jobs of a bulk push get consecutive primary keys. Their index entries are collected
 * as a range and inserted by one statement.
 */
#include "driver/sqlite/sql/queries/jobs/push.sql.inc"
#include "driver/sqlite/sqlite.h"

/* ---- index entries --------------------------------------------------------------------------- */

/* Consecutively inserted jobs whose pending index entries can be written by one statement. */
typedef struct {
    int64_t queue, due_ms, first_seq, last_seq; /* first_seq = 0: none */
    int rank;
    bool delayed, has_group;
} entry_range;

static bool is_blocked(const entry_range *range)
{
    return range->has_group && !range->delayed;
}

static const char *insert_statement_for(const entry_range *range)
{
    const bool is_single = range->first_seq == range->last_seq;

    if (is_blocked(range))
        return SQL_INSERT_BLOCKED_RANGE;
    if (range->delayed)
        return is_single ? SQL_INSERT_DELAYED_ENTRY : SQL_INSERT_DELAYED_RANGE;
    return is_single ? SQL_INSERT_READY_ENTRY : SQL_INSERT_READY_RANGE;
}

static int flush_entries(sqlite_store *store, entry_range *pending)
{
    const entry_range range = *pending;

    if (range.first_seq == 0)
        return 0;
    pending->first_seq = 0;
    if (is_blocked(&range)) {
        const int rc = jobq__sqlite_keep_group_order(store, range.first_seq, range.last_seq);

        if (rc < 0)
            return rc;
    }
    return jobq__sqlite_execute(store, insert_statement_for(&range),
                                ARGS(INTEGER(range.queue), INTEGER(range.rank),
                                     INTEGER(range.due_ms), INTEGER(range.first_seq),
                                     INTEGER(range.last_seq)));
}

static bool continues_range(const entry_range *range, const entry_range *entry)
{
    return range->first_seq && entry->first_seq == range->last_seq + 1 &&
           entry->queue == range->queue && entry->due_ms == range->due_ms &&
           entry->rank == range->rank && entry->has_group == range->has_group;
}

static int append_entry(sqlite_store *store, entry_range *pending, const entry_range *entry)
{
    int rc;

    if (continues_range(pending, entry)) {
        pending->last_seq = entry->last_seq;
        return 0;
    }
    rc = flush_entries(store, pending);
    *pending = *entry;
    return rc;
}

/* The capacity check counts index entries, so the pending ones must be written first. */
static int take_capacity(sqlite_store *store, const jobq_push *item, int64_t queue,
                         entry_range *pending)
{
    const bool is_known_unlimited = queue == store->unlimited_queue_id;
    const int rc = is_known_unlimited ? 0 : flush_entries(store, pending);

    return rc < 0 ? rc : jobq__sqlite_take_capacity(store, queue, item->ignore_capacity);
}

/* Adds the job that was just inserted to the pending range, or deletes it if the queue is full.
 * Inserting first lets a duplicate be reported as such even in a full queue. */
static int index_or_reject_job(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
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
    const int rc = take_capacity(store, item, queue, pending);

    if (rc == JOBQ_EFULL) {
        item->result = JOBQ_EFULL;
        return jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_NONE, NO_DATA);
    }
    return rc < 0 ? rc : append_entry(store, pending, &entry);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static int64_t due_time(const jobq_push *item, int64_t now_ms)
{
    if (item->at_ms > 0)
        return item->at_ms > now_ms ? item->at_ms : now_ms;
    return item->delay_ms > 0 ? now_ms + item->delay_ms : now_ms;
}

/* Inserts the job or handles its conflict, and sets item->result. If an expired job had the same
 * id, this only deletes that job and sets *can_retry_out. */
static int try_insert(sqlite_store *store, jobq_push *item, int64_t queue, int64_t now_ms,
                      entry_range *pending, bool *can_retry_out)
{
    const int64_t due_ms = due_time(item, now_ms);
    const int inserted = jobq__sqlite_insert_job(store, item, queue, due_ms, now_ms, SQL_KEY_OWNED);
    int rc;

    if (inserted < 0)
        return inserted;
    item->result = JOBQ_PUSH_STORED; /* unless a full queue or a conflict changes it below */
    if (inserted)
        return index_or_reject_job(store, item, queue, due_ms, now_ms, pending);

    /* The conflict may be with an earlier job of this call, whose entry is still pending. */
    rc = flush_entries(store, pending);
    return rc < 0 ? rc
                  : jobq__sqlite_resolve_push_conflict(store, item, queue, due_ms, now_ms,
                                                       can_retry_out);
}

static int push_one(sqlite_store *store, jobq_push *item, int64_t now_ms, entry_range *pending)
{
    bool can_retry = false;
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, item->queue, /* create */ true, &queue);

    if (rc == 0)
        rc = try_insert(store, item, queue, now_ms, pending, &can_retry);
    if (rc == 0 && can_retry)
        rc = try_insert(store, item, queue, now_ms, pending, &can_retry);
    return rc;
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
    rc = rc ? rc : jobq__sqlite_require_disk_space(store);
    return jobq__sqlite_leave_transaction(store, rc);
}
