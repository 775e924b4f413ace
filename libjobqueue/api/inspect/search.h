/* SPDX-License-Identifier: MIT
 *
 * Implements the filter `search`, which looks for text anywhere in a job (rule F8).
 */
#ifndef JOBQ_API_INSPECT_SEARCH_H
#define JOBQ_API_INSPECT_SEARCH_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Returns 1 if the job contains the words in filter->search, 0 if not, or an error code. The job's
 * stored steps and signals are read from `store`, which may be NULL if the job has none. */
int jobq__job_contains(const jobq_info *job, const jobq_filter *filter, jobq__store *store);

#endif
