/* SPDX-License-Identifier: MIT
 *
 * Lets "jobqueue retry" refuse a child job whose parent no longer needs its result.
 */
#ifndef JOBQ_API_ADMIN_RETRY_CHILD_H
#define JOBQ_API_ADMIN_RETRY_CHILD_H

#include "driver/driver.h"

/* Returns 1 if the next run of the parent `job` will wait for the batch `flow` again, 0 if not, or
 * an error code. */
int jobq__steps_will_wait_for_children(jobq__store *store, const jobq_record *job, jobq_slice flow,
                                       int64_t generation);

#endif
