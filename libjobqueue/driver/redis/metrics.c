/* SPDX-License-Identifier: MIT
 *
 * Writes and reads per-minute metrics. Each minute is a hash of numbered counters.
 */
#include "driver/output.h"
#include "driver/redis/redis.h"
#include "util/error.h"

static size_t count_args(const jobq_metrics_record *record)
{
    size_t argc = 1;

    for (int i = 0; i < JOBQ_METRIC_COUNTERS; i++)
        argc += record->counts[i] ? 2 : 0;
    for (int i = 0; i < JOBQ_METRIC_BUCKETS; i++)
        argc += record->buckets[i] ? 2 : 0;
    return argc;
}

static void add_count(rds_conn *conn, int counter, int64_t count)
{
    if (count) {
        jobq__redis_add_int(conn, counter);
        jobq__redis_add_int(conn, count);
    }
}

static void add_metrics_script(rds_store *store, const jobq_metrics_record *record)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_ADD_METRICS, &record->queue, 1, count_args(record));
    jobq__redis_add_int(&store->conn, record->minute);
    for (int i = 0; i < JOBQ_METRIC_COUNTERS; i++)
        add_count(&store->conn, i, record->counts[i]);
    for (int i = 0; i < JOBQ_METRIC_BUCKETS; i++)
        add_count(&store->conn, JOBQ__METRIC_BUCKETS_OFFSET + i, record->buckets[i]);
}

int jobq__redis_add_metrics(void *handle, const jobq_metrics_record *records, size_t n)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < n && rc == 0; i++)
        add_metrics_script(store, &records[i]);
    return rc ? rc : jobq__redis_flush(store, NULL, RDS_NOT_IDEMPOTENT);
}

/* Parses [minute, counter, count, counter, count, ...]. */
static int read_minute(const rds_reply *reply, jobq_read_metrics_params *params,
                       jobq_metrics_record ***tail)
{
    rds_iter iter = {reply, 0};
    jobq_metrics_record *record =
        jobq__metrics_record_add(params, tail, jobq__redis_next_int(&iter));

    if (!record)
        return jobq__error_code();
    while (jobq__redis_has_next(&iter)) {
        const int64_t counter = jobq__redis_next_int(&iter);

        jobq__metrics_record_set(record, counter, jobq__redis_next_int(&iter));
    }
    return 0;
}

int jobq__redis_read_metrics(void *handle, jobq_read_metrics_params *params)
{
    rds_store *store = handle;
    jobq_metrics_record **tail = &params->records;
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    params->records = NULL;
    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_READ_METRICS, &params->queue, 1, /* argc */ 1);
    jobq__redis_add_int(&store->conn, params->from_minute);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;
    params->now_ms = reply->count ? jobq__redis_to_int(reply->item[0]) : 0;
    for (size_t i = 1; i < reply->count && rc == 0; i++)
        rc = read_minute(reply->item[i], params, &tail);
    return rc;
}
