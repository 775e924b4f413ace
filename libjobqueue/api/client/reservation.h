/* SPDX-License-Identifier: MIT
 *
 * A manual reservation: a job from jobq_queue_reserve, with a worker record of its own for its
 * lease (spare_worker.h).
 */
#ifndef JOBQ_API_CLIENT_RESERVATION_H
#define JOBQ_API_CLIENT_RESERVATION_H

#include "core/job/job.h"
#include "core/queue.h"

/* `job` must be the first member, because a jobq_job pointer is cast to this type. */
typedef struct {
    jobq_job job;
    jobq_queue *queue;

    /* The lease: */
    char worker_id[JOBQ__WORKER_ID_SIZE]; /* empty until the job is delivered to the caller */
    int64_t lease_ms, until_mono_ms;      /* its length, and its end (monotonic clock) */
    jobq__heartbeat *heartbeat;           /* renews it after jobq_job_keep_alive, or NULL */

    /* For the metrics: */
    jobq_slice group;  /* the job's `group` option, or absent */
    int64_t waited_ms; /* how long the job had been ready when it was delivered */

    /* What the store has said about the job: */
    bool lease_lost;
    uint8_t cancel_request; /* JOBQ_CANCEL_* */
    uint8_t admission;      /* how it counts against limits (JOBQ_ADMISSION_*), or 0 */
    bool is_coordinated;    /* its end may free a limit, or advance a flow */
    int64_t polled_mono_ms; /* when the store was last asked for a cancel request */

    /* The store answers "lease lost" to an outcome for a job that has already ended. In these two
     * cases, the caller itself may have ended it: */
    bool reply_lost;  /* an outcome was sent before, but no reply arrived */
    bool may_be_done; /* the caller may have completed the job in its own transaction */

    jobq__buf error, result, scratch; /* for encoding what is stored with the outcome */
    int64_t fork_generation; /* tells the reserving process from its forks (util/os/fork.h) */
} jobq__reservation;

/* Returns NULL if out of memory. Free the reservation by passing its job to jobq_job_free. */
jobq__reservation *jobq__reservation_new(jobq_queue *queue, int64_t lease_ms);
/* Creates or renews the worker record with the id `worker`. `running_job` (may be NULL) is marked
 * as running, so that an expired lease counts as a crash of that job. */
int jobq__reservation_renew(jobq_queue *queue, const char *worker, int64_t lease_ms,
                            const jobq_lease_token *running_job);

#endif
