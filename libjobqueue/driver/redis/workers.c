/* SPDX-License-Identifier: MIT
 *
 * Lists the workers that are alive or still have reserved jobs. Redis has one description of each
 * worker (list_workers.lua), and a separate lease in each queue that it uses (list_leases.lua).
 * This file merges them into one row per worker.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_batch *out;
    jobq_worker_record *rows; /* linked list in the store's arena */
} worker_list;

/* An empty string becomes an absent value. */
static jobq_slice copy_optional(jobq_batch *out, jobq_slice string)
{
    return string.n ? jobq_batch_copy(out, string.p, string.n) : jobq__slice(NULL, 0);
}

static jobq_worker_record *find_or_add_row(rds_store *store, worker_list *list, jobq_slice id)
{
    jobq_worker_record **row = &list->rows;

    for (; *row; row = &(*row)->next)
        if (jobq__slice_equal((*row)->id, id))
            return *row;
    *row = RDS_NEW_ARRAY(store, jobq_worker_record, 1);
    if (*row)
        (*row)->id = copy_optional(list->out, id);
    return *row && (*row)->id.p ? *row : NULL;
}

/* Merges a description or a lease into the worker's row. Both start with the same five values. */
static int merge_worker(rds_store *store, worker_list *list, const rds_reply *reply)
{
    rds_iter iter = {reply, 0};
    const jobq_slice id = jobq__redis_next_string(&iter);
    const int64_t expires_at_ms = jobq__redis_next_bounded(&iter);
    const int64_t reserved = jobq__redis_next_bounded(&iter);
    const int64_t started_ms = jobq__redis_next_bounded(&iter);
    const int64_t lease_ms = jobq__redis_next_bounded(&iter);
    jobq_worker_record *row = find_or_add_row(store, list, id);

    if (!row)
        return jobq__error_nomem();

    row->lease_expires_at_ms = jobq__max(row->lease_expires_at_ms, expires_at_ms);
    row->reserved += reserved;
    if (row->started_at_ms == 0 || (started_ms > 0 && started_ms < row->started_at_ms))
        row->started_at_ms = started_ms;
    if (row->lease_ms == 0)
        row->lease_ms = lease_ms;
    if (!jobq__redis_has_next(&iter)) /* only list_workers.lua returns a description */
        return 0;

    row->running = jobq__redis_next_bounded(&iter);
    row->host = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->queues = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->handlers = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->label = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->status = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->schedules = copy_optional(list->out, jobq__redis_next_string(&iter));
    row->pid = jobq__redis_next_int(&iter);
    row->processes = jobq__redis_next_int(&iter);
    return 0;
}

static void add_list_leases_script(const rds_visit *visit)
{
    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST_LEASES, /* argc */ 0);
}

static int merge_workers(rds_store *store, worker_list *list, const rds_reply *reply)
{
    int rc = 0;

    for (size_t i = 0; i < reply->count && rc == 0; i++)
        rc = merge_worker(store, list, reply->item[i]);
    return rc;
}

static int read_leases(const rds_visit *visit, const rds_reply *reply)
{
    return merge_workers(visit->store, visit->context, reply);
}

/* Moves the rows to the batch in order of their start time. */
static int output_workers(worker_list *list)
{
    while (list->rows) {
        jobq_worker_record **oldest = &list->rows, *record = jobq_batch_add_worker(list->out);

        if (!record)
            return jobq__error_nomem();
        for (jobq_worker_record **row = oldest; *row; row = &(*row)->next)
            if ((*row)->started_at_ms < (*oldest)->started_at_ms)
                oldest = row;
        *record = **oldest;
        *oldest = record->next;
        record->next = NULL;
    }
    return 0;
}

/* Merges the leases of all queues that have workers. A worker needs this list before it can recover
 * the jobs of expired leases, so one unreachable Cluster node must not make the call fail. If a
 * node is down, only the queues that this handle reserves from are read. */
static int merge_queue_leases(rds_store *store, worker_list *list)
{
    static const rds_visitor visitor = {
        .add_script = add_list_leases_script, .read = read_leases, .idempotency = RDS_IDEMPOTENT};
    rds_names queues = {0};
    int rc = jobq__redis_read_queue_set(store, ":active_queues", &queues);

    if (rc < 0)
        return rc;
    rc = jobq__redis_visit_queues(store, &visitor, &queues, list);
    if (rc == 0 || !store->cluster || !jobq_error_is_retryable(jobq_error_last()))
        return rc;
    jobq__error_clear();
    /* Discard the partial counts of the failed attempt. */
    for (jobq_worker_record *row = list->rows; row; row = row->next)
        row->reserved = 0;
    return jobq__redis_visit_queues(store, &visitor, &store->local.queues, list);
}

int jobq__redis_workers(void *store, jobq_batch *out)
{
    worker_list list = {.out = out};
    rds_reply *reply;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_LIST_WORKERS, NULL, 0, /* argc */ 0);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    rc = rc ? rc : merge_workers(store, &list, reply);
    rc = rc ? rc : merge_queue_leases(store, &list);
    return rc ? rc : output_workers(&list);
}
