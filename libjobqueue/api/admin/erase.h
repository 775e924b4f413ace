/* SPDX-License-Identifier: MIT
 *
 * Erasure: the deletion of one person's jobs in all states, with everything that derives from them,
 * for example after a GDPR request. "Erasure" in doc/reference/behaviour.md lists what it covers.
 */
#ifndef JOBQ_API_ADMIN_ERASE_H
#define JOBQ_API_ADMIN_ERASE_H

#include "api/admin/action_run.h"

/* Whether the action is an erasure: a deletion with the state "any" that selects jobs by a tag,
 * argument, group or search text. */
bool jobq__action_is_erasure(const jobq_action *action, const jobq_filter *filter);
/* Runs the erasure to its end, whatever the action's time limit. Anything that has to stay is
 * counted in action->skipped, and is no error. Returns 0 or an error code. */
int jobq__erase_matches(jobq__action_run *run);

#endif
