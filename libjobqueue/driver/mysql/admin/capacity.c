/* SPDX-License-Identifier: MIT
 *
 * Enforces queue capacities without locks between pushes, and without counting the queue for every
 * push:
 *
 * - jobqueue_capacity.remaining is the free capacity at the time of the last stored count.
 * - Each push since then has added a size delta: a row in jobqueue_size_delta with the number of
 *   jobs that it added.
 * - `remaining` minus the sum of the deltas is a lower bound on the free capacity, because it
 *   ignores jobs that have left the queue. A push counts the queue only if its jobs do not fit
 *   within that bound.
 * - Compaction counts the queue, stores a new `remaining` and deletes the deltas.
 *
 * Each connection caches which queues have a capacity. The INSERT in push.c validates that cache
 * against a version number.
 */
#include "driver/mysql/admin/capacity.h"

#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/capacity.sql.inc"
#include "util/alloc.h"

/* A push that had to count the queue requests a compaction, so that the next pushes need not count.
 * That is only worthwhile if at least this many jobs still fit. */
enum { MIN_COMPACTION_GAIN = 16 };

/* ---- the cache of limited queues ------------------------------------------------------------- */

static int compare_with_cached(const void *name, const void *cached)
{
    const mysql_queue *queue = cached;

    return jobq__slice_compare(*(const jobq_slice *)name, jobq__slice(queue->name, queue->length));
}

bool jobq__mysql_has_capacity_limit(const mysql_store *store, jobq_slice queue)
{
    const jobq__buf *cached = &store->capacity_cache.queues;

    return cached->n > 0 && !jobq__queue_is_internal(queue) &&
           bsearch(&queue, cached->p, cached->n / sizeof(mysql_queue), sizeof(mysql_queue),
                   compare_with_cached);
}

int jobq__mysql_load_capacities(mysql_store *store)
{
    enum { QUEUE, CAPACITY };
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(store, SQL_CAPACITIES_LIST, NULL, &rows);

    jobq__mysql_clear_capacities(store);
    while (rc == 0 && rows->next(rows)) {
        mysql_queue queue = {0};

        queue.length = jobq__mysql_read_string(rows, QUEUE, queue.name, sizeof(queue.name));
        /* The row with the empty name holds the version in its capacity column. */
        if (queue.length == 0)
            store->capacity_cache.version = rows->integer(rows, CAPACITY);
        else
            jobq__buf_add(&store->capacity_cache.queues, &queue, sizeof(queue));
    }
    return store->capacity_cache.queues.failed ? jobq__error_nomem() : rc;
}

/* ---- reading and setting a capacity ---------------------------------------------------------- */

static int read_capacity(mysql_store *store, void *context)
{
    jobq_capacity_params *params = context;

    params->capacity = 0;
    return jobq__mysql_select_ints(store, SQL_CAPACITY_GET, ARGS(bytes_arg(params->queue)),
                                   &params->capacity, 1);
}

/* Incrementing the version first locks its row, which serializes concurrent changes. */
static int write_capacity(mysql_store *store, void *context)
{
    jobq_capacity_params *params = context;
    int rc = jobq__mysql_run(store, SQL_CAPACITY_VERSION_INCREMENT, NULL);

    if (rc < 0)
        return rc;
    params->capacity = params->value;
    store->capacity_cache.validated_us = 0; /* makes the next push validate the cache */
    return jobq__mysql_run(store, SQL_CAPACITY_SET,
                           ARGS(bytes_arg(params->queue), int_arg(params->value)));
}

int jobq__mysql_capacity(void *handle, jobq_capacity_params *params)
{
    if (params->read)
        return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, read_capacity, params);
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN,
                                     write_capacity, params);
}

/* ---- remaining capacity ---------------------------------------------------------------------- */

/* Sets quota->remaining to the number of jobs that still fit, or to INT64_MAX if there is no limit.
 * It uses the lower bound if that is at least `needed`, and otherwise counts the queue. */
static int read_quota(mysql_store *store, int64_t needed, mysql_quota *quota)
{
    enum { CAPACITY, LOWER_BOUND, DELTA_COUNT };
    const mysql_arg *queue = ARGS(bytes_arg(quota->queue));
    jobq__sql_rows *row;
    int64_t capacity, size = 0;
    int rc = jobq__mysql_select_row(store, SQL_REMAINING_ESTIMATE, queue, &row);

    quota->remaining = INT64_MAX; /* in case the capacity has just been removed */
    if (rc <= 0)
        return rc;
    capacity = row->integer(row, CAPACITY);
    quota->needs_compaction = row->integer(row, DELTA_COUNT) > SQL_MAX_SIZE_DELTAS;
    if (capacity > 0)
        quota->remaining = row->integer(row, LOWER_BOUND);
    if (quota->remaining >= needed)
        return 0;

    /* The jobs may fit nevertheless, if others have left the queue since the last count. */
    rc = jobq__mysql_select_ints(store, SQL_QUEUE_SIZE, queue, &size, 1);
    quota->remaining = capacity - size;
    quota->needs_compaction |= quota->remaining >= MIN_COMPACTION_GAIN;
    return rc < 0 ? rc : 0;
}

