/* SPDX-License-Identifier: MIT
 *
 * Reads queue names, and runs a script on many queues in one round trip. On a Cluster each queue
 * needs its own script call.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

enum { QUEUES_PER_SCRIPT = 200 };

int jobq__redis_copy_slice(jobq__arena *arena, jobq_slice from, jobq_slice *to)
{
    *to = jobq__slice(jobq__arena_copy(arena, from.p, from.n), from.n);
    return to->p ? 0 : jobq__error_nomem();
}

int jobq__redis_copy_names(rds_store *store, const rds_reply *list, rds_names *out)
{
    rds_iter iter = {list, 0};
    int rc;

    out->count = list->count;
    out->names = RDS_NEW_ARRAY(store, jobq_slice, out->count);
    rc = out->names ? 0 : jobq__error_nomem();
    for (size_t i = 0; i < out->count && rc == 0; i++)
        rc = jobq__redis_copy_slice(&store->arena, jobq__redis_next_string(&iter), &out->names[i]);
    return rc;
}

int jobq__redis_read_queue_set(rds_store *store, const char *suffix, rds_names *out)
{
    rds_reply *reply;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_LIST_QUEUES, NULL, 0, /* argc */ 1);
    jobq__redis_add_string(&store->conn, suffix);
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    return rc ? rc : jobq__redis_copy_names(store, reply, out);
}

int jobq__redis_visit_queues(rds_store *store, const rds_visitor *visitor, const rds_names *queues,
                             void *context)
{
    const size_t queues_per_call = visitor->multi_queue && !store->cluster ? QUEUES_PER_SCRIPT : 1;
    const size_t earlier_commands = store->conn.commands;
    const size_t scripts = (queues->count + queues_per_call - 1) / queues_per_call;
    rds_visit *visits = RDS_NEW_ARRAY(store, rds_visit, scripts);
    rds_reply **replies;
    int rc;

    if (!visits)
        return jobq__error_nomem();

    for (size_t i = 0; i < scripts; i++) {
        const size_t remaining = queues->count - i * queues_per_call;

        visits[i] = (rds_visit){store, queues->names + i * queues_per_call,
                                remaining < queues_per_call ? remaining : queues_per_call, context};
        visitor->add_script(&visits[i]);
    }
    rc = jobq__redis_flush(store, &replies, visitor->idempotency);
    if (rc == 0 && visitor->read_earlier)
        visitor->read_earlier(store, replies, context);
    for (size_t i = 0; i < scripts && rc == 0; i++)
        rc = visitor->read(&visits[i], replies[earlier_commands + i]);
    return rc;
}
