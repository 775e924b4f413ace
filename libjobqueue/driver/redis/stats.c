/* SPDX-License-Identifier: MIT
 *
 * Queue counts and names, retrying and deleting dead jobs, and the server's clock.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_counts(void *handle, jobq_slice queue, jobq_counts *counts_out)
{
    rds_store *store = handle;
    rds_value *value;
    rds_walk walk;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_script(store, RDS_SCRIPT_COUNTS, &queue, 1, 0);
    rc = jobq__redis_call(store, &value, RDS_READS);
    if (rc < 0)
        return rc;
    walk = (rds_walk){value, 0};
    counts_out->now_ms = jobq__redis_next_int(&walk);
    counts_out->ready = jobq__redis_next_int(&walk);
    counts_out->delayed = jobq__redis_next_int(&walk);
    counts_out->reserved = jobq__redis_next_int(&walk);
    counts_out->dead = jobq__redis_next_int(&walk);
    counts_out->oldest_ready_at_ms = jobq__redis_next_int(&walk);
    counts_out->capacity = jobq__redis_next_int(&walk);
    return 0;
}

static int compare_names(const void *a, const void *b)
{
    const jobq_slice *first = a, *second = b;
    int order = memcmp(first->p, second->p, first->n < second->n ? first->n : second->n);

    return order ? order : first->n < second->n ? -1 : first->n > second->n;
}

int jobq__redis_queues(void *handle, jobq_batch *out)
{
    rds_store *store = handle;
    rds_names queues = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_read_queue_set(store, ":queues", &queues);
    if (rc != 0 || queues.count == 0)
        return rc;
    qsort(queues.names, queues.count, sizeof(jobq_slice), compare_names);
    for (size_t i = 0; i < queues.count; i++) {
        jobq_record *r = jobq_batch_add(out);

        if (r)
            r->queue = jobq_batch_copy(out, queues.names[i].p, queues.names[i].n);
        if (!r || !r->queue.p)
            return jobq__error_nomem();
    }
    return 0;
}

/* Pipelines one script per queue. `order` receives the positions of the ids as they are sent. */
static void add_retry_scripts(rds_store *store, const jobq_update_dead_params *m,
                              rds_routes *routes, size_t *order)
{
    jobq_slice *queues = routes->queues.names;

    for (size_t i = 0; i < routes->queues.count; i++) {
        const jobq_slice queue = queues[i];
        size_t count = 0;

        if (!queue.p)
            continue; /* already sent */
        for (size_t k = i; k < routes->queues.count; k++)
            if (queues[k].p && jobq__slice_equal(queues[k], queue)) {
                order[count++] = routes->id_index[k];
                queues[k].p = NULL;
            }
        jobq__redis_begin_script(store, RDS_SCRIPT_UPDATE_DEAD, &queue, 1, 2 + count);
        jobq__redis_add_int(&store->link, m->action == JOBQ_UPDATE_DEAD_DELETE);
        jobq__redis_add_int(&store->link, m->dry_run);
        for (; count > 0; count--, order++)
            jobq__redis_add_arg(&store->link, m->ids[*order].p, m->ids[*order].n);
    }
}

int jobq__redis_update_dead(void *handle, jobq_update_dead_params *m)
{
    static const int results[] = {0, JOBQ_ENOTFOUND, JOBQ_EEXISTS, JOBQ_ELIMIT};
    rds_store *store = handle;
    rds_routes routes = {0};
    rds_value **replies;
    size_t *order, scripts, seen = 0;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < m->count; i++)
        m->results[i] = JOBQ_ENOTFOUND;
    rc = rc ? rc : jobq__redis_route(store, m->ids, m->count, &routes);
    if (rc < 0)
        return rc;
    order = jobq__arena_alloc(&store->arena, (routes.queues.count + 1) * sizeof(*order));
    if (!order)
        return jobq__error_nomem();
    add_retry_scripts(store, m, &routes, order);
    scripts = store->link.commands;
    rc = jobq__redis_flush(store, &replies, m->dry_run ? RDS_READS : RDS_WRITES);
    for (size_t i = 0; i < scripts && rc == 0; i++)
        for (size_t k = 0; k < replies[i]->count && seen < routes.queues.count; k++, seen++) {
            const int result = results[replies[i]->item[k]->integer & 3];

            if (result != JOBQ_ENOTFOUND)
                m->results[order[seen]] = result;
        }
    return rc;
}

int jobq__redis_read_clock(rds_store *store, int64_t *now_ms_out)
{
    rds_value *value;
    rds_walk walk;
    int rc;

    jobq__redis_begin_command(&store->link, 1);
    jobq__redis_add_string(&store->link, "TIME");
    rc = jobq__redis_call(store, &value, RDS_READS);
    if (rc < 0)
        return rc;
    walk = (rds_walk){value, 0};
    *now_ms_out = jobq__redis_next_time(&walk);
    return 0;
}

int jobq__redis_now(void *handle, int64_t *now_ms_out)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    return rc ? rc : jobq__redis_read_clock(store, now_ms_out);
}
