/* SPDX-License-Identifier: MIT
 *
 * Queue capacities and per-minute metrics.
 */
#include "driver/output.h"
#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"

#define CAPACITY_GET "SELECT capacity, remaining FROM jobqueue_queue WHERE id=?1"
#define CAPACITY_SET "UPDATE jobqueue_queue SET capacity=?2, remaining=0 WHERE id=?1"
#define REMAINING_SET "UPDATE jobqueue_queue SET remaining=?2 WHERE id=?1"
#define QUEUE_SIZE "SELECT size FROM jobqueue_size WHERE queue=?1"
#define METRIC_ADD                                                                \
    "INSERT INTO jobqueue_metric(minute, queue, slot, n) VALUES(?1, ?2, ?3, ?4) " \
    "ON CONFLICT DO UPDATE SET n=n+excluded.n"
#define READ_METRICS                                                             \
    "SELECT minute, slot, n FROM jobqueue_metric WHERE minute>=?1 AND queue=?2 " \
    "ORDER BY minute"

/* ---- capacity -------------------------------------------------------------------------------- */

/* Sets *capacity_out to -1 if no capacity was ever set. */
static int read_capacity(sqlite_store *store, int64_t queue, int64_t *capacity_out,
                         int64_t *remaining_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_CAPACITY_GET, CAPACITY_GET);
    int rc;

    *capacity_out = -1;
    *remaining_out = 0;
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, queue);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0 && sqlite3_column_type(stmt, 0) != SQLITE_NULL) {
        *capacity_out = sqlite3_column_int64(stmt, 0);
        *remaining_out = sqlite3_column_int64(stmt, 1);
    }
    sqlite3_reset(stmt);
    return rc < 0 ? rc : 0;
}

static int set_capacity(sqlite_store *store, jobq_capacity_params *l)
{
    int64_t queue, remaining;
    int rc = jobq__sqlite_queue_key(store, l->queue, true, &queue);

    rc = rc ? rc : read_capacity(store, queue, &l->capacity, &remaining);
    if (rc < 0 || (l->only_if_none && l->capacity >= 0))
        return rc;
    l->capacity = l->value;
    return jobq__sqlite_run_with(store, ST_CAPACITY_SET, CAPACITY_SET, queue, l->value);
}

static int get_capacity(sqlite_store *store, jobq_capacity_params *l)
{
    int64_t queue, remaining;
    int rc = jobq__sqlite_queue_key(store, l->queue, false, &queue);

    rc = rc ? rc : read_capacity(store, queue, &l->capacity, &remaining);
    l->capacity = l->capacity < 0 ? 0 : l->capacity;
    return rc;
}

int jobq__sqlite_capacity(void *handle, jobq_capacity_params *l)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    l->capacity = 0;
    if (l->read)
        return jobq__sqlite_leave(store, get_capacity(store, l));
    rc = jobq__sqlite_begin(store);
    if (rc == 0)
        rc = jobq__sqlite_finish(store, set_capacity(store, l));
    return jobq__sqlite_leave(store, rc);
}

static int count_all(sqlite_store *store, int64_t queue, int64_t *count_out)
{
    sqlite3_stmt *stmt = jobq__sqlite_prepare(store, ST_QUEUE_SIZE, QUEUE_SIZE);
    int rc;

    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, queue);
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0)
        *count_out = sqlite3_column_int64(stmt, 0);
    sqlite3_reset(stmt);
    return rc < 0 ? rc : 0;
}

/* jobqueue_queue.remaining is a lower bound, so the jobs are counted only when it reaches 0. The
 * count excludes the new job, which is not scheduled yet. */
