/* SPDX-License-Identifier: MIT
 *
 * Lists the jobs that Redis considers reserved by a worker, so that the worker can compare them
 * with those that it holds. list_reserved.lua runs once for each of the worker's queues.
 */
#include "driver/redis/lease.h"
#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_slice worker;
    jobq_batch *out;
} reserved_query;

/* Also rebuilds the token that the worker got when it reserved the job. */
static int read_reserved_job(rds_iter *iter, jobq_slice queue, jobq_batch *out)
{
    jobq_record *record = jobq_batch_add(out);
    rds_token token = {.queue_hash = jobq__redis_queue_hash(queue)};
    jobq_slice entry, id;

    token.stream = (uint8_t)jobq__redis_next_int(iter);
    entry = jobq__redis_next_string(iter);
    token.deliveries = (uint32_t)jobq__redis_next_int(iter);
    id = jobq__redis_next_string(iter);
    token.flags = (uint8_t)(jobq__redis_next_int(iter) & RDS_JOB_FLAGS);
    token.flags |= jobq__redis_next_int(iter) ? RDS_HAS_METADATA : 0;
    token.flags |= jobq__redis_next_int(iter) ? RDS_RESCUED : 0;
    if (!record)
        return jobq__error_nomem();

    record->fence = jobq__redis_next_int(iter);
    record->cancel = (uint8_t)jobq__redis_next_int(iter);
    jobq__redis_parse_entry_id(entry, &token.entry);
    record->token = jobq__redis_token(&token);
    record->id = jobq_batch_copy(out, id.p, id.n);
    record->queue = jobq_batch_copy(out, queue.p, queue.n);
    record->priority = token.stream % RDS_PRIORITIES;
    record->state = JOBQ_RESERVED;
    return record->id.p && record->queue.p ? 0 : jobq__error_nomem();
}

static void add_list_reserved_script(const rds_visit *visit)
{
    const reserved_query *query = visit->context;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_LIST_RESERVED, /* argc */ 1);
    jobq__redis_add_slice(&visit->store->conn, query->worker);
}

static int read_reserved_jobs(const rds_visit *visit, const rds_reply *reply)
{
    const reserved_query *query = visit->context;
    rds_iter iter = {reply, 0};
    int rc = 0;

    while (jobq__redis_has_next(&iter) && rc == 0)
        rc = read_reserved_job(&iter, visit->queues[0], query->out);
    return rc;
}

int jobq__redis_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    static const rds_visitor visitor = {.add_script = add_list_reserved_script,
                                        .read = read_reserved_jobs,
                                        .idempotency = RDS_IDEMPOTENT};
    rds_store *store = handle;
    reserved_query query = {.worker = worker, .out = out};
    const rds_names *queues = &store->local.queues;
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_load_worker_queues(store, worker);
    return rc ? rc : jobq__redis_visit_queues(store, &visitor, queues, &query);
}
