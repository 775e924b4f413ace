/* SPDX-License-Identifier: MIT
 *
 * Sends the store's pipeline in one round trip, and converts failures to library errors.
 */
#ifndef JOBQ_DRIVER_REDIS_CLIENT_CALL_H
#define JOBQ_DRIVER_REDIS_CLIENT_CALL_H

#include "driver/redis/store.h"

/* Whether a pipeline can safely be repeated. If not, a lost reply is reported as JOBQ_EUNKNOWN. */
typedef enum { RDS_IDEMPOTENT, RDS_NOT_IDEMPOTENT } rds_idempotency;

/* Sends the pipeline and reads `n` replies, which may be error replies. Scripts that the server has
 * not cached are loaded and retried. The replies are valid until the next round trip. */
int jobq__redis_round_trip(rds_store *store, rds_reply **replies, size_t n,
                           rds_idempotency idempotency);
/* Sends all pipelined commands. Any error reply is an error. replies_out may be NULL. */
int jobq__redis_flush(rds_store *store, rds_reply ***replies_out, rds_idempotency idempotency);
/* Sends a single command. An error reply is returned as an error. */
int jobq__redis_call(rds_store *store, rds_reply **reply_out, rds_idempotency idempotency);
/* Does the same, and returns an iterator over the reply's elements. */
int jobq__redis_call_array(rds_store *store, rds_iter *iter_out, rds_idempotency idempotency);
/* Starts an EVALSHA with the key "{prefix:queue}" for each of the `n` queues (at most one on a
 * Cluster), or with "{prefix}" if n is 0. The caller then adds `argc` arguments. */
void jobq__redis_begin_script(rds_store *store, rds_script_id id, const jobq_slice *queues,
                              size_t n, size_t argc);
/* Pipelines GET {prefix}<suffix>. */
void jobq__redis_add_get(rds_store *store, const char *suffix);

void jobq__redis_disconnect(rds_store *store); /* closes the command connections */
/* Converts an error reply to a library error, and disconnects if reconnecting could help. */
int jobq__redis_reply_error(rds_store *store, const rds_reply *reply);
/* The same for the reply to a command that is not idempotent. Returns JOBQ_EUNKNOWN unless the
 * error proves that the command was not executed. */
int jobq__redis_write_error(rds_store *store, const rds_reply *reply);
/* Whether an error reply was raised while a script ran. */
bool jobq__redis_is_script_failure(const rds_reply *reply);
int jobq__redis_protocol_error(rds_store *store); /* disconnects and returns JOBQ_EPROTO */
/* Sets the error message, and returns JOBQ_ECONF. */
int jobq__redis_config_error(const char *fmt, ...) JOBQ_PRINTF(1, 2);
/* Turns the current error into JOBQ_EUNKNOWN and appends the explanation. */
int jobq__redis_unknown_outcome(const char *explanation);
#define RDS_MAYBE_EXECUTED "the command may or may not have been executed"

/* Waits until wait_replicas is satisfied for the queue's server, or returns JOBQ_EUNKNOWN. */
int jobq__redis_wait_for_replicas(rds_store *store, jobq_slice queue, int64_t timeout_ms);

/* How long a write waits for replicas. WAIT must reply well before the read timeout. */
static inline int64_t jobq__redis_replica_timeout_ms(const rds_store *self)
{
    return self->config->read_timeout_ms / 2;
}

#endif
