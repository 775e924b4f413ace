/* SPDX-License-Identifier: MIT
 *
 * Retries the dead jobs, and ends the delay of the delayed jobs, that match a filter.
 */
#ifndef JOBQ_API_ADMIN_RETRY_FILTER_H
#define JOBQ_API_ADMIN_RETRY_FILTER_H

#include "api/admin/action_run.h"

/* Retries the selected jobs. Returns 0, also if it skips jobs, or an error code. */
int jobq__retry_matches(jobq__action_run *run);

#endif
