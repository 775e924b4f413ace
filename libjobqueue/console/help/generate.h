/* SPDX-License-Identifier: MIT
 *
 * Generates the manual page and the shell completion scripts. The build runs both generators.
 */
#ifndef JOBQ_CONSOLE_HELP_GENERATE_H
#define JOBQ_CONSOLE_HELP_GENERATE_H

#include "console/cli.h"

/* Prints the completion script for "bash" or "zsh". Returns the exit code. */
int jobq__completion_print(jobq__cli *cli, const char *shell);

/* Prints the manual page in mdoc format. */
void jobq__man_print(jobq__cli *cli);

#endif
