/* SPDX-License-Identifier: MIT
 *
 * Decides which jobs an erasure (the deletion of one person's data, erase.c) must keep because
 * their effects may still have to be compensated.
 *
 * A handler can register an "undo" for a step of its work, such as a refund for a charge. The undo
 * runs if the job fails for good, as in a saga, and is "pending" as long as it may be needed. It
 * relies on the job's parent and child jobs, so the whole tree of jobs is kept.
 */
#ifndef JOBQ_API_ADMIN_ERASE_UNDOS_H
#define JOBQ_API_ADMIN_ERASE_UNDOS_H

#include "api/admin/erasure.h"

/* Lists all jobs with pending undos in erasure->with_undos. Call this at the start of each pass
 * over the store, before anything is erased. Returns 0 or an error code. */
int jobq__erasure_find_undos(jobq__erasure *erasure);
/* If any jobs in the tree of `job` have pending undos, adds them and `job` to erasure->kept and
 * returns 1. Otherwise returns 0 or an error code. */
int jobq__erasure_keep_for_undos(jobq__erasure *erasure, const jobq_info *job);

#endif
