/* SPDX-License-Identifier: MIT
 *
 * A manual reservation: a job obtained from jobq_queue_reserve by a caller that runs its own loop.
 * reserve.c creates it, and reservation.c implements the operations on it.
 *
 * In the store, a lease belongs to a worker, so each reservation registers a worker record of its
 * own. The `worker` parameters are the id of that record.
 *
 * An attempt ends in three stages. The caller reports an "outcome", such as failed. The retry
 * policy turns it into a "disposition", such as a retry in 10 s. A "settlement" writes that to the
 * store.
 */
#ifndef JOBQ_API_CLIENT_RESERVATION_H
#define JOBQ_API_CLIENT_RESERVATION_H

#include "core/job/job.h"
#include "core/job/settlement.h"
#include "core/queue.h"

/* `job` must be the first member, because a jobq_job pointer is cast to this type. */
typedef struct {
    jobq_job job;
    jobq_queue *queue;
    char worker_id[JOBQ__WORKER_ID_SIZE]; /* empty until the job is delivered to the caller */
    int64_t lease_ms, until_mono_ms;      /* the lease's length, and its end (monotonic clock) */
    jobq__heartbeat *heartbeat;           /* after jobq_job_keep_alive, otherwise NULL */
    jobq_slice group;                     /* the job's `group` option, or a NULL slice */
    int64_t waited_ms;      /* how long the job had been ready when it was delivered */
    bool lost;              /* the lease was lost */
    uint8_t cancel;         /* pending cancel request (JOBQ_CANCEL_*) */
    uint8_t admission;      /* JOBQ_ADMISSION_*; 0 unless it has passed the queue's limits */
    bool is_coordinated;    /* its end may free a limit, or advance a chain or batch */
    int64_t polled_mono_ms; /* last check for a cancel request */
    bool reply_lost;        /* a settlement was sent, but its reply was lost */
    bool done_elsewhere;    /* the caller may have completed the job in its own transaction */
    jobq__buf error, result, scratch; /* for building settlements */
    int64_t fork_generation;          /* of the process that reserved the job */
} jobq__reservation;

/* Returns NULL if out of memory. Free the reservation by passing its job to jobq_job_free. */
jobq__reservation *jobq__reservation_new(jobq_queue *queue, int64_t lease_ms);
/* Creates or renews a worker record. `running_job` (may be NULL) is marked as running. */
int jobq__reservation_renew(jobq_queue *queue, const char *worker, int64_t lease_ms,
                            const jobq_lease_token *running_job);
/* Applies the retry policy. `delay_ms` is the delay that the caller requested, or -1. */
void jobq__reservation_decide(jobq__reservation *reservation, jobq_outcome outcome,
                              int64_t delay_ms, jobq__disposition *out);
/* Changes the outcome and disposition if the job would end with undos (functions that compensate
 * its completed work, as in a saga) that have not run. It may then be retried in order to run them;
 * see jobq__undos_review. Returns 0 or a store error. */
int jobq__reservation_review_undos(jobq__reservation *reservation, const char *worker,
                                   jobq_outcome *outcome, jobq__disposition *disposition);
/* Builds the job's settlement. The reservation owns the memory that it points to. */
void jobq__reservation_settlement(jobq__reservation *reservation, const char *worker,
                                  jobq_outcome outcome, const jobq__disposition *disposition,
                                  jobq_settlement *out);
/* Sends one settlement on behalf of `worker`. Returns the result of the store call. */
int jobq__reservation_send(jobq__reservation *reservation, const char *worker,
                           jobq_settlement *settlement);
/* Sets the error message for a settlement's result code. Returns 0 or the negative code. */
int jobq__reservation_error(const jobq_job *job, int result);

#endif
