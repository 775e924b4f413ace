/* SPDX-License-Identifier: MIT
 *
 * Ends the attempt of a job that the application has taken with jobq_queue_reserve, to run it
 * without jobqueue's worker. jobq__reservation_settle does so in three stages:
 *
 * 1. The application reports an "outcome", such as failed.
 * 2. The retry policy turns it into a "disposition", such as a retry in 10 s.
 * 3. A "settlement" writes the disposition to the store.
 *
 * The stages are also used separately, for a job that is fetched but never reaches the application,
 * such as an expired one. Their parameter `worker` is the worker id under which the store has
 * reserved the job.
 */
#ifndef JOBQ_API_CLIENT_SETTLE_H
#define JOBQ_API_CLIENT_SETTLE_H

#include "api/client/reservation.h"
#include "core/job/settlement.h"

/* Ends the attempt. `delay_ms` is the retry delay that the caller asks for, or -1. Returns 0 or an
 * error code. */
int jobq__reservation_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

/* Applies the retry policy. `delay_ms` is the delay that the caller requested, or -1. */
void jobq__reservation_decide(jobq__reservation *reservation, jobq_outcome outcome,
                              int64_t delay_ms, jobq__disposition *out);
/* A job can have "undos", functions that compensate its completed work as in a saga. If it would
 * end with undos that have not run, this may change the outcome and disposition, for example to a
 * retry that runs them. Returns 0 or a store error. */
int jobq__reservation_review_undos(jobq__reservation *reservation, const char *worker,
                                   jobq_outcome *outcome, jobq__disposition *disposition);
/* Builds the job's settlement. The reservation owns the memory that it points to. */
void jobq__reservation_settlement(jobq__reservation *reservation, const char *worker,
                                  jobq_outcome outcome, const jobq__disposition *disposition,
                                  jobq_settlement *out);
/* Sends the settlement. Returns 0 or a store error. Even after 0, settlement->result may say that
 * the store has refused it, for example with JOBQ_ELEASE. */
int jobq__reservation_send(jobq__reservation *reservation, const char *worker,
                           jobq_settlement *settlement);
/* If such a `result` is negative, sets an error message and returns it. Otherwise returns 0. */
int jobq__reservation_error(const jobq_job *job, int result);

#endif
