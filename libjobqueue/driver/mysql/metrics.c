/* SPDX-License-Identifier: MIT
 *
 * Per-minute metrics of each queue, stored as one row per nonzero value. driver/output.h numbers
 * the counters, which include the histogram buckets.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/stats.sql.inc"
#include "util/alloc.h"

enum { ROWS_PER_STATEMENT = 256 };
enum { QUEUE, MINUTE, COUNTER, AMOUNT, ROW_SIZE };

typedef struct {
    mysql_arg rows[ROWS_PER_STATEMENT][ROW_SIZE];
    size_t row_count, record_count;
    const jobq_metrics_record *records[]; /* sorted by primary key to avoid deadlocks */
} metrics_writer;

static int flush_rows(mysql_store *store, metrics_writer *writer)
{
    const mysql_call call = {.sql = SQL_METRICS_ADD,
                             .args = (const mysql_arg *)writer->rows,
                             .repeat = jobq__mysql_padded_length(writer->row_count),
                             .row_size = ROW_SIZE};
    int rc;

    for (size_t i = writer->row_count; i < call.repeat; i++) { /* pad with rows that add 0 */
        memcpy(writer->rows[i], writer->rows[i - 1], sizeof(writer->rows[i]));
        writer->rows[i][AMOUNT] = int_arg(0);
    }
    writer->row_count = 0;
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run_call(store, &call);
    store->in_doubt = false;
    return rc;
}

static int write_metrics(mysql_store *store, void *context)
{
    metrics_writer *writer = context;
    int rc = 0;

    writer->row_count = 0;
    for (size_t i = 0; i < writer->record_count; i++)
        for (int counter = 0; counter < JOBQ__SQL_METRIC_COUNTERS && rc == 0; counter++) {
            mysql_arg *row = writer->rows[writer->row_count];

            row[QUEUE] = bytes_arg(writer->records[i]->queue);
            row[MINUTE] = int_arg(writer->records[i]->minute);
            row[COUNTER] = int_arg(counter);
            row[AMOUNT] = int_arg(jobq__sql_metric_counter(writer->records[i], counter));
            if (row[AMOUNT].integer != 0 && ++writer->row_count == ROWS_PER_STATEMENT)
                rc = flush_rows(store, writer);
        }
    return rc == 0 && writer->row_count ? flush_rows(store, writer) : rc;
}

static int compare_records(const void *left, const void *right)
{
    const jobq_metrics_record *a = *(const jobq_metrics_record *const *)left;
    const jobq_metrics_record *b = *(const jobq_metrics_record *const *)right;
    const int order = compare_bytes(a->queue, b->queue);

    return order ? order : (a->minute > b->minute) - (a->minute < b->minute);
}

/* Once per minute, deletes old metrics and compacts the rows that track the size of limited queues
 * (capacity.c). */
static void clean_up(mysql_store *store, int64_t minute)
{
    if (minute <= store->last_cleanup_minute)
        return;
    store->last_cleanup_minute = minute;
    jobq__mysql_run_query_operation(store, SQL_OLD_METRICS_DELETE,
                                    ARGS(int_arg(minute - JOBQ__METRIC_MINUTES)), NULL, NULL);
    jobq__mysql_compact_all_deltas(store);
}

int jobq__mysql_add_metrics(void *handle, const jobq_metrics_record *records, size_t count)
{
    const bool fits_one_statement =
        count * (JOBQ_METRIC_COUNTERS + JOBQ_METRIC_BUCKETS) <= ROWS_PER_STATEMENT;
    const int flags =
        MYSQL_REPORT_UNKNOWN | (fits_one_statement ? MYSQL_AUTOCOMMIT : MYSQL_TRANSACTION);
    metrics_writer *writer = jobq__alloc(sizeof(*writer) + count * sizeof(jobq_metrics_record *));
    int64_t latest = 0;
    int rc;

    if (!writer)
        return jobq__error_nomem();
    writer->record_count = count;
    for (size_t i = 0; i < count; i++) {
        writer->records[i] = &records[i];
        latest = records[i].minute > latest ? records[i].minute : latest;
    }
    qsort(writer->records, count, sizeof(jobq_metrics_record *), compare_records);
    rc = jobq__mysql_run_operation(handle, flags, write_metrics, writer);
    jobq__free(writer);
    if (rc == 0)
        clean_up(handle, latest);
    return rc;
}

static int read_metrics(mysql_store *store, void *context)
{
    jobq_read_metrics_params *params = context;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select_ints(store, SQL_NOW, NULL, &params->now_ms, 1);
    const int64_t oldest = params->now_ms / 60000 - JOBQ__METRIC_MINUTES + 1;
    const int64_t first = params->from_minute > oldest ? params->from_minute : oldest;

    if (rc >= 0)
        rc = jobq__mysql_select(store, SQL_METRICS_GET,
                                ARGS(bytes_arg(params->queue), int_arg(first)), &rows);
    return rc ? rc : jobq__sql_read_metrics(rows, params);
}

int jobq__mysql_read_metrics(void *handle, jobq_read_metrics_params *params)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, read_metrics, params);
}
