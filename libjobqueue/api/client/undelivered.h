/* SPDX-License-Identifier: MIT
 *
 * Handles a job that jobq_queue_reserve has fetched, but cannot hand straight to the application.
 * For example, the job may have expired, or may have to wait for a concurrency limit. `res` holds
 * the fetched job.
 */
#ifndef JOBQ_API_CLIENT_UNDELIVERED_H
#define JOBQ_API_CLIENT_UNDELIVERED_H

#include "api/client/settle.h"

/* The next four functions end the reservation, and return 0 or an error code. It is no error if
 * the reservation has already expired (its "lease" was lost). */

/* `outcome` says what has happened, such as JOBQ_OUTCOME_UNSTARTED. `decided` says what the store
 * must now do with the job, such as to retry it in 10 s or mark it dead. */
int jobq__undelivered_settle(jobq__reservation *res, const jobq__disposition *decided,
                             jobq_outcome outcome);
/* Puts the job back into its queue. */
int jobq__undelivered_requeue(jobq__reservation *res);
/* For a job that has failed jobq__start_check, for example because it has expired. */
int jobq__undelivered_reject(jobq__reservation *res, jobq__start_rejection *rejection);
/* Makes the job wait until its concurrency or rate limits admit it. `disposition` is the
 * instruction for the store that blocks it. */
int jobq__undelivered_block(jobq__reservation *res, const jobq__disposition *disposition);

/* Makes a write that must precede the job's start. JOBQ_OP_FREE_KEY releases its unique key, and
 * JOBQ_OP_STARTED reports the start to its rate limit. The job stays reserved. Returns 1 if it may
 * proceed, 0 if its lease was lost, or an error code. */
int jobq__undelivered_prepare_start(jobq__reservation *res, uint8_t op);

#endif
