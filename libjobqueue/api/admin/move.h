/* SPDX-License-Identifier: MIT
 *
 * Moves waiting or dead jobs to another queue, for jobq_queue_apply ("jobqueue move").
 */
#ifndef JOBQ_API_ADMIN_MOVE_H
#define JOBQ_API_ADMIN_MOVE_H

#include "api/admin/action_run.h"

/* Checks that `target` is given, is a valid queue name and differs from `source`, which may be
 * NULL. Returns 0 or JOBQ_EINVAL. */
int jobq__move_check_target(const char *target, const char *source);
/* Moves the jobs in run->action->ids. Returns 0, JOBQ_EINCOMPLETE if it has skipped some, or
 * another error code. */
int jobq__move_ids(jobq__action_run *run);
/* Moves the selected jobs. Returns 0, also if it skips jobs, or an error code. */
int jobq__move_matches(jobq__action_run *run);

#endif
