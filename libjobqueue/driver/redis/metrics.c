/* SPDX-License-Identifier: MIT
 *
 * Queue capacities and per-minute metrics.
 */
#include <string.h>

#include "driver/output.h"
#include "driver/redis/redis.h"
#include "util/error.h"

/* ---- capacity -------------------------------------------------------------------------------- */

int jobq__redis_capacity(void *handle, jobq_capacity_params *l)
{
    rds_store *store = handle;
    rds_value *values[2];
    const size_t n = l->read ? 1 : 2;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    if (!l->read) {
        jobq__redis_begin_register(store, 1);
        jobq__redis_add_registration(store, l->queue, jobq__slice(NULL, 0));
    }
    jobq__redis_begin_script(store, RDS_SCRIPT_CAPACITY, &l->queue, 1, 2);
    jobq__redis_add_int(&store->link, l->value);
    jobq__redis_add_string(&store->link, l->read           ? "read"
                                         : l->only_if_none ? "set_if_absent"
                                                           : "set");
    rc = jobq__redis_round_trip(store, values, n, l->read ? RDS_READS : RDS_WRITES);
    for (size_t i = n; i-- > 0 && rc == 0;)
        if (values[i]->type == RDS_ERROR)
            rc = jobq__redis_reply_error(store, values[i]);
    if (rc == 0)
        l->capacity = jobq__redis_number_of(values[n - 1]);
    return rc;
}

/* ---- metrics --------------------------------------------------------------------------------- */

static size_t count_args(const jobq_metrics_record *m)
{
    size_t argc = 1;

    for (int i = 0; i < JOBQ_METRIC_COUNTERS; i++)
        argc += m->counts[i] ? 2 : 0;
    for (int i = 0; i < JOBQ_METRIC_BUCKETS; i++)
        argc += m->run_ms[i] ? 2 : 0;
    return argc;
}

static void add_count(rds_link *link, int slot, int64_t count)
{
    if (count) {
        jobq__redis_add_int(link, slot);
        jobq__redis_add_int(link, count);
    }
}

static void add_metrics_script(rds_store *store, const jobq_metrics_record *m)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_ADD_METRICS, &m->queue, 1, count_args(m));
    jobq__redis_add_int(&store->link, m->minute);
    for (int i = 0; i < JOBQ_METRIC_COUNTERS; i++)
        add_count(&store->link, i, m->counts[i]);
    for (int i = 0; i < JOBQ_METRIC_BUCKETS; i++)
        add_count(&store->link, JOBQ__METRIC_BUCKETS_OFFSET + i, m->run_ms[i]);
}

int jobq__redis_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);
    rds_value **values;

    if (rc < 0)
        return rc;
    values = jobq__arena_alloc(&store->arena, (n + 1) * sizeof(rds_value *));
    if (!values)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        add_metrics_script(store, &minutes[i]);
    rc = n ? jobq__redis_round_trip(store, values, n, RDS_WRITES) : 0;
    for (size_t i = 0; i < n && rc == 0; i++)
        if (values[i]->type == RDS_ERROR)
            rc = jobq__redis_reply_error(store, values[i]);
    return rc;
}

/* Parses [minute, slot, count, slot, count, ...]. */
static int read_minute(const rds_value *value, jobq_read_metrics_params *m,
                       jobq_metrics_record ***link)
{
    rds_walk walk = {value, 0};
    jobq_metrics_record *made = jobq__metrics_record_add(m, link, jobq__redis_next_int(&walk));

    if (!made)
        return jobq__error_code();
    while (jobq__redis_has_next(&walk)) {
        const int64_t slot = jobq__redis_next_int(&walk);

        jobq__metrics_record_set(made, slot, jobq__redis_next_int(&walk));
    }
    return 0;
}

int jobq__redis_read_metrics(void *handle, jobq_read_metrics_params *m)
{
    rds_store *store = handle;
    jobq_metrics_record **link = &m->records;
    rds_value *value;
    int rc = jobq__redis_begin_operation(store);

    m->records = NULL;
    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_READ_METRICS, &m->queue, 1, 1);
    jobq__redis_add_int(&store->link, m->from_minute);
    rc = jobq__redis_call(store, &value, RDS_READS);
    if (rc < 0)
        return rc;
    m->now_ms = value->count ? jobq__redis_number_of(value->item[0]) : 0;
    for (size_t i = 1; i < value->count && rc == 0; i++)
        rc = read_minute(value->item[i], m, &link);
    return rc;
}
