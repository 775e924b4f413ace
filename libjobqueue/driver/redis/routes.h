/* SPDX-License-Identifier: MIT
 *
 * Finds the queue of a job id. Jobs are stored per queue, so an operation that has only a job's id
 * must first find its queue. A generated id contains a short hash of the queue's name. For any
 * other id, Redis has a "route", an entry that names the queue.
 */
#ifndef JOBQ_DRIVER_REDIS_ROUTES_H
#define JOBQ_DRIVER_REDIS_ROUTES_H

#include "driver/redis/client/call.h"

typedef struct {
    rds_names queues;
    size_t *id_index; /* queues.names[i] may hold the job ids[id_index[i]] */
} rds_routes;
/* Finds the queues that may hold each id, normally one. The result is in the store's arena.
 * Commands that are already pipelined are sent in the same round trip. */
int jobq__redis_find_queues(rds_store *store, const jobq_slice *ids, size_t n, rds_routes *out);

/* A script that takes jobs of one queue, and returns a result for each. */
typedef struct {
    /* Adds the script for the jobs at these positions of the list of ids. */
    void (*add_script)(rds_store *store, const void *context, jobq_slice queue,
                       const size_t *positions, size_t count);
    const void *context;
    rds_idempotency idempotency;
    int *results; /* output for each of the `count` ids; JOBQ_ENOTFOUND if no queue has the job */
    size_t count;
} rds_routed_call;
/* Runs the script once for each queue of `routes`. The call consumes `routes`. */
int jobq__redis_call_routes(rds_store *store, rds_routes *routes, const rds_routed_call *call);

/* Pipelines a script that adds queues to the store's list of queues, and stores routes. The caller
 * then calls jobq__redis_add_registration `count` times. Without an id, no route is stored. */
void jobq__redis_begin_register(rds_store *store, size_t count);
void jobq__redis_add_registration(rds_store *store, jobq_slice queue, jobq_slice id);
/* Calls the two functions above for a single queue and id. */
void jobq__redis_register(rds_store *store, jobq_slice queue, jobq_slice id);
/* Pipelines a command that makes a queue due for maintenance. */
void jobq__redis_schedule_maintenance(rds_store *store, jobq_slice queue);

#endif
