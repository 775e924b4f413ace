/* SPDX-License-Identifier: MIT
 *
 * Per-minute metrics. Each queue and minute has one array: the counters, then the histograms.
 */
#include "driver/output.h"
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/admin.sql.inc"

int jobq__pgsql_add_metrics(void *store, const jobq_metrics_record *records, size_t count)
{
    pgsql_params args = {0};

    jobq__pgsql_add_array(&args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(&args, records[i].minute);
    jobq__pgsql_add_array(&args, PG_TEXT, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(&args, records[i].queue);
    jobq__pgsql_add_array(&args, PG_INT8, count * (JOBQ_METRIC_COUNTERS + JOBQ_METRIC_BUCKETS));
    for (size_t i = 0; i < count; i++) {
        for (int counter = 0; counter < JOBQ_METRIC_COUNTERS; counter++)
            jobq__pgsql_append_int(&args, records[i].counts[counter]);
        for (int bucket = 0; bucket < JOBQ_METRIC_BUCKETS; bucket++)
            jobq__pgsql_append_int(&args, records[i].buckets[bucket]);
    }
    return jobq__pgsql_call_integers(store, SQL_ADD_METRICS, &args, PG_REPORT_UNKNOWN, NULL, 0);
}

static int read_records(const PGresult *res, jobq_read_metrics_params *params)
{
    enum { NOW, MINUTE, COUNTERS };
    jobq_metrics_record **link = &params->records;

    params->records = NULL;
    params->now_ms = jobq__pgsql_integer(res, 0, NOW);
    for (int row = 0; row < PQntuples(res) && !PQgetisnull(res, row, MINUTE); row++) {
        pgsql_array values = jobq__pgsql_array(res, row, COUNTERS);
        jobq_metrics_record *record =
            jobq__metrics_record_add(params, &link, jobq__pgsql_integer(res, row, MINUTE));

        if (!record)
            return jobq__error_code();
        for (int counter = 0; counter < JOBQ_METRIC_COUNTERS; counter++)
            record->counts[counter] = jobq__pgsql_array_int(&values);
        for (int bucket = 0; bucket < JOBQ_METRIC_BUCKETS; bucket++)
            record->buckets[bucket] = jobq__pgsql_array_int(&values);
    }
    return 0;
}

int jobq__pgsql_read_metrics(void *store, jobq_read_metrics_params *params)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, params->queue);
    jobq__pgsql_add_int(&args, params->from_minute);
    rc = jobq__pgsql_call(store, SQL_GET_METRICS, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, read_records(rows.res, params));
}
