/* SPDX-License-Identifier: MIT
 *
 * Reads queue names, and runs a script on many queues in one round trip. On a Cluster each queue
 * needs its own script call.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

enum { QUEUES_PER_SCRIPT = 200 };

int jobq__redis_copy_names(rds_store *store, const rds_value *list, rds_names *out)
{
    out->names = jobq__arena_alloc(&store->arena, (list->count + 1) * sizeof(jobq_slice));
    if (!out->names)
        return jobq__error_nomem();
    for (size_t i = 0; i < list->count; i++) {
        const rds_value *name = list->item[i];

        out->names[i] = jobq__slice(jobq__arena_copy(&store->arena, name->p, name->n), name->n);
        if (!out->names[i].p)
            return jobq__error_nomem();
    }
    out->count = list->count;
    return 0;
}

int jobq__redis_read_queue_set(rds_store *store, const char *key, rds_names *out)
{
    rds_value *value;
    int rc;

    jobq__redis_begin_command(&store->link, 4);
    jobq__redis_add_string(&store->link, "ZRANGE");
    jobq__redis_add_prefix_key(store, key);
    jobq__redis_add_string(&store->link, "0");
    jobq__redis_add_string(&store->link, "-1");
    rc = jobq__redis_call(store, &value, RDS_READS);
    return rc ? rc : jobq__redis_copy_names(store, value, out);
}

static int read_before(rds_store *store, const rds_visitor *visit, rds_value **values,
                       void *context)
{
    for (size_t i = 0; i < visit->before; i++)
        if (values[i]->type == RDS_ERROR)
            return jobq__redis_reply_error(store, values[i]);
    return visit->before ? visit->read_before(store, values, context) : 0;
}

int jobq__redis_ignore_reply(rds_store *store, const jobq_slice *queues, size_t n,
                             const rds_value *reply, void *context)
{
    (void)store;
    (void)queues;
    (void)n;
    (void)reply;
    (void)context;
    return 0;
}

int jobq__redis_visit_queues(rds_store *store, const rds_visitor *visit, const rds_names *queues,
                             void *context)
{
    const size_t step = visit->multi_queue && !store->cluster ? QUEUES_PER_SCRIPT : 1;
    size_t commands = visit->before + (queues->count + step - 1) / step;
    rds_value **values = jobq__arena_alloc(&store->arena, (commands + 1) * sizeof(rds_value *));
    int rc;

    if (!values)
        return jobq__error_nomem();
    if (commands == 0)
        return 0;
    for (size_t i = 0; i < queues->count; i += step)
        visit->add_script(store, queues->names + i,
                          queues->count - i < step ? queues->count - i : step, context);
    rc = jobq__redis_round_trip(store, values, commands, visit->kind);
    rc = rc ? rc : read_before(store, visit, values, context);
    values += visit->before;
    for (size_t i = 0; i < queues->count && rc == 0; i += step, values++)
        rc = (*values)->type == RDS_ERROR
                 ? jobq__redis_reply_error(store, *values)
                 : visit->read(store, queues->names + i,
                               queues->count - i < step ? queues->count - i : step, *values,
                               context);
    return rc;
}
