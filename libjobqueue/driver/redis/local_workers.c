/* SPDX-License-Identifier: MIT
 *
 * Remembers, in process memory, the workers that use this store handle and the queues that they
 * have reserved jobs from.
 *
 * A worker keeps its jobs only while it renews its lease, and in Redis it has a separate lease in
 * each queue. Renewals and maintenance must therefore know which queues to visit. Redis has a list
 * of them for each worker. The "tracked" queues here are a copy, which saves reading that list
 * every time.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/error.h"

/* Finds a worker, or with `create` adds it, replacing the oldest one if the table is full. Returns
 * NULL if it is not found or memory runs out. */
rds_worker *jobq__redis_local_worker(rds_store *store, jobq_slice id, bool create)
{
    rds_local_workers *local = &store->local;
    rds_worker *worker;
    char *copy;

    for (worker = local->workers; worker < local->workers + RDS_LOCAL_WORKERS; worker++)
        if (worker->id && jobq__slice_equal(jobq__slice(worker->id, worker->id_length), id))
            return worker;
    copy = create ? jobq__alloc(id.n + 1) : NULL;
    if (!copy)
        return NULL;
    memcpy(copy, id.p, id.n);
    worker = &local->workers[local->added++ % RDS_LOCAL_WORKERS];
    jobq__free(worker->id);
    *worker = (rds_worker){.id = copy, .id_length = id.n};
    return worker;
}

/* Adds a copy of the name to the tracked queues, unless it is there already. */
static int track_queue(rds_local_workers *local, jobq_slice queue)
{
    rds_names *queues = &local->queues;
    jobq_slice *names;
    char *copy;

    for (size_t i = 0; i < queues->count; i++)
        if (jobq__slice_equal(queues->names[i], queue))
            return 0;
    names = jobq__realloc(queues->names, (queues->count + 1) * sizeof(*names));
    if (!names)
        return jobq__error_nomem();
    queues->names = names;
    copy = jobq__zalloc(queue.n + 1);
    if (!copy)
        return jobq__error_nomem();
    memcpy(copy, queue.p, queue.n);
    names[queues->count++] = jobq__slice(copy, queue.n);
    return 0;
}

int jobq__redis_track_queues(rds_store *store, const jobq_slice *queues, size_t n)
{
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = track_queue(&store->local, queues[i]);
    return rc;
}

/* Forgets the queue at `index`. The last queue takes its place. */
void jobq__redis_untrack_queue(rds_store *store, size_t index)
{
    rds_local_workers *local = &store->local;

    jobq__free((void *)local->queues.names[index].p);
    local->queues.names[index] = local->queues.names[--local->queues.count];

    /* While this flag is set, a fetch from the same queues as the last time assumes that they are
     * all tracked. The next fetch must track its queues again. */
    store->direct.is_chosen = false;

    /* The copy may now differ from a worker's list in Redis. Make each worker read that list again
     * (knows_all_queues) and write it again (stored_queue_count). */
    for (size_t i = 0; i < RDS_LOCAL_WORKERS; i++) {
        local->workers[i].knows_all_queues = false;
        local->workers[i].stored_queue_count = 0;
    }
}

void jobq__redis_free_local_workers(rds_local_workers *local)
{
    for (size_t i = 0; i < RDS_LOCAL_WORKERS; i++)
        jobq__free(local->workers[i].id);
    for (size_t i = 0; i < local->queues.count; i++)
        jobq__free((void *)local->queues.names[i].p);
    jobq__free(local->queues.names);
}
