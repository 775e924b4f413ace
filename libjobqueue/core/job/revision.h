/* SPDX-License-Identifier: MIT
 *
 * A revision is a new payload and new options that a framework gives to the retry of a job
 * (jobq_job_revise), as Celery's retry(args=...) does.
 *
 * It is encoded only to pass from the process that ran the handler to the process that writes the
 * outcome to the store. The encoding itself is never stored.
 */
#ifndef JOBQ_CORE_JOB_REVISION_H
#define JOBQ_CORE_JOB_REVISION_H

#include "core/job/retry.h"

/* Whether a revision takes effect if its attempt ends with this outcome. */
static inline bool jobq__outcome_takes_revision(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_CLEANUP_FAILED ||
           outcome == JOBQ_OUTCOME_TIMED_OUT || jobq__outcome_is_release(outcome);
}

/* Encodes the priority, group, header (options) and body (payload) of `item`, appending to
 * `out`. */
void jobq__revision_write(jobq__buf *out, const jobq_push *item);
/* Decodes a revision into `settlement`, the store write that schedules the retry. That then points
 * into `encoded`. */
void jobq__revision_apply(jobq_slice encoded, jobq_settlement *settlement);

#endif
