/* SPDX-License-Identifier: MIT
 *
 * Builds a message from the command line, for the push and schedule commands.
 */
#ifndef JOBQ_CONSOLE_CMD_PUSH_H
#define JOBQ_CONSOLE_CMD_PUSH_H

#include "console/cli.h"

/* Sets the job's name, its payload unless `json` is NULL, and the values of --context. Returns 0 or
 * an error code. */
int jobq__cli_fill_message(jobq__cli *cli, jobq_message *message, const char *name,
                           const char *json);

#endif
