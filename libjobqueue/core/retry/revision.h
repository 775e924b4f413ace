/* SPDX-License-Identifier: MIT
 *
 * Encodes a revision (jobq_job_revise), to pass it from the process that ran the handler to the one
 * that settles the job. The encoding is never stored.
 */
#ifndef JOBQ_CORE_RETRY_REVISION_H
#define JOBQ_CORE_RETRY_REVISION_H

#include "core/retry/retry.h"

/* Whether a revision takes effect if its attempt ends with this outcome. */
static inline bool jobq__outcome_takes_revision(jobq_outcome outcome)
{
    return outcome == JOBQ_OUTCOME_FAILED || outcome == JOBQ_OUTCOME_CLEANUP_FAILED ||
           outcome == JOBQ_OUTCOME_TIMED_OUT || jobq__outcome_is_release(outcome);
}

/* Appends the priority, group, header and body of `item` to `out`. */
void jobq__revision_write(jobq__buf *out, const jobq_push *item);
/* Decodes a revision into `settlement`, which then points into `encoded`. */
void jobq__revision_apply(jobq_slice encoded, jobq_settlement *settlement);

#endif
