/* SPDX-License-Identifier: MIT
 *
 * Implements the filter `search`, which looks for whole words anywhere in a job.
 */
#ifndef JOBQ_API_ADMIN_SEARCH_H
#define JOBQ_API_ADMIN_SEARCH_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Steps and signals are read from `store`, which may be NULL if the job has none. Returns 1, 0 or
 * an error code. */
int jobq__job_contains(const jobq_info *job, const jobq_filter *filter, jobq__store *store);

#endif
