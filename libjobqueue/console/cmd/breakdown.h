/* SPDX-License-Identifier: MIT
 *
 * The option --breakdown of "jobs".
 */
#ifndef JOBQ_CONSOLE_CMD_BREAKDOWN_H
#define JOBQ_CONSOLE_CMD_BREAKDOWN_H

#include "console/cli.h"

/* Prints the most common values among the jobs that match the command's filter. Returns the number
 * of jobs that it has counted, or an error code. */
int64_t jobq__print_breakdown(jobq__cli *cli);

#endif
