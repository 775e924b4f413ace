/* SPDX-License-Identifier: MIT
 *
 * Compares the summary of a completed job with a filter.
 */
#ifndef JOBQ_API_ADMIN_ACTIVITY_H
#define JOBQ_API_ADMIN_ACTIVITY_H

#include "api/admin/filter.h"
#include "core/activity.h"

/* Like jobq__selection_matches. Returns 1, 0 or JOBQ_ENOMEM. */
int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job);

#endif
