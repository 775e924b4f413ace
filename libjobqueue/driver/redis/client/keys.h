/* SPDX-License-Identifier: MIT
 *
 * Builds the names of Redis keys.
 */
#ifndef JOBQ_DRIVER_REDIS_KEYS_H
#define JOBQ_DRIVER_REDIS_KEYS_H

#include "driver/redis/store.h"

/* Initializes store->base. */
void jobq__redis_set_prefix(rds_store *store, const char *prefix);
/* These overwrite and return store->scratch. It then holds "", "{prefix}<suffix>" and
 * "{prefix:queue}<suffix>", respectively. */
jobq__buf *jobq__redis_scratch(rds_store *store);
jobq__buf *jobq__redis_prefix_key(rds_store *store, const char *suffix);
jobq__buf *jobq__redis_queue_key(rds_store *store, jobq_slice queue, const char *suffix);
/* These add an argument to the current command: a stream's key, or a worker's name in the stream's
 * consumer group. */
void jobq__redis_add_stream_key(rds_store *store, jobq_slice queue, uint8_t stream);
void jobq__redis_add_consumer(rds_store *store, jobq_slice worker);

/* Pipelines a command on one of the worker's keys, such as `DEL {prefix}:worker:ID` for the suffix
 * ":worker:". The key is the first of `argc` arguments, and the caller adds the others. */
void jobq__redis_add_worker_command(rds_store *store, const char *command, const char *suffix,
                                    jobq_slice worker, size_t argc);

/* The hash of a queue's name, for the fields named `queue_hash`. */
uint32_t jobq__redis_queue_hash(jobq_slice queue);

#endif
