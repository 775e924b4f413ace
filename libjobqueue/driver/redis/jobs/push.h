/* SPDX-License-Identifier: MIT
 *
 * What the operations that store new jobs share.
 */
#ifndef JOBQ_DRIVER_REDIS_PUSH_H
#define JOBQ_DRIVER_REDIS_PUSH_H

#include "driver/redis/store.h"

/* A result besides 0 and the errors: the script has stored nothing, for example because the queue
 * must be created first. The caller then takes a more general path. */
enum { RDS_NOT_STORED = 1 };

static inline bool jobq__redis_is_delayed(const jobq_push *item)
{
    return item->at_ms > 0 || item->delay_ms > 0;
}

/* Adds the script arguments for one job to push (scripts/includes/push_item.lua).
 * `may_replace` lets it replace the job that has the same unique key, if the push asks for that. */
void jobq__redis_add_item(rds_store *store, const jobq_push *item, bool may_replace);
/* Sets the results of the items from a script's reply. Returns 0, an error, or RDS_NOT_STORED. */
int jobq__redis_read_push_results(rds_store *store, const rds_reply *reply, jobq_push *const *items,
                                  size_t n);

/* Adds the parameters of a guard or fenced statement to the current command. */
void jobq__redis_add_params(rds_store *store, const jobq_statement *statement);

#endif
