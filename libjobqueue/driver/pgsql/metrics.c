/* SPDX-License-Identifier: MIT
 *
 * Queue capacities and per-minute metrics.
 */
#include "driver/output.h"
#include "driver/pgsql/pgsql.h"
#include "util/error.h"

#define CAPACITY "SELECT @.set_capacity($1, $2, $3)"
#define GET_CAPACITY "SELECT @.get_capacity($1)"
#define ADD_METRICS "SELECT @.add_metrics($1, $2, $3)"
#define READ_METRICS                                                                             \
    "SELECT now_ms, m.* FROM @.now_ms() now_ms LEFT JOIN @.get_metrics($1, $2) m ON true ORDER " \
    "BY m.minute"

enum { METRIC_VALUES = JOBQ_METRIC_COUNTERS + JOBQ_METRIC_BUCKETS };

/* ---- capacity -------------------------------------------------------------------------------- */

static int capacity(pgsql_store *store, jobq_capacity_params *l)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_text(&p, l->queue);
    if (l->read) {
        rc = jobq__pgsql_run(store, ST_GET_CAPACITY, GET_CAPACITY, &p, false, &res);
    } else {
        jobq__pgsql_int(&p, l->value);
        jobq__pgsql_bool(&p, l->only_if_none);
        rc = jobq__pgsql_run(store, ST_CAPACITY, CAPACITY, &p, true, &res);
    }
    if (rc < 0)
        return rc;
    l->capacity = PQntuples(res) ? jobq__pgsql_get(res, 0, 0) : 0;
    PQclear(res);
    return 0;
}

int jobq__pgsql_capacity(void *handle, jobq_capacity_params *l)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, capacity(store, l));
}

/* ---- metrics --------------------------------------------------------------------------------- */

static int add_metrics(pgsql_store *store, const jobq_metrics_record *minutes, size_t n)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_array(&p, PG_INT8, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_int8(&p, minutes[i].minute);
    jobq__pgsql_end(&p);
    jobq__pgsql_array(&p, PG_TEXT, n);
    for (size_t i = 0; i < n; i++)
        jobq__pgsql_put_slice(&p, minutes[i].queue);
    jobq__pgsql_end(&p);
    jobq__pgsql_array(&p, PG_INT8, n * METRIC_VALUES);
    for (size_t i = 0; i < n; i++)
        for (int k = 0; k < METRIC_VALUES; k++)
            jobq__pgsql_put_int8(&p, k < JOBQ_METRIC_COUNTERS
                                         ? minutes[i].counts[k]
                                         : minutes[i].run_ms[k - JOBQ_METRIC_COUNTERS]);
    jobq__pgsql_end(&p);
    rc = jobq__pgsql_run(store, ST_ADD_METRICS, ADD_METRICS, &p, true, &res);
    if (rc < 0)
        return rc;
    PQclear(res);
    return 0;
}

int jobq__pgsql_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, add_metrics(store, minutes, n));
}

static void read_numeric_fields(const PGresult *res, int row, jobq_metrics_record *to)
{
    pgsql_array numbers = jobq__pgsql_array_of(res, row, 2);

    for (int k = 0; k < METRIC_VALUES; k++)
        *(k < JOBQ_METRIC_COUNTERS ? &to->counts[k] : &to->run_ms[k - JOBQ_METRIC_COUNTERS]) =
            jobq__pgsql_array_int(&numbers);
}

static int read_minutes(const PGresult *res, jobq_read_metrics_params *m)
{
    jobq_metrics_record **link = &m->records;

    m->records = NULL;
    m->now_ms = jobq__pgsql_get(res, 0, 0);
    for (int row = 0; row < PQntuples(res) && !PQgetisnull(res, row, 1); row++) {
        jobq_metrics_record *entry =
            jobq__metrics_record_add(m, &link, jobq__pgsql_get(res, row, 1));

        if (!entry)
            return jobq__error_code();
        read_numeric_fields(res, row, entry);
    }
    return 0;
}

static int query_metrics(pgsql_store *store, jobq_read_metrics_params *m)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_text(&p, m->queue);
    jobq__pgsql_int(&p, m->from_minute);
    rc = jobq__pgsql_run(store, ST_READ_METRICS, READ_METRICS, &p, false, &res);
    if (rc < 0)
        return rc;
    rc = read_minutes(res, m);
    PQclear(res);
    return rc;
}

int jobq__pgsql_read_metrics(void *handle, jobq_read_metrics_params *m)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, query_metrics(store, m));
}