int jobq__mysql_add_size_delta(mysql_store *store, const mysql_quota *quota)
{
    if (quota->added == 0)
        return 0;
    return jobq__mysql_run(store, SQL_SIZE_DELTA_ADD,
                           ARGS(bytes_arg(quota->queue), int_arg(quota->added)));
}

/* Does nothing if the capacity's row is locked, which means that another process is compacting or
 * changing it. */
static int compact_deltas(mysql_store *store, void *queue_name)
{
    enum { DELTA_ID, QUEUE_SIZE };
    const mysql_arg queue = bytes_arg(*(const jobq_slice *)queue_name);
    int64_t capacity = 0, size = 0, ids[MYSQL_MAX_BATCH];
    size_t count = 0;
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select_ints(store, SQL_CAPACITY_LOCK, ARGS(queue), &capacity, 1);

    if (rc <= 0)
        return rc;
    /* One query reads the queue's size and the deltas, so both come from the same snapshot. A push
     * that has not committed yet is missing from the size, but its delta is not deleted either, so
     * its jobs still count afterwards. */
    rc = jobq__mysql_select(store, SQL_SIZE_DELTAS_AND_QUEUE_SIZE, ARGS(queue), &rows);
    while (rc == 0 && count < MYSQL_MAX_BATCH && rows->next(rows)) {
        size = rows->integer(rows, QUEUE_SIZE);
        if (!jobq__mysql_is_null(rows, DELTA_ID))
            ids[count++] = rows->integer(rows, DELTA_ID);
    }
    rc = rc ? rc : jobq__mysql_run(store, SQL_REMAINING_SET, ARGS(queue, int_arg(capacity - size)));
    if (rc == 0 && count)
        rc = jobq__mysql_run(store, SQL_SIZE_DELTAS_DELETE, ARGS(int_list_arg(ids, count)));
    return rc;
}

/* Runs as an operation of its own. Compaction is an optimization, so errors are ignored. */
static void run_compaction(mysql_store *store, jobq_slice queue)
{
    jobq__mysql_run_operation(store, MYSQL_TRANSACTION, compact_deltas, &queue);
    jobq__error_clear();
}

void jobq__mysql_compact_all_deltas(mysql_store *store)
{
    jobq_batch queues = {0};

    if (jobq__mysql_run_query_operation(store, SQL_QUEUES_TO_COMPACT, NULL,
                                        jobq__sql_read_queue_names, &queues) == 0)
        for (const jobq_record *record = queues.first; record; record = record->next)
            run_compaction(store, record->queue);
    jobq__error_clear();
    jobq__batch_free(&queues);
}

/* ---- the quotas of a push -------------------------------------------------------------------- */

static mysql_quota *find_quota(const mysql_quotas *quotas, jobq_slice queue)
{
    for (size_t i = 0; i < quotas->count; i++)
        if (jobq__slice_equal(quotas->list[i].queue, queue))
            return &quotas->list[i];
    return NULL;
}

int jobq__mysql_quotas_read(mysql_store *store, mysql_quotas *quotas, jobq_slice queue,
                            size_t job_count)
{
    if (find_quota(quotas, queue))
        return 0;
    if (!quotas->list)
        quotas->list = jobq__alloc(job_count * sizeof(*quotas->list));
    if (!quotas->list)
        return jobq__error_nomem();
    quotas->list[quotas->count] = (mysql_quota){.queue = queue};
    return read_quota(store, (int64_t)job_count, &quotas->list[quotas->count++]);
}

bool jobq__mysql_quotas_allow(const mysql_quotas *quotas, jobq_slice queue, size_t job_count)
{
    const mysql_quota *quota = find_quota(quotas, queue);

    return !quota || quota->remaining >= (int64_t)job_count;
}

/* A replacing push adds a job only if it becomes a successor. key_owner is then its own id. */
static bool has_added_job(const jobq_push *item)
{
    if (item->result == JOBQ_PUSH_REPLACED)
        return jobq__slice_equal(item->id, jobq__slice_text(item->key_owner));
    return item->result == JOBQ_PUSH_STORED;
}

void jobq__mysql_quotas_charge(mysql_quotas *quotas, const jobq_push *item)
{
    mysql_quota *quota = find_quota(quotas, item->queue);

    if (quota && has_added_job(item)) {
        if (quota->remaining < INT64_MAX) /* INT64_MAX means unlimited */
            quota->remaining--;
        quota->added++;
    }
}

int jobq__mysql_quotas_save(mysql_store *store, const mysql_quotas *quotas)
{
    int rc = 0;

    for (size_t i = 0; i < quotas->count && rc >= 0; i++)
        rc = jobq__mysql_add_size_delta(store, &quotas->list[i]);
    return rc < 0 ? rc : 0;
}

void jobq__mysql_quotas_finish(mysql_store *store, mysql_quotas *quotas, bool push_succeeded)
{
    for (size_t i = 0; i < quotas->count && push_succeeded; i++)
        if (quotas->list[i].needs_compaction)
            run_compaction(store, quotas->list[i].queue);
    jobq__free(quotas->list);
}
