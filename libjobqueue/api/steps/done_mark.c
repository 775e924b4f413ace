/* SPDX-License-Identifier: MIT
 *
 * The mark of a job that has declared itself done while its handler still runs (rule D12). It is an
 * attachment, like a step, so it is written under the job's lease and deleted with the job.
 */
#include <jobqueue/sys/attempt.h>

#include "api/steps/undo.h"
#include "orchestration/steps/run.h"
#include "util/error.h"

int jobq_attempt_store_done_mark(jobq_job *job)
{
    unsigned char fence[sizeof(int64_t)];
    const jobq_kv mark = {jobq__slice_text(JOBQ__DONE_MARK_KEY), jobq__slice(fence, sizeof(fence))};
    int rc;

    jobq__error_clear();
    rc = jobq__job_check_reserved(job);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < sizeof(fence); i++) /* big-endian */
        fence[i] = (unsigned char)((uint64_t)job->fence >> (56 - 8 * i));
    return jobq__steps_write_uncached(job, &mark, 1);
}

/* A fetch may overlook the attachments of a run whose worker has died. */
static bool may_have_mark(const jobq_job *job)
{
    return job->policy.has_attachments || job->counters.crashes > 0 || job->counters.stalls > 0;
}

int jobq_attempt_has_done_mark(jobq_job *job)
{
    jobq_slice mark;
    jobq__decoder in;
    int rc;

    jobq__error_clear();
    rc = jobq__job_check_reserved(job);
    if (rc < 0 || !may_have_mark(job))
        return rc;
    rc = jobq__undo_load(job);
    if (rc < 0)
        return rc;
    mark = jobq__steps_get(job, jobq__slice_text(JOBQ__DONE_MARK_KEY));
    in = jobq__decoder_of(mark);
    return mark.p && jobq__decode_int_in(&in, 0, job->fence) > jobq__job_retry_fence(job);
}
