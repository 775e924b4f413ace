/* SPDX-License-Identifier: MIT
 *
 * What job.c and job_ops.c share about the running job of an inline worker, which runs handlers in
 * the calling process.
 */
#ifndef JOBQ_WORKER_INLINE_JOB_H
#define JOBQ_WORKER_INLINE_JOB_H

#include "util/error.h"
#include "worker/inline/inline.h"

/* Implements the handler's calls on its job. */
extern const jobq__job_ops jobq__inline_job_ops;

/* Reports how the handler has ended. Returns 0 or an error code. */
int jobq__inline_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms);

/* Starts a thread that renews the job's lease (its reservation), unless one is running. A job with
 * a timeout gets no thread, because its lease already lasts beyond that timeout. */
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
