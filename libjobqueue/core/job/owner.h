/* SPDX-License-Identifier: MIT
 *
 * What a reserved job needs from its owner, the code that has reserved it: a worker, or
 * jobq_queue_reserve. The public jobq_job_* functions call these operations, so that a handler
 * works in the same way under either.
 */
#ifndef JOBQ_CORE_JOB_OWNER_H
#define JOBQ_CORE_JOB_OWNER_H

#include <jobqueue/job.h>

#include "core/job/log.h"
#include "driver/driver.h"

/* Store access that a job borrows from its owner for one operation. */
typedef struct {
    jobq__store *store;
    jobq_slice worker; /* id of the worker that reserved the job */
    int64_t lease_ms;
    int result; /* return code of the operation, set before the access is released */
} jobq__job_store_access;

/* The owner's callbacks. For example, jobq_job_extend(job) calls job->ops->extend(job). */
typedef struct {
    int (*settle)(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);
    /* Notes the outcome to use if this process dies before `settle`. May be NULL. */
    void (*record_outcome)(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

    int (*extend)(jobq_job *job);         /* renews the lease */
    int (*keep_alive)(jobq_job *job);     /* keeps renewing it; NULL if a worker does so anyway */
    void (*reset_timeout)(jobq_job *job); /* restarts the job's timeout; may be NULL */
    bool (*is_lost)(const jobq_job *job);
    bool (*is_cancelled)(const jobq_job *job);
    bool (*is_stopping)(const jobq_job *job);

    /* Returns JOBQ_INTERRUPT_* if the job has timed out or must stop. Each such interrupt is
     * returned only once, so that the handler gets one exception for it. */
    int (*interrupted)(jobq_job *job);
    /* Returns the interrupt without consuming it, even if `interrupted` has returned it. May be
     * NULL. */
    int (*peek_interrupt)(const jobq_job *job);

    /* Whether the options dont_retry and retry_on allow a retry. NULL if the owner has none. */
    bool (*may_retry)(const jobq_job *job, const jobq_exception *exception, bool ignore_retry_on);

    void (*free)(jobq_job *job);    /* NULL if the owner frees the job */
    int (*progress)(jobq_job *job); /* publishes the progress stored in the job */
    /* Returns the ring buffer for the job's log, or NULL. Without this, the job allocates one. */
    jobq__log_ring *(*open_log)(jobq_job *job);

    /* Lends the store to the job for one operation. Returns 0 or an error code. */
    int (*acquire_store)(jobq_job *job, jobq__job_store_access *access);
    /* Takes the store back. May be NULL. `for_done` is set if the handler has asked for SQL that
     * completes the job in the application's own transaction (jobq_job_done_statement). The owner
     * must then expect the job to disappear from the store. */
    void (*release_store)(jobq_job *job, jobq__job_store_access *access, bool for_done);
} jobq__job_ops;

#endif
