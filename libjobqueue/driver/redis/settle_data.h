/* SPDX-License-Identifier: MIT
 *
 * Prepares the less common outcomes of jobs ("settlements"), such as failures, for settle.c.
 */
#ifndef JOBQ_DRIVER_REDIS_SETTLE_DATA_H
#define JOBQ_DRIVER_REDIS_SETTLE_DATA_H

#include "driver/redis/redis.h"

/* Appends the operation's data to `out`, and returns the RDS_OP_*. Not for a done job that is to be
 * deleted. */
int jobq__redis_write_settle_data(jobq__buf *out, const jobq_settlement *settlement,
                                  bool was_rescued);

/* Copies the exchange's settlements into the store's arena, and compresses each error together with
 * the job's earlier details. Reading those takes a round trip. That is no race: they can change
 * only if the worker loses the job, and then the settlement is rejected. */
int jobq__redis_compress_errors(rds_store *store, const jobq_exchange *exchange,
                                jobq_settlement **copies_out);

#endif
