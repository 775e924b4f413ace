/* SPDX-License-Identifier: MIT
 *
 * Settles a manual reservation. Its stages are also used separately, for a job that is fetched but
 * never reaches the application, such as an expired one. Their parameter `worker` is the id under
 * which the store has reserved the job.
 */
#ifndef JOBQ_API_CLIENT_SETTLE_H
#define JOBQ_API_CLIENT_SETTLE_H

#include "api/client/reservation.h"
#include "core/job/settlement.h"

int jobq__reservation_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

/* Applies the retry policy. `delay_ms` is the delay that the caller requested, or -1. */
void jobq__reservation_decide(jobq__reservation *reservation, jobq_outcome outcome,
                              int64_t delay_ms, jobq__disposition *out);
/* If the job would end with pending undos, this may change the outcome and disposition, for example
 * to a retry that runs them. Returns 0 or a store error. */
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
