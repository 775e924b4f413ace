/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the Redis driver. Unless noted, an int result is 0 or an error code.
 *
 * A typical operation calls:
 *
 *     jobq__redis_begin_operation   to connect if necessary
 *     jobq__redis_begin_script      to start a command in the pipeline, a local buffer
 *     jobq__redis_add_*             for each argument
 *     jobq__redis_call              to send the pipeline and read the reply
 */
#ifndef JOBQ_DRIVER_REDIS_REDIS_H
#define JOBQ_DRIVER_REDIS_REDIS_H

#include "driver/common/queue_tag.h"
#include "driver/redis/client/call.h"
#include "driver/redis/client/cluster.h"
#include "driver/redis/client/connect.h"
#include "driver/redis/client/keys.h"
#include "driver/redis/client/queues.h"
#include "driver/redis/client/sentinel.h"
#include "driver/redis/coordinator/journal.h"
#include "driver/redis/jobs/details.h"
#include "driver/redis/jobs/job.h"
#include "driver/redis/jobs/local_workers.h"
#include "driver/redis/jobs/push.h"
#include "driver/redis/jobs/routes.h"
#include "driver/redis/jobs/token.h"
#include "driver/redis/store.h"

/* ---- driver operations ----------------------------------------------------------------------- */

int jobq__redis_diagnose(void *handle, jobq_diagnose_params *params);
int jobq__redis_memory_limit(void *handle, int64_t *bytes_out);
int jobq__redis_release_holds(void *handle, jobq_slice queue, const jobq_hold *holds, size_t n);
int jobq__redis_execute_fenced(void *handle, jobq_fenced_params *params);

/* Declares jobq__redis_push and the other operations that every driver has. */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, redis)

/* Increments the control version so that the workers notice the cancel requests. */
int jobq__redis_notify_workers(rds_store *store);

/* ---- the version of the data's format -------------------------------------------------------- */

/* Parses the schema marker. The version is 0 if it is missing, and -1 if it is invalid. */
jobq__schema jobq__redis_parse_schema(const rds_reply *reply);
/* Reads the marker. With `migrate`, first writes it if it is missing or older. */
int jobq__redis_query_schema(rds_store *store, bool migrate, jobq__schema *schema_out);
/* Fails if the server would reject a push. Stores nothing. */
int jobq__redis_check_push(rds_store *store);

/* ---- waiting --------------------------------------------------------------------------------- */

/* Pipelines the scripts that leave the queues' idle lists, and returns their number. */
size_t jobq__redis_end_idle(rds_store *store);
void jobq__redis_waiter_free(rds_waiter *waiter);

/* Blocks a client that waits for one job's result. Returns JOBQ_WAIT_JOBS if the job may have
 * finished, another JOBQ_WAIT_* reason, or an error. */
int jobq__redis_wait_for_job(rds_store *store, const jobq_wait *params);

/* Waits until a watched queue has work. */
int jobq__redis_wait_for_watch(rds_store *store, const jobq_wait *params, int64_t end_ms);
void jobq__redis_watcher_free(rds_watcher *watcher);

#endif
