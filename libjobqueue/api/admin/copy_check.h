/* SPDX-License-Identifier: MIT
 *
 * Checks the source and the target store before and after "jobqueue copy". Each function fails with
 * JOBQ_EBUSY if a store that it checks has a live worker.
 */
#ifndef JOBQ_API_ADMIN_COPY_CHECK_H
#define JOBQ_API_ADMIN_COPY_CHECK_H

#include "api/admin/copy.h"

/* Fails if the source is missing, empty or itself an unfinished copy. Counts its jobs. */
int jobq__copy_check_source(jobq__store *source, int64_t *job_count_out);
/* Fails unless the target is empty, or is an unfinished copy whose deletion would lose no job. */
int jobq__copy_check_target(jobq__store *source, jobq__store *target, bool *is_unfinished_out);
/* Counts both stores, and fails with JOBQ_EBUSY if they differ. Returns the source's counts. */
int jobq__copy_verify(jobq__store *source_store, jobq__store *target_store, jobq__contents *source);

#endif
