/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs ("members") of running chains and graphs that match a filter but are not enqueued
 * yet. They are in no queue, so a cancellation or deletion by filter cannot reach them, and has to
 * tell the operator.
 */
#ifndef JOBQ_API_ADMIN_FUTURE_MEMBERS_H
#define JOBQ_API_ADMIN_FUTURE_MEMBERS_H

#include "api/admin/action_run.h"

/* Counts these members as skipped by the action. Sets *has_flows_out if any chain or graph is
 * running. The caller should then scan the queues again, because a member may have been enqueued
 * between its scan and this call. Returns 0 or an error code. */
int jobq__skip_future_members(jobq__action_run *run, bool *has_flows_out);

#endif
