/* SPDX-License-Identifier: MIT
 *
 * What the cancel, retry, forget and move commands have in common.
 */
#ifndef JOBQ_CONSOLE_CMD_BULK_ACTION_H
#define JOBQ_CONSOLE_CMD_BULK_ACTION_H

#include "console/cli.h"

/* What distinguishes the commands: the action, and the words for it. */
typedef struct {
    jobq_action_kind kind;
    const char *done_label; /* summary label and JSON key, such as "retried" */
    const char *progress_label;
    const char *question; /* followed by the number of jobs */
} jobq__bulk_command;

/* Opens the store, applies the action to the jobs that the command line selects, and prints the
 * totals. Returns the exit code. */
int jobq__bulk_run(jobq__cli *cli, const jobq__bulk_command *command);

#endif
