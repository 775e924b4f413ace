/* SPDX-License-Identifier: MIT
 *
 * The INSERT of new jobs. It also validates the connection's cache of capacities (see push.c).
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/push.sql.inc"
#include "util/alloc.h"
#include "util/clock.h"

enum { VALIDATE_EVERY_US = 10000 };

void jobq__mysql_job_args(const mysql_store *store, const jobq_push *item, mysql_arg *args)
{
    memcpy(args,
           ARGS(bytes_arg(item->id), bytes_arg(item->queue), bytes_arg(item->name),
                int_arg(item->version), int_arg(jobq__sql_rank(item->priority)),
                bytes_arg(item->unique), bytes_arg(item->header), bytes_arg(item->body),
                int_arg(store->capacity_cache.version), int_arg(item->at_ms),
                int_arg(jobq__max(item->delay_ms, 0)), bytes_arg(item->group),
                int_arg(item->journaled), int_arg(item->tracked), int_arg(item->dedup_ms)),
           MYSQL_JOB_ARG_COUNT * sizeof(*args));
}

/* The validation fails on a read-only server too, so a query must tell that from a stale cache. */
int jobq__mysql_handle_insert_error(mysql_store *store, int error)
{
    struct jobq_error saved;
    int64_t read_only = 0;
    int rc;

    if (!jobq__mysql_last_error_is(MYSQL_NULL_NOT_ALLOWED))
        return error;
    jobq__error_save(&saved);
    rc = jobq__mysql_query_ints(store, SQL_IS_READ_ONLY, &read_only, 1);
    if (rc == 0)
        rc = read_only ? jobq__mysql_fail_read_only(store) : jobq__mysql_load_capacities(store);
    if (rc < 0)
        return rc;
    jobq__error_restore(&saved);
    store->should_retry = true;
    return error;
}

/* A plain job is ready at once and needs no optional columns, so its INSERT is shorter. */
static bool is_plain(const jobq_push *item)
{
    const bool is_scheduled = item->at_ms > 0 || item->delay_ms > 0;

    return !is_scheduled && !item->group.p && !item->journaled && !item->tracked && !item->dedup_ms;
}

static const char *choose_insert(const jobq_push *items, size_t count, bool validate)
{
    for (size_t i = 0; i < count; i++)
        if (!is_plain(&items[i]))
            return SQL_INSERT_JOBS;
    return validate ? SQL_INSERT_PLAIN_JOBS : SQL_INSERT_PLAIN_JOB_UNVALIDATED;
}

/* Whether a job with at_ms is due depends on the server's clock, so that takes a query. */
static int report_blocked_jobs(mysql_store *store, const jobq_push *items, size_t count)
{
    jobq_slice timed_ids[MYSQL_MAX_BATCH];
    size_t timed_count = 0;

    for (size_t i = 0; i < count; i++) {
        if (items[i].group.p && items[i].at_ms > 0)
            timed_ids[timed_count++] = items[i].id;
        else if (items[i].group.p && items[i].delay_ms <= 0)
            jobq__mysql_journal_arrival(store, items[i].queue, items[i].group, items[i].id);
    }
    return timed_count ? jobq__mysql_journal_if_blocked(store, timed_ids, timed_count) : 0;
}

int jobq__mysql_insert_jobs(mysql_store *store, jobq_push *items, size_t count)
{
    const int64_t now_us = jobq__clock_mono_us();
    /* For speed, a single plain job does not validate the capacity cache if another INSERT has just
     * done so. It can therefore miss a capacity that was set within VALIDATE_EVERY_US. */
    const bool validate =
        count > 1 || now_us - store->capacity_cache.validated_us > VALIDATE_EVERY_US;
    mysql_arg single_row[MYSQL_JOB_ARG_COUNT];
    mysql_arg *args = count == 1 ? single_row : jobq__alloc(count * sizeof(single_row));
    mysql_call call = {.sql = choose_insert(items, count, validate),
                       .args = args,
                       .repeat = count,
                       .row_size = MYSQL_JOB_ARG_COUNT,
                       .bulk = store->supports_bulk};
    int rc;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        jobq__mysql_job_args(store, &items[i], args + i * MYSQL_JOB_ARG_COUNT);
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run_call(store, &call);
    store->in_doubt = false;
    if (args != single_row)
        jobq__free(args);
    if (rc < 0)
        return jobq__mysql_handle_insert_error(store, rc);
    if (validate)
        store->capacity_cache.validated_us = now_us;
    for (size_t i = 0; i < count; i++)
        items[i].result = JOBQ_PUSH_STORED;
    return report_blocked_jobs(store, items, count);
}
