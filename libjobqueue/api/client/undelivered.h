/* SPDX-License-Identifier: MIT
 *
 * The store writes for a job that jobq_queue_reserve has fetched, but has not handed to the
 * application. An ordinary job needs none. Others go back to their queue, wait for a limit, are
 * rejected, or need a write before they start.
 *
 * A "disposition" is the decision about a job, such as to mark it dead, and a "settlement" is the
 * store request for that.
 */
#ifndef JOBQ_API_CLIENT_UNDELIVERED_H
#define JOBQ_API_CLIENT_UNDELIVERED_H

#include "api/client/settle.h"

/* These four give the job up. They return 0, even if its lease was lost, or an error code. */

/* Stores a disposition that the caller has chosen. */
int jobq__undelivered_settle(jobq__reservation *res, const jobq__disposition *decided,
                             jobq_outcome outcome);
int jobq__undelivered_requeue(jobq__reservation *res);
/* For a job that has failed jobq__start_check, for example because it has expired. */
int jobq__undelivered_reject(jobq__reservation *res, jobq__start_rejection *rejection);
/* Makes the job wait until its concurrency or rate limits admit it. */
int jobq__undelivered_block(jobq__reservation *res, const jobq__disposition *disposition);

/* Makes a write that must precede the job's start. JOBQ_OP_FREE_KEY releases its unique key, and
 * JOBQ_OP_STARTED reports the start to its rate limit. The job stays reserved. Returns 1 if it may
 * proceed, 0 if its lease was lost, or an error code. */
int jobq__undelivered_prepare_start(jobq__reservation *res, uint8_t op);

#endif
