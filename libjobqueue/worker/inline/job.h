/* SPDX-License-Identifier: MIT
 *
 * What job.c and job_ops.c share.
 */
#ifndef JOBQ_WORKER_INLINE_JOB_H
#define JOBQ_WORKER_INLINE_JOB_H

#include "util/error.h"
#include "worker/inline/inline.h"

extern const jobq__job_ops jobq__inline_job_ops;

int jobq__inline_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

void jobq__inline_ensure_heartbeat(struct jobq__inline *state, const jobq__delivery *delivery);

/* Returns NULL once the worker has finished. */
static inline struct jobq__inline *state_of(const jobq_job *job)
{
    return ((const jobq_worker *)job->owner)->inline_state;
}

static inline int check_current(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state || !state->current)
        return jobq__error_invalid(job->id, "job %s is already settled", job->id);
    return 0;
}

#endif
