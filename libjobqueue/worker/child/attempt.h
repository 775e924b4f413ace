/* SPDX-License-Identifier: MIT
 *
 * Finds a running job's attempt and run entry.
 */
#ifndef JOBQ_WORKER_CHILD_ATTEMPT_H
#define JOBQ_WORKER_CHILD_ATTEMPT_H

#include "util/error.h"
#include "worker/child/child.h"

extern const jobq__job_ops jobq__child_job_ops;

int jobq__child_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

static inline int check_not_forked(const jobq_job *job)
{
    if (jobq__worker_is_forked(job->owner))
        return jobq__error_set(JOBQ_EFORKED,
                               "job %s cannot be used in a process forked by its handler", job->id);
    return 0;
}

static inline bool is_failure_hook(const jobq_job *job)
{
    return jobq__queue_is_internal(job->queue);
}

static inline struct jobq__child *child_of(const jobq_job *job)
{
    return ((const jobq_worker *)job->owner)->child;
}

static inline jobq__child_attempt *attempt_of(const jobq_job *job)
{
    return &child_of(job)->attempts[job->concurrency_slot];
}

/* Returns 0 once the job has ended. */
static inline uint64_t delivery_of(const jobq_job *job)
{
    return attempt_of(job)->delivery_number;
}

static inline jobq__run *run_of(const jobq_job *job)
{
    return jobq__slot_run(child_of(job)->slot, job->concurrency_slot);
}

static inline jobq__log_ring *log_of(const jobq_job *job)
{
    return jobq__slot_log(child_of(job)->slot, job->concurrency_slot);
}

#endif
