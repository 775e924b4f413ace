/* SPDX-License-Identifier: MIT
 *
 * The command-line parser.
 */
#ifndef JOBQ_CONSOLE_PARSE_H
#define JOBQ_CONSOLE_PARSE_H

#include "console/cli.h"

/* Sets cli->command, cli->parsed and cli->conf. */
int jobq__cli_parse(jobq__cli *cli, int argc, char *const *argv);

#endif
