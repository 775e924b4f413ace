/* SPDX-License-Identifier: MIT
 *
 * What the commands "show", "wait" and "jobs" do if they are given the id of a flow.
 */
#ifndef JOBQ_CONSOLE_CMD_FLOWS_H
#define JOBQ_CONSOLE_CMD_FLOWS_H

#include "console/cli.h"

/* The store must be open. */
int jobq__flow_show(jobq__cli *cli, const char *id);
int jobq__flow_wait(jobq__cli *cli, const char *id, int64_t timeout_ms);
/* Implements "jobs" for the flow in the first argument. */
int jobq__flow_list_members(jobq__cli *cli);

#endif
