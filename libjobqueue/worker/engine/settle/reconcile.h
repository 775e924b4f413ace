/* SPDX-License-Identifier: MIT
 *
 * Brings a worker's table of reserved jobs back in line with the store. If a connection breaks
 * before the reply arrives, the worker cannot tell whether the store has executed the call. For
 * example, a fetch may have reserved ten jobs that the worker never received and would never run.
 *
 * The code that made the call sets `needed`. The worker's loop then calls jobq__reconcile_run.
 */
#ifndef JOBQ_WORKER_ENGINE_SETTLE_RECONCILE_H
#define JOBQ_WORKER_ENGINE_SETTLE_RECONCILE_H

#include "worker/engine/state.h"

typedef struct jobq__reconcile {
    bool needed;           /* reconcile as soon as possible */
    bool needed_when_idle; /* reconcile once more when the worker has no jobs */
    int count_mismatches;  /* consecutive lease renewals with an unexpected number of jobs */
} jobq__reconcile;

/* Lists the jobs that the store has reserved for this worker, and resolves each difference:
 *
 * - A job that only the store has is requeued.
 * - An unfinished job that only the worker has is treated as having lost its lease.
 * - A finished job that only the worker has, and whose acknowledgement got no reply, is reported
 *   with an unknown status.
 *
 * `needed` stays set if a store call fails, or if more jobs may remain to be requeued. */
void jobq__reconcile_run(jobq__engine *engine);

/* Call after each lease renewal, which reports how many jobs the store has `reserved` for this
 * worker. Sets `needed` if the worker's own count differs twice in a row. */
void jobq__reconcile_compare_counts(jobq__engine *engine, int64_t reserved);

/* Call after each fetch. Turns `needed_when_idle` into `needed` if the worker has no jobs. This
 * second reconciliation exists because a slow store may execute a timed-out fetch only after the
 * first one. */
void jobq__reconcile_request_if_idle(jobq__engine *engine);

#endif
