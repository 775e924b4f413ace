/* SPDX-License-Identifier: MIT
 *
 * If another transaction has locked a job, its settlement fails. The worker then postpones it: the
 * job stays reserved, and the settlement is sent again after a delay that all postponed jobs share.
 */
#ifndef JOBQ_WORKER_ENGINE_SETTLE_POSTPONED_H
#define JOBQ_WORKER_ENGINE_SETTLE_POSTPONED_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

typedef struct jobq__postponed {
    int64_t resend_delay_ms; /* doubles while settlements remain postponed */
} jobq__postponed;

/* Marks an ended job whose outcome cannot be stored yet, usually because of a database lock. Its
 * result is copied out of the child's shared memory, so that the lock does not hold up the
 * child. */
void jobq__postponed_add(jobq__engine *engine, jobq__inflight *inflight);
/* The same, but also logs a lock that has lasted for a second. */
void jobq__postponed_add_locked(jobq__engine *engine, jobq__inflight *inflight);

/* Whether to send the job's settlement now. That is false only during the delay of a postponed
 * one. */
bool jobq__settlement_is_due(const jobq__engine *engine, const jobq__inflight *inflight);
/* Doubles the delay and starts it again. */
void jobq__postponed_back_off(jobq__engine *engine);
/* Call after handling the store's replies. Resets the delay if no job is postponed any more.
 * Otherwise backs off if the postponed settlements were just tried (`resent`). */
void jobq__postponed_schedule_resend(jobq__engine *engine, bool resent);

/* Copies an unsettled job's result out of its child's slot, so that the child can reuse the memory.
 * If memory runs out, the result stays there. */
void jobq__postponed_move_result(jobq__engine *engine, jobq__inflight *inflight);

#endif
