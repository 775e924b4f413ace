/* SPDX-License-Identifier: MIT
 *
 * Adds, reads, trims and pops the entries of the activity log.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/activity.sql.inc"
#include "util/clock.h"

/* The parameters of one row of SQL_ACTIVITY_ADD. The sums take JOBQ_ACTIVITY_SUMS positions. */
enum { KIND, QUEUE, AT, LABEL, WEIGHT, SUMS, PEAK = SUMS + JOBQ_ACTIVITY_SUMS, DATA, ROW_SIZE };
enum { COMPACT_INTERVAL_MS = 60000 };

typedef struct {
    const jobq_activity *entries;
    size_t count;
} entry_list;

static int insert_entries(mysql_store *store, void *context)
{
    const entry_list *list = context;
    mysql_arg *args = jobq_batch_alloc(&store->scratch, list->count * ROW_SIZE * sizeof(*args));

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < list->count; i++) {
        const jobq_activity *entry = &list->entries[i];
        mysql_arg *row = args + i * ROW_SIZE;

        row[KIND] = int_arg(entry->kind);
        row[QUEUE] = bytes_arg(entry->queue);
        row[AT] = int_arg(entry->at_ms);
        row[LABEL] = bytes_arg(entry->label);
        row[WEIGHT] = int_arg(entry->weight);
        for (int k = 0; k < JOBQ_ACTIVITY_SUMS; k++)
            row[SUMS + k] = int_arg(entry->sums[k]);
        row[PEAK] = int_arg(entry->peak);
        row[DATA] = bytes_arg(entry->data);
    }
    return jobq__mysql_insert_rows(store, SQL_ACTIVITY_ADD, args, ROW_SIZE, list->count);
}

/* Every process that runs jobs calls this regularly, so it also does an unrelated periodic task:
 * compacting the size deltas. */
int jobq__mysql_add_activity(void *handle, const jobq_activity *entries, size_t count)
{
    mysql_store *store = handle;
    entry_list list = {entries, count};
    const int rc = jobq__mysql_run_operation(store, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN,
                                             insert_entries, &list);

    if (rc == 0 && jobq__clock_mono_ms() >= store->compact_at_ms) {
        store->compact_at_ms = jobq__clock_mono_ms() + COMPACT_INTERVAL_MS;
        jobq__mysql_compact_all_deltas(store);
    }
    return rc;
}

static int select_entries(mysql_store *store, void *context)
{
    jobq_activity_range *range = context;
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(store, SQL_ACTIVITY_GET,
                                      ARGS(int_arg(range->kind), bytes_arg(range->queue),
                                           int_arg(range->from_ms), int_arg(range->before_ms),
                                           int_arg(range->weight)),
                                      &rows);

    return rc ? rc : jobq__sql_read_activity(rows, range);
}

int jobq__mysql_read_activity(void *handle, jobq_activity_range *range)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, select_entries, range);
}

static int trim_entries(mysql_store *store, void *context)
{
    enum { CUTOFF_AT, CUTOFF_LABEL };
    const jobq_activity_range *range = context;
    const mysql_arg kind = int_arg(range->kind), queue = bytes_arg(range->queue);
    jobq__sql_rows *row;
    jobq_slice label;
    int rc = jobq__mysql_run(store, SQL_OLD_ACTIVITY_DELETE,
                             ARGS(kind, int_arg(range->from_ms), int_arg(JOBQ__EXPIRED_PER_TRIM)));

    if (rc != 0 || !range->queue.p)
        return rc;

    /* Find the cutoff, the newest entry that no longer fits. No row (0) means that all fit. */
    rc = jobq__mysql_select_row(store, SQL_EXCESS_ACTIVITY_GET,
                                ARGS(kind, queue, int_arg(range->weight)), &row);
    if (rc <= 0)
        return rc;
    if (!row->copy(row, CUTOFF_LABEL, &store->scratch, &label))
        return jobq__error_nomem();

    return jobq__mysql_run(
        store, SQL_EXCESS_ACTIVITY_DELETE,
        ARGS(kind, queue, int_arg(row->integer(row, CUTOFF_AT)), bytes_arg(label)));
}

int jobq__mysql_trim_activity(void *handle, const jobq_activity_range *range)
{
    jobq_activity_range copy = *range;

    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, trim_entries, &copy);
}

static int pop_entries(mysql_store *store, void *context)
{
    jobq_activity_range *range = context;
    const mysql_arg kind = int_arg(range->kind), queue = bytes_arg(range->queue);
    const jobq_activity *last;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_OLDEST_ACTIVITY_LOCK,
                                ARGS(kind, queue, int_arg(JOBQ__ENTRIES_PER_POP)), &rows);

    rc = rc ? rc : jobq__sql_read_activity(rows, range);
    if (rc != 0 || !range->entries)
        return rc;

    last = range->entries;
    while (last->next)
        last = last->next;
    return jobq__mysql_run(store, SQL_EXCESS_ACTIVITY_DELETE,
                           ARGS(kind, queue, int_arg(last->at_ms), bytes_arg(last->label)));
}

int jobq__mysql_pop_activity(void *handle, jobq_activity_range *range)
{
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, pop_entries,
                                     range);
}
