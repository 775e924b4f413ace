/* SPDX-License-Identifier: MIT
 *
 * Erasure: the deletion of one person's jobs in all states, with everything that derives from them
 * (rule F10).
 */
#ifndef JOBQ_API_ADMIN_ERASE_H
#define JOBQ_API_ADMIN_ERASE_H

#include "api/admin/action_run.h"

/* Whether the action deletes the jobs in all states that have a tag, argument, group or text. */
bool jobq__action_is_erasure(const jobq_action *action, const jobq_filter *filter);
/* Ignores the action's budget. Returns 0, also if something had to stay, or an error code. */
int jobq__erase_matches(jobq__action_run *run);

#endif
