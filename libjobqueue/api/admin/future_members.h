/* SPDX-License-Identifier: MIT
 *
 * Finds the members of running chains and graphs that match a filter but are not enqueued yet. They
 * are in no queue, so an action by filter cannot change them, and has to say so (rule F7).
 */
#ifndef JOBQ_API_ADMIN_FUTURE_MEMBERS_H
#define JOBQ_API_ADMIN_FUTURE_MEMBERS_H

#include "api/admin/action_run.h"

/* Counts these members as skipped by the action. *has_flows_out says whether any chain or graph is
 * running. If so, a member may have been enqueued just before this call looked for it, and is in
 * its queue now. Returns 0 or an error code. */
int jobq__skip_future_members(jobq__action_run *run, bool *has_flows_out);

#endif
