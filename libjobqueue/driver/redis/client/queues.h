/* SPDX-License-Identifier: MIT
 *
 * Reads lists of queue names, and runs a Lua script on many queues in one round trip.
 */
#ifndef JOBQ_DRIVER_REDIS_QUEUES_H
#define JOBQ_DRIVER_REDIS_QUEUES_H

#include "driver/redis/client/call.h"

int jobq__redis_copy_slice(jobq__arena *arena, jobq_slice from, jobq_slice *to);
/* Copies an array reply into the store's arena, where it outlives the next round trip. */
int jobq__redis_copy_names(rds_store *store, const rds_reply *list, rds_names *out);
/* Reads the queue names in a store-wide sorted set, such as ":queues". */
int jobq__redis_read_queue_set(rds_store *store, const char *suffix, rds_names *out);

/* jobq__redis_visit_queues divides the queues into "visits", each of which is one script call, and
 * sends all calls in one round trip. */
typedef struct {
    rds_store *store;
    const jobq_slice *queues;
    size_t count;
    void *context;
} rds_visit;

static inline void jobq__redis_begin_visit_script(const rds_visit *visit, rds_script_id id,
                                                  size_t argc)
{
    jobq__redis_begin_script(visit->store, id, visit->queues, visit->count, argc);
}

/* What to do for each visit: `add_script` pipelines the call, and `read` receives its reply. */
typedef struct {
    void (*add_script)(const rds_visit *visit);
    int (*read)(const rds_visit *visit, const rds_reply *reply);
    /* Optional. Receives the replies to commands that were already in the pipeline. */
    void (*read_earlier)(rds_store *store, rds_reply **replies, void *context);
    bool multi_queue; /* one call may cover several queues, except on a Cluster */
    rds_idempotency idempotency;
} rds_visitor;
int jobq__redis_visit_queues(rds_store *store, const rds_visitor *visitor, const rds_names *queues,
                             void *context);

#endif