int jobq__sqlite_claim_capacity(sqlite_store *store, int64_t queue)
{
    int64_t capacity, remaining, count = 0;
    int rc;

    if (queue == store->unlimited)
        return 1;
    rc = read_capacity(store, queue, &capacity, &remaining);
    if (rc == 0 && capacity <= 0)
        store->unlimited = queue; /* valid while this transaction has the write lock */
    if (rc < 0 || capacity <= 0)
        return rc < 0 ? rc : 1;
    if (remaining <= 0) {
        rc = count_all(store, queue, &count);
        remaining = capacity - count;
    }
    if (rc < 0 || remaining <= 0)
        return rc;
    rc = jobq__sqlite_run_with(store, ST_REMAINING_SET, REMAINING_SET, queue, remaining - 1);
    return rc < 0 ? rc : 1;
}

/* ---- metrics --------------------------------------------------------------------------------- */

static int add_slot(sqlite_store *store, int64_t minute, int64_t queue, int slot, int64_t n)
{
    sqlite3_stmt *stmt = n ? jobq__sqlite_prepare(store, ST_METRIC_ADD, METRIC_ADD) : NULL;

    if (!stmt)
        return n ? jobq__error_code() : 0;
    sqlite3_bind_int64(stmt, 1, minute);
    sqlite3_bind_int64(stmt, 2, queue);
    sqlite3_bind_int(stmt, 3, slot);
    sqlite3_bind_int64(stmt, 4, n);
    return jobq__sqlite_run(store, stmt);
}

static int add_minute(sqlite_store *store, const jobq_metrics_record *m)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_key(store, m->queue, true, &queue);

    for (int i = 0; i < JOBQ_METRIC_COUNTERS && rc == 0; i++)
        rc = add_slot(store, m->minute, queue, i, m->counts[i]);
    for (int i = 0; i < JOBQ_METRIC_BUCKETS && rc == 0; i++)
        rc = add_slot(store, m->minute, queue, JOBQ__METRIC_BUCKETS_OFFSET + i, m->run_ms[i]);
    return rc;
}

static int add_metrics(sqlite_store *store, const jobq_metrics_record *minutes, size_t n)
{
    /* Metrics are not worth an fsync. */
    int rc = jobq__sqlite_begin_low_latency(store, false);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = add_minute(store, &minutes[i]);
    return jobq__sqlite_finish(store, rc);
}

int jobq__sqlite_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    return rc < 0 ? rc : jobq__sqlite_leave(store, add_metrics(store, minutes, n));
}

/* The rows of one minute are consecutive. */
static int read_slot(sqlite3_stmt *stmt, jobq_read_metrics_params *m, jobq_metrics_record ***link,
                     jobq_metrics_record **last)
{
    const int64_t minute = sqlite3_column_int64(stmt, 0);

    if (!*last || (*last)->minute != minute)
        *last = jobq__metrics_record_add(m, link, minute);
    if (!*last)
        return jobq__error_code();
    jobq__metrics_record_set(*last, sqlite3_column_int64(stmt, 1), sqlite3_column_int64(stmt, 2));
    return 0;
}

static int read_minutes(sqlite_store *store, jobq_read_metrics_params *m)
{
    jobq_metrics_record *last = NULL, **link = &m->records;
    sqlite3_stmt *stmt;
    int64_t queue;
    int rc = jobq__sqlite_queue_key(store, m->queue, false, &queue);

    if (rc < 0 || queue == 0)
        return rc;
    stmt = jobq__sqlite_prepare(store, ST_READ_METRICS, READ_METRICS);
    if (!stmt)
        return jobq__error_code();
    sqlite3_bind_int64(stmt, 1, m->from_minute);
    sqlite3_bind_int64(stmt, 2, queue);
    while ((rc = jobq__sqlite_row(store, stmt)) > 0)
        if ((rc = read_slot(stmt, m, &link, &last)) < 0)
            break;
    sqlite3_reset(stmt);
    return rc;
}

int jobq__sqlite_read_metrics(void *handle, jobq_read_metrics_params *m)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, false);

    m->records = NULL;
    m->now_ms = jobq__clock_wall_ms();
    return rc < 0 ? rc : jobq__sqlite_leave(store, read_minutes(store, m));
}
