/* SPDX-License-Identifier: MIT
 *
 * Holds a fetched job back until the store has recorded that it starts. Most jobs need none of
 * these writes (JOBQ__WRITE_AHEAD_* in ipc/delivery.h):
 *
 * - START adds the job to the worker's "running list" in the store.
 * - KEY releases the unique key of a job that is unique only until it starts.
 * - RATE reports the start to the job's rate limit.
 *
 * If the whole worker dies, the jobs in its running list count as crashed, and its other jobs are
 * requeued without using a try. A job with tries=1 must therefore be listed before it starts, or it
 * could run twice. But if it were listed while it still waited behind other jobs, a crash would
 * fail it although it never ran. So the writes are requested only once a child process has room for
 * the job. They are sent with the next exchange.
 */
#ifndef JOBQ_WORKER_ENGINE_JOBS_WRITE_AHEAD_H
#define JOBQ_WORKER_ENGINE_JOBS_WRITE_AHEAD_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

typedef struct jobq__write_ahead {
    size_t waiting_jobs; /* how many jobs have requested writes from the next exchange */
    jobq_lease_token *running_tokens; /* the running list, as sent to the store */
} jobq__write_ahead;

/* ---- which writes a job needs ---------------------------------------------------------------- */

/* Returns the JOBQ__WRITE_AHEAD_* flags for a job that has just been fetched. `is_counted` is the
 * result of jobq__start_is_counted. */
uint8_t jobq__write_ahead_flags(const jobq__delivery *delivery, bool rescued, bool is_counted);
/* Whether the job needs START, and a store call has failed since its fetch. During the outage, the
 * store may have given the job to another worker, so starting it here could run it twice. */
bool jobq__write_ahead_must_refetch(const jobq__engine *engine, const jobq__inflight *inflight);
/* Returns those of the job's KEY and RATE flags whose writes the store has not confirmed yet. */
uint8_t jobq__write_ahead_missing_key_or_rate(const jobq__inflight *inflight);

/* ---- making the writes, in the order of the calls -------------------------------------------- */

/* Forgets earlier requests. Call this before deciding again which jobs go to which children. */
void jobq__write_ahead_clear_requests(jobq__engine *engine);
/* Requests the missing writes of a job for which a child has room. Returns true if there are any,
 * so that the job must wait for the next exchange. */
bool jobq__write_ahead_request(jobq__engine *engine, jobq__inflight *inflight);

/* Before the exchange, for START: adds the new running list. It omits the jobs that have ended, so
 * the same exchange must store their outcomes. */
void jobq__write_ahead_attach(jobq__engine *engine, jobq_exchange *exchange);
/* Before the exchange, for KEY and RATE: appends them to its writes (engine->settlements), of
 * which there are n so far. Returns the new number. */
size_t jobq__write_ahead_add_writes(jobq__engine *engine, size_t n);

/* After the exchange, for each KEY or RATE: if it was rejected, the job does not start. */
void jobq__write_ahead_handle_reply(jobq__engine *engine, jobq__inflight *inflight,
                                    const jobq_settlement *write);
/* After the exchange, even a failed one, for START: lets the newly listed jobs start or, if the
 * list was not stored, requeues all prefetched jobs. */
void jobq__write_ahead_complete(jobq__engine *engine, const jobq_exchange *exchange);

/* ---- for the heartbeat, which also stores the running list ----------------------------------- */

/* Fills running_tokens, and returns the number of entries. */
size_t jobq__write_ahead_list_running(jobq__engine *engine);

#endif
