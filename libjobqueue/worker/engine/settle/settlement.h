/* SPDX-License-Identifier: MIT
 *
 * Builds the settlements of ended jobs for an exchange, and handles the store's replies.
 */
#ifndef JOBQ_WORKER_ENGINE_SETTLE_SETTLEMENT_H
#define JOBQ_WORKER_ENGINE_SETTLE_SETTLEMENT_H

#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* The settlements of the current exchange. */
typedef struct jobq__settlements {
    jobq_settlement *items;
    jobq__inflight **jobs; /* the job of each item */
    size_t max;            /* the most items that one exchange may send */
    bool abandoned;        /* the worker has given up on storing its outcomes */
} jobq__settlements;

/* ---- start and shutdown ---------------------------------------------------------------------- */

/* Returns 0 or JOBQ_ENOMEM. */
int jobq__settlements_init(jobq__engine *engine, size_t capacity);
/* For a stopping worker that gives up on the store: reports the ended jobs and frees them, without
 * storing their outcomes. */
void jobq__settlement_abandon_all(jobq__engine *engine);
void jobq__settlements_free(jobq__engine *engine);

/* ---- before an exchange, for each ended job -------------------------------------------------- */

/* Builds the job's settlement in `out`, whose strings are valid until the exchange is complete.
 *
 * For some jobs it must first ask the store whether they have pending undos. If that fails, it
 * postpones the settlement and returns false. */
bool jobq__settlement_prepare(jobq__engine *engine, jobq__inflight *inflight, jobq_settlement *out);

/* ---- after an exchange ----------------------------------------------------------------------- */

/* Handles the store's reply for one job, which the caller has put into inflight->status. Reports
 * the outcome and frees `inflight`, unless the settlement must be sent again. */
void jobq__settlement_complete(jobq__engine *engine, jobq__inflight *inflight);

/* ---- updates, after which the job is still reserved ------------------------------------------ */

/* Sets entry n of engine->settlements to an update of the job. `op` stores its progress, frees
 * its unique key, or reports its start to a rate limit (JOBQ_OP_PROGRESS, _FREE_KEY, _STARTED). */
void jobq__settlement_set_update(jobq__engine *engine, size_t n, jobq__inflight *inflight,
                                 uint8_t op);
/* Whether the entry is such an update, rather than a job's outcome. */
bool jobq__settlement_is_update(const jobq_settlement *settlement);

#endif
