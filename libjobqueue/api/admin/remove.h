/* SPDX-License-Identifier: MIT
 *
 * Cancels or deletes the jobs that match a filter, while workers move them between states.
 */
#ifndef JOBQ_API_ADMIN_REMOVE_H
#define JOBQ_API_ADMIN_REMOVE_H

#include "api/admin/action_run.h"

/* Applies JOBQ_ACTION_CANCEL or JOBQ_ACTION_DELETE to the selection. Returns 0, also if it skips
 * jobs, or an error code. */
int jobq__remove_matches(jobq__action_run *run);

#endif
