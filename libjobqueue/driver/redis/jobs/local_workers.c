/* SPDX-License-Identifier: MIT
 *
 * Remembers, in process memory, in which queues the workers of this store handle have leases.
 *
 * After worker W has reserved jobs from "mail" and "video", a renewal must visit both. Redis lists
 * them in the set :worker_queues:W. To save reading that set at every renewal and writing it at
 * every fetch, store->local has:
 *
 *     queues    mail, video              the "tracked" queues, one list for all workers
 *     workers   W: knows_all_queues      W's set has been read into that list
 *                  stored_queue_count 2  the list's length when it was last written to W's set
 *
 * If W now fetches from "sms", the list has 3 queues instead of 2, so it is written again. For a
 * worker that has been evicted from `workers`, the set is read and written again.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/alloc.h"
#include "util/error.h"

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

void jobq__redis_untrack_queue(rds_store *store, size_t index)
{
    rds_local_workers *local = &store->local;

    jobq__free((void *)local->queues.names[index].p);
    local->queues.names[index] = local->queues.names[--local->queues.count];

    /* A fetch skips tracking its queues if it reuses the previous fetch's choice of a stream to
     * read. Make it choose again. */
    store->direct.is_chosen = false;

    /* Another worker may still need this queue, and an equal length no longer proves that the list
     * is unchanged. */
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
