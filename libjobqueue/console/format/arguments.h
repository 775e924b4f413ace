/* SPDX-License-Identifier: MIT
 *
 * Formats a job's arguments for the terminal. The strings are sanitized and belong to `cli`.
 */
#ifndef JOBQ_CONSOLE_FORMAT_ARGUMENTS_H
#define JOBQ_CONSOLE_FORMAT_ARGUMENTS_H

#include "console/cli.h"
#include "payload/arguments.h"

/* Formats each argument as "NAME=VALUE", the form that --arg accepts. Returns their number. */
size_t jobq__format_arguments(jobq__cli *cli, const jobq_info *info,
                              const char *out[JOBQ__ARGUMENTS_MAX]);
/* Returns as much of the arguments as fits into a table's cell, or "-". */
const char *jobq__summarize_arguments(jobq__cli *cli, const jobq_info *info);

#endif
