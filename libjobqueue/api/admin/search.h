/* SPDX-License-Identifier: MIT
 *
 * Searches a job for the text of a filter.
 */
#ifndef JOBQ_API_ADMIN_SEARCH_H
#define JOBQ_API_ADMIN_SEARCH_H

#include <jobqueue/filter.h>

/* Payloads and results are searched unless `reader` is NULL. */
bool jobq__job_contains(const jobq_info *job, const char *text, jobq_reader *reader);

#endif
