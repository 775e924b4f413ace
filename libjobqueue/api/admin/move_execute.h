/* SPDX-License-Identifier: MIT
 *
 * Carries out a planned "jobqueue move" in the store.
 */
#ifndef JOBQ_API_ADMIN_MOVE_EXECUTE_H
#define JOBQ_API_ADMIN_MOVE_EXECUTE_H

#include "api/admin/action_run.h"
#include "api/admin/move_plan.h"

typedef struct {
    int64_t moved;
    int64_t reserved; /* jobs that could not move because workers hold them */
} jobq__move_counts;

/* Moves the plan's jobs that have no refusal to the queue run->action->to, and sets the refusal of
 * those that turn out not to be movable. It may stop early if the action's time is up. Returns 0,
 * in which case it has set *counts_out, or an error code. */
int jobq__move_execute(jobq__action_run *run, jobq__move_plan *plan, jobq__move_counts *counts_out);

#endif
