/* SPDX-License-Identifier: MIT
 *
 * Reads a job by its id, without reserving it. find.lua runs on each queue that may have the job,
 * and the first match is returned.
 */
#include "driver/redis/job_info.h"
#include "driver/redis/redis.h"
#include "util/error.h"

typedef struct {
    jobq_slice id;
    jobq_batch *out;
    bool omits_large, searches_all_queues, found;
} find_state;

static void add_find_script(const rds_visit *visit)
{
    const find_state *state = visit->context;

    jobq__redis_begin_visit_script(visit, RDS_SCRIPT_FIND, /* argc */ 4);
    jobq__redis_add_slice(&visit->store->conn, visit->queues[0]);
    jobq__redis_add_slice(&visit->store->conn, state->id);
    jobq__redis_add_int(&visit->store->conn,
                        state->omits_large ? RDS_FORM_WITHOUT_LARGE : RDS_FORM_WHOLE);
    /* This lets the script follow a job that has just been moved to another queue. */
    jobq__redis_add_int(&visit->store->conn, state->searches_all_queues);
}

static int read_find(const rds_visit *visit, const rds_reply *reply)
{
    find_state *state = visit->context;
    jobq_slice cursor;

    if (reply->count == 0 || state->found)
        return 0;
    state->found = true;
    return jobq__redis_read_job_info(reply->item[0], /* keys_only */ false, state->out, &cursor);
}

/* Reads one job. If no queue is given, the queues that may have the id are looked up first.
 * `omits_large` leaves out a large payload or result. */
int jobq__redis_find(void *store, jobq_slice queue, jobq_slice id, bool omits_large,
                     jobq_batch *out)
{
    static const rds_visitor visitor = {
        .add_script = add_find_script, .read = read_find, .idempotency = RDS_IDEMPOTENT};
    find_state state = {
        .id = id, .out = out, .omits_large = omits_large, .searches_all_queues = !queue.p};
    rds_routes candidates = {.queues = {&queue, 1}};
    int rc = jobq__redis_begin_operation(store);

    if (rc == 0 && !queue.p)
        rc = jobq__redis_find_queues(store, &id, 1, &candidates);
    rc = rc ? rc : jobq__redis_visit_queues(store, &visitor, &candidates.queues, &state);
    return rc || state.found ? rc : jobq__error_job_not_found(id);
}
