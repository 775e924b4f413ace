/* SPDX-License-Identifier: MIT
 *
 * The activity log. Losing its latest entries in a power failure is harmless, so these commits skip
 * the fsync.
 */
#include "driver/sqlite/sql/queries/admin/activity.sql.inc"
#include "driver/sqlite/sqlite.h"

static int add_entry(sqlite_store *store, const jobq_activity *entry)
{
    int64_t unused_id;
    int rc = 0;

    /* Recreate the queue's row if maintenance has deleted it, because a queue must be listed for as
     * long as it has metrics. */
    if (entry->kind == JOBQ_ACTIVITY_METRICS)
        rc = jobq__sqlite_queue_id(store, entry->queue, /* create */ true, &unused_id);
    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(
        store, SQL_ADD_ACTIVITY,
        ARGS(INTEGER(entry->kind), STRING(entry->queue), INTEGER(entry->at_ms), BLOB(entry->label),
             INTEGER(entry->weight), INTEGER(entry->sums[0]), INTEGER(entry->sums[1]),
             INTEGER(entry->sums[2]), INTEGER(entry->sums[3]), INTEGER(entry->peak),
             BLOB(entry->data)));
}

int jobq__sqlite_add_activity(void *store, const jobq_activity *entries, size_t count)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = add_entry(store, &entries[i]);
    return jobq__sqlite_leave_transaction(store, rc);
}

int jobq__sqlite_read_activity(void *store, jobq_activity_range *range)
{
    const char *sql = range->queue.p ? SQL_GET_QUEUE_ACTIVITY : SQL_GET_ALL_ACTIVITY;
    sqlite_rows rows;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rows = jobq__sqlite_query(store, sql,
                              ARGS(INTEGER(range->kind), INTEGER(range->from_ms),
                                   INTEGER(range->before_ms), STRING(range->queue)));
    rc = jobq__sqlite_end_query(&rows, jobq__sql_read_activity(&rows.base, range));
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_trim_activity(void *store, const jobq_activity_range *range)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;

    rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    if (rc == 0)
        rc = jobq__sqlite_execute(
            store, SQL_DELETE_OLD_ACTIVITY,
            ARGS(INTEGER(range->kind), INTEGER(range->from_ms), INTEGER(JOBQ__EXPIRED_PER_TRIM)));
    if (rc == 0 && range->queue.p)
        rc = jobq__sqlite_execute(
            store, SQL_DELETE_EXCESS_ACTIVITY,
            ARGS(INTEGER(range->kind), STRING(range->queue), INTEGER(range->weight)));
    return jobq__sqlite_leave_transaction(store, rc);
}

static int pop_entries(sqlite_store *store, jobq_activity_range *range)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_GET_OLDEST_ACTIVITY,
        ARGS(INTEGER(range->kind), STRING(range->queue), INTEGER(JOBQ__ENTRIES_PER_POP)));
    int rc = jobq__sqlite_end_query(&rows, jobq__sql_read_activity(&rows.base, range));

    for (const jobq_activity *entry = range->entries; entry && rc == 0; entry = entry->next)
        rc = jobq__sqlite_execute(store, SQL_DELETE_ACTIVITY,
                                  ARGS(INTEGER(entry->kind), STRING(entry->queue),
                                       INTEGER(entry->at_ms), BLOB(entry->label)));
    return rc;
}

int jobq__sqlite_pop_activity(void *store, jobq_activity_range *range)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    return jobq__sqlite_leave_transaction(store, rc == 0 ? pop_entries(store, range) : rc);
}
