/* SPDX-License-Identifier: MIT
 *
 * Builds the settlements of ended jobs, using core/job/settlement.h, and handles the store's
 * replies.
 *
 * A settlement is the store write that makes a job done, dead or ready again. An exchange is
 * the store call that sends settlements and fetches new jobs.
 *
 * A settlement that meets another transaction's lock is postponed. The job stays reserved, and its
 * settlement is left out of the exchanges until input.deadlines.resend_at_ms.
 */
#ifndef JOBQ_WORKER_SCHEDULER_SETTLEMENT_H
#define JOBQ_WORKER_SCHEDULER_SETTLEMENT_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* The settlements of the current exchange. */
typedef struct jobq__settlements {
    jobq_settlement *items;
    jobq__inflight **jobs;   /* the job of each item */
    size_t max;              /* per exchange */
    int64_t resend_delay_ms; /* doubles while settlements remain postponed */
    bool abandoned;          /* the worker has given up on storing its outcomes */
} jobq__settlements;

int jobq__settlements_init(jobq__scheduler *scheduler, size_t capacity);
void jobq__settlements_free(jobq__scheduler *scheduler);
/* Whether the next exchange should include this ended job. */
bool jobq__settlement_is_due(const jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Call after an exchange. `resent`: the postponed settlements were due when it was prepared. */
void jobq__settlement_schedule_resend(jobq__scheduler *scheduler, bool resent);
/* The strings in `out` are valid until the exchange is complete. Returns false if it has to wait
 * for a later exchange. */
bool jobq__settlement_prepare(jobq__scheduler *scheduler, jobq__inflight *inflight,
                              jobq_settlement *out);
/* Handles the job's `status`. Frees the entry unless the settlement must be repeated. */
void jobq__settlement_complete(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Reports all unsettled results as lost and discards them. */
void jobq__settlement_abandon_all(jobq__scheduler *scheduler);

#endif
