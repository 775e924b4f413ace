/* SPDX-License-Identifier: MIT
 *
 * Per-minute metrics of each queue, stored as one row per nonzero value. driver/output.h numbers
 * the counters, which include the histogram buckets.
 */
#include "driver/sqlite/sql/queries/stats.sql.inc"
#include "driver/sqlite/sqlite.h"

static int add_record(sqlite_store *store, const jobq_metrics_record *record)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, record->queue, /* create */ true, &queue);

    for (int counter = 0; counter < JOBQ__SQL_METRIC_COUNTERS && rc == 0; counter++) {
        const int64_t value = jobq__sql_metric_counter(record, counter);

        if (value != 0)
            rc = jobq__sqlite_execute(
                store, SQL_ADD_METRIC,
                ARGS(INTEGER(record->minute), INTEGER(queue), INTEGER(counter), INTEGER(value)));
    }
    return rc;
}

int jobq__sqlite_add_metrics(void *store, const jobq_metrics_record *records, size_t count)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_begin_low_latency(store,
                                        /* sync */ false); /* metrics are not worth an fsync */
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = add_record(store, &records[i]);
    return jobq__sqlite_leave_transaction(store, rc, /* notify */ false);
}

int jobq__sqlite_read_metrics(void *store, jobq_read_metrics_params *params)
{
    int64_t queue;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    params->now_ms = jobq__clock_wall_ms();
    rc = jobq__sqlite_queue_id(store, params->queue, /* create */ false, &queue);
    if (rc == 0) {
        sqlite_rows rows = jobq__sqlite_query(store, SQL_GET_METRICS,
                                              ARGS(INTEGER(queue), INTEGER(params->from_minute)));

        rc = jobq__sqlite_end_query(&rows, jobq__sql_read_metrics(&rows.base, params));
    }
    return jobq__sqlite_leave(store, rc);
}
