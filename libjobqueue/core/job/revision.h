/* SPDX-License-Identifier: MIT
 *
 * A revision is the payload and the options that an attempt gives to the retry of its job
 * (jobq_job_revise). It is encoded so that a child can pass it to the dispatcher in place of a
 * result, which only a completed job has. The encoding is never stored.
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

/* Appends the item's header, body, priority and group. */
void jobq__revision_write(jobq__buf *out, const jobq_push *item);
/* Adds an encoded revision to the settlement of a retry, which then points into `encoded`. */
void jobq__revision_apply(jobq_slice encoded, jobq_settlement *settlement);

#endif
