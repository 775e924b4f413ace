/* SPDX-License-Identifier: MIT
 *
 * What the operations that store new jobs share.
 */
#ifndef JOBQ_DRIVER_REDIS_PUSH_H
#define JOBQ_DRIVER_REDIS_PUSH_H

#include "driver/common/queue_tag.h"
#include "driver/redis/job.h"
#include "driver/redis/keys.h"

/* A result besides 0 and the errors: the script has stored nothing, for example because the queue
 * must be created first. The caller then takes a more general path. */
enum { RDS_NOT_STORED = 1 };

/* Explains the error of a batch that has failed on only some nodes of a Cluster. */
#define RDS_PARTLY_STORED "other queues of the batch were stored"

/* Such a job needs no route. */
static inline bool jobq__redis_has_generated_tagged_id(const jobq_push *item)
{
    return item->fresh_id && jobq__id_has_queue_tag(item->id, item->queue);
}

static inline bool jobq__redis_is_delayed(const jobq_push *item)
{
    return item->at_ms > 0 || item->delay_ms > 0;
}

/* Whether one script call can store both items. On a Cluster, a call can reach only one queue. */
static inline bool jobq__redis_belong_in_same_call(const rds_store *self, const jobq_push *a,
                                                   const jobq_push *b)
{
    return !self->cluster || jobq__slice_equal(a->queue, b->queue);
}

static inline void jobq__redis_add_job(rds_store *self, const jobq_push *item)
{
    jobq__redis_write_job(jobq__redis_scratch(self), item);
    jobq__redis_add_buf(&self->conn, &self->scratch);
}

/* Adds the script arguments for one job to push (scripts/includes/push_item.lua).
 * `may_replace` lets it replace the job that has the same unique key, if the push asks for that. */
void jobq__redis_add_item(rds_store *store, const jobq_push *item, bool may_replace);
/* Sets the results of the items from a script's reply. Returns 0, an error, or RDS_NOT_STORED. */
int jobq__redis_read_push_results(rds_store *store, const rds_reply *reply, jobq_push *const *items,
                                  size_t n);

/* `registered` says that the caller has just registered the queue. */
void jobq__redis_add_checked_push(rds_store *store, jobq_push *const *items, size_t n,
                                  bool registered);

/* Stores the items with push_checked.lua. On a Cluster, returns RDS_NOT_STORED if the queue is new
 * and the caller has not `registered` it. A single server ignores `registered`. */
int jobq__redis_push_checked(rds_store *store, jobq_push *items, size_t n, bool registered);
int jobq__redis_push_on_cluster(rds_store *store, jobq_push *items, size_t n);

#endif
