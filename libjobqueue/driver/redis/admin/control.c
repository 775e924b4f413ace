/* SPDX-License-Identifier: MIT
 *
 * Reads and changes pauses, restart requests and the control version.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* An empty queue name stands for all queues. Returns NULL if out of memory. */
static jobq_pause *read_pause(rds_iter *iter, jobq_batch *out)
{
    jobq_pause *pause = jobq_batch_alloc(out, sizeof(*pause));
    jobq_slice queue = jobq__redis_next_string(iter);

    if (!pause || (queue.n > 0 && !jobq__batch_copy_slice(out, &pause->queue, queue)))
        return NULL;
    pause->until_ms = jobq__redis_next_int(iter);
    if (!jobq__batch_copy_slice(out, &pause->attribution, jobq__redis_next_string(iter)))
        return NULL;
    return pause;
}

/* An extra action of control.lua, besides JOBQ_CONTROL_*. */
enum { INCREMENT_VERSION = 4 };

static void add_control_script(rds_store *store, const jobq_control *control)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_CONTROL, NULL, 0, /* argc */ 4);
    jobq__redis_add_int(&store->conn, control->action);
    jobq__redis_add_slice(&store->conn, control->queue);
    jobq__redis_add_int(&store->conn, control->ttl_ms);
    jobq__redis_add_slice(&store->conn, control->attribution);
}

int jobq__redis_control(void *handle, jobq_control *params)
{
    rds_store *store = handle;
    jobq_pause **tail = &params->pauses;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    add_control_script(store, params);
    rc = jobq__redis_call_array(
        store, &iter, params->action == JOBQ_CONTROL_READ ? RDS_IDEMPOTENT : RDS_NOT_IDEMPOTENT);
    if (rc < 0)
        return rc;

    params->now_ms = jobq__redis_next_int(&iter);
    params->control_version = store->control_version = jobq__redis_next_int(&iter);
    params->generation = jobq__redis_next_int(&iter);
    params->pauses = NULL;
    while (jobq__redis_has_next(&iter)) {
        *tail = read_pause(&iter, params->out);
        if (!*tail)
            return jobq__error_nomem();
        tail = &(*tail)->next;
    }
    return 0;
}

int jobq__redis_notify_workers(rds_store *store)
{
    add_control_script(store, &(jobq_control){.action = INCREMENT_VERSION});
    return jobq__redis_flush(store, NULL, RDS_NOT_IDEMPOTENT);
}
