/* SPDX-License-Identifier: MIT
 *
 * Lists live workers by merging their registrations with their per-queue lease records.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_batch *out;
    jobq_worker_record **rows; /* in the store's arena */
    size_t count, size;
} worker_list;

/* An empty string becomes an absent value. */
static jobq_slice copy_optional(jobq_batch *out, jobq_slice text)
{
    return text.n ? jobq_batch_copy(out, text.p, text.n) : jobq__slice(NULL, 0);
}

static bool grow_list(rds_store *store, worker_list *list)
{
    size_t size = list->size ? list->size * 2 : 32;
    jobq_worker_record **rows;

    if (list->count < list->size)
        return true;
    rows = jobq__arena_alloc(&store->arena, size * sizeof(jobq_worker_record *));
    if (!rows)
        return false;
    if (list->count)
        memcpy(rows, list->rows, list->count * sizeof(jobq_worker_record *));
    list->rows = rows;
    list->size = size;
    return true;
}

static jobq_worker_record *find_or_add_row(rds_store *store, worker_list *list, jobq_slice id)
{
    jobq_worker_record *row = jobq__arena_alloc(&store->arena, sizeof(*row));

    for (size_t i = 0; i < list->count; i++)
        if (jobq__slice_equal(list->rows[i]->id, id))
            return list->rows[i];
    if (!row || !grow_list(store, list))
        return NULL;
    row->id = copy_optional(list->out, id);
    if (!row->id.p)
        return NULL;
    list->rows[list->count++] = row;
    return row;
}

/* Merges a record into the worker's row, keeping the latest expiry and the earliest start. */
static int read_worker(rds_store *store, worker_list *list, const rds_value *value)
{
    rds_walk walk = {value, 0};
    jobq_worker_record *row = find_or_add_row(store, list, jobq__redis_next_string(&walk));
    int64_t until_ms = jobq__redis_next_int(&walk), started_ms;

    if (!row)
        return jobq__error_nomem();
    if (until_ms > row->lease_expires_at_ms)
        row->lease_expires_at_ms = until_ms;
    row->reserved += jobq__redis_next_int(&walk);
    started_ms = jobq__redis_next_int(&walk);
    if (row->started_at_ms == 0 || (started_ms > 0 && started_ms < row->started_at_ms))
        row->started_at_ms = started_ms;
    if (row->lease_ms == 0)
        row->lease_ms = jobq__redis_next_int(&walk);
    else
        jobq__redis_next_int(&walk);
    if (!jobq__redis_has_next(&walk))
        return 0;
    row->running = jobq__redis_next_int(&walk);
    row->host = copy_optional(list->out, jobq__redis_next_string(&walk));
    row->queues = copy_optional(list->out, jobq__redis_next_string(&walk));
    row->handlers = copy_optional(list->out, jobq__redis_next_string(&walk));
    row->pid = jobq__redis_next_int(&walk);
    row->processes = jobq__redis_next_int(&walk);
    return 0;
}

static void add_workers_script(rds_store *store, const jobq_slice *queues, size_t n, void *context)
{
    (void)context;
    jobq__redis_begin_script(store, n ? RDS_SCRIPT_LIST_LEASES : RDS_SCRIPT_LIST_WORKERS, queues, n,
                             0);
}

static int read_workers(rds_store *store, const jobq_slice *queues, size_t n,
                        const rds_value *reply, void *context)
{
    int rc = 0;

    (void)queues;
    (void)n;
    for (size_t i = 0; i < reply->count && rc == 0; i++)
        rc = read_worker(store, context, reply->item[i]);
    return rc;
}

static int compare_start(const void *a, const void *b)
{
    const jobq_worker_record *const *first = a, *const *second = b;

    return (*first)->started_at_ms < (*second)->started_at_ms
               ? -1
               : (*first)->started_at_ms > (*second)->started_at_ms;
}

static int output_workers(worker_list *list)
{
    if (list->count)
        qsort(list->rows, list->count, sizeof(jobq_worker_record *), compare_start);
    for (size_t i = 0; i < list->count; i++) {
        jobq_worker_record *r = jobq_batch_add_worker(list->out), *next;

        if (!r)
            return jobq__error_nomem();
        next = r->next;
        *r = *list->rows[i];
        r->next = next;
    }
    return 0;
}

/* Workers call this before they rescue jobs, so on a Cluster the unreachable master of another
 * queue must not make it fail. It then reads only the queues that this handle serves. */
static int read_queue_workers(rds_store *store, worker_list *list)
{
    static const rds_visitor visit = {
        .add_script = add_workers_script, .read = read_workers, .kind = RDS_READS};
    rds_names queues = {0};
    int rc = jobq__redis_read_queue_set(store, ":active_queues", &queues);

    if (rc < 0)
        return rc;
    rc = jobq__redis_visit_queues(store, &visit, &queues, list);
    if (rc == 0 || !store->cluster || !jobq_error_is_retryable(jobq_error_last()))
        return rc;
    jobq__error_clear();
    for (size_t i = 0; i < list->count; i++)
        list->rows[i]->reserved = 0;
    jobq__redis_known_queues(store, &queues);
    return jobq__redis_visit_queues(store, &visit, &queues, list);
}

int jobq__redis_workers(void *handle, jobq_batch *out)
{
    rds_store *store = handle;
    worker_list list = {.out = out};
    rds_value *value;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    add_workers_script(store, NULL, 0, NULL);
    rc = jobq__redis_call(store, &value, RDS_READS);
    rc = rc ? rc : read_workers(store, NULL, 0, value, &list);
    rc = rc ? rc : read_queue_workers(store, &list);
    return rc ? rc : output_workers(&list);
}
