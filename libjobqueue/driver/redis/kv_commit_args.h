/* SPDX-License-Identifier: MIT
 *
 * Builds the script call that kv_commit.c sends.
 */
#ifndef JOBQ_DRIVER_REDIS_KV_COMMIT_ARGS_H
#define JOBQ_DRIVER_REDIS_KV_COMMIT_ARGS_H

#include "driver/redis/store.h"

/* `registered` says that the caller has just registered the queue. */
void jobq__redis_add_commit_script(rds_store *store, const jobq_kv_commit *commit, bool registered);

#endif
