/* SPDX-License-Identifier: MIT
 *
 * Runs operations that know only the ids of their jobs, although Redis stores jobs per queue.
 *
 * Tags can collide and routes can be stale, so a lookup gives only candidates. For example, to
 * cancel the jobs with ids = {A, B, C}:
 *
 * 1. jobq__redis_find_queues lists the candidates, here two for C:
 *
 *        queues.names   mail    video   mail    video
 *        id_index       0 (A)   1 (B)   2 (C)   2 (C)
 *
 * 2. jobq__redis_call_routes runs a Lua script on "mail" for the positions {0, 2} of `ids`, and on
 *    "video" for {1, 2}. results[2] comes from the queue that really has C.
 */
#ifndef JOBQ_DRIVER_REDIS_ROUTES_H
#define JOBQ_DRIVER_REDIS_ROUTES_H

#include "driver/redis/client/call.h"

/* The candidates of step 1. */
typedef struct {
    rds_names queues;
    size_t *id_index; /* for each name, a position in the caller's `ids` */
} rds_routes;

/* Finds the queues that may hold each id, normally one. The result is in the store's arena.
 * Commands that are already pipelined are sent in the same round trip. */
int jobq__redis_find_queues(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out);

/* A script that takes jobs of one queue, and returns a result for each. */
typedef struct {
    /* Pipelines the script for these positions of `ids`, which it must get from `context`. */
    void (*add_script)(rds_store *store, const void *context, jobq_slice queue,
                       const size_t *positions, size_t count);
    const void *context;
    rds_idempotency idempotency;
    int *results; /* output for each of the `count` ids; JOBQ_ENOTFOUND if no queue has the job */
    size_t count;
} rds_routed_call;

/* Runs the script once for each queue of `routes`, and overwrites the names in `routes`. */
int jobq__redis_call_routes(rds_store *store, rds_routes *routes, const rds_routed_call *call);

/* Pipelines a script that registers queues and ids. The caller then calls
 * jobq__redis_add_registration `count` times. Without an id, no route is stored. */
void jobq__redis_begin_register(rds_store *store, size_t count);
void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id);
/* Calls the two functions above for a single queue and id. */
void jobq__redis_register(rds_store *store, jobq_slice queue, jobq_slice id);
void jobq__redis_schedule_maintenance(rds_store *store, jobq_slice queue);
/* Calls that for each queue, and sends the pipeline. On a Cluster, a script that delays a job
 * cannot schedule the maintenance that promotes it. */
int jobq__redis_schedule_maintenance_of(rds_store *store, const rds_names *queues);

#endif
