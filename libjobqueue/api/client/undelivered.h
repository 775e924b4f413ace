/* SPDX-License-Identifier: MIT
 *
 * Handles a job that jobq_queue_reserve has fetched, but cannot hand straight to the application.
 */
#ifndef JOBQ_API_CLIENT_UNDELIVERED_H
#define JOBQ_API_CLIENT_UNDELIVERED_H

#include "api/client/settle.h"

/* Ends the reservation. Returns 0, even if the lease was lost, or an error code. */
int jobq__undelivered_settle(jobq__reservation *res, const jobq__disposition *decided,
                             jobq_outcome outcome);
int jobq__undelivered_requeue(jobq__reservation *res);
/* For a job that has failed jobq__start_check, for example because it has expired. */
int jobq__undelivered_reject(jobq__reservation *res, jobq__start_rejection *rejection);
int jobq__undelivered_block(jobq__reservation *res, const jobq__disposition *disposition);

/* Makes a write that must precede the job's start. JOBQ_OP_FREE_KEY releases its unique key, and
 * JOBQ_OP_STARTED reports the start to its rate limit. The job stays reserved. Returns 1 if it may
 * proceed, 0 if its lease was lost, or an error code. */
int jobq__undelivered_prepare_start(jobq__reservation *res, uint8_t op);

#endif
