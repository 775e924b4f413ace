/* SPDX-License-Identifier: MIT
 *
 * The options that exist only on the command line, such as --json. options.c looks them up.
 */
#ifndef JOBQ_CONSOLE_OPTION_TABLE_H
#define JOBQ_CONSOLE_OPTION_TABLE_H

#include "console/cli.h"

typedef struct jobq__cli_option {
    const char *name;
    const char *placeholder; /* for the value in the help; NULL for a flag */
    const char *description; /* NULL hides the option from the help */
    const char *commands;    /* that accept it, separated by spaces; NULL for all */
    size_t offset;           /* of the field in cli->parsed that receives the value */
    /* Validates a value and stores it in cli->parsed. */
    int (*set)(jobq__cli *cli, const struct jobq__cli_option *option, const char *value);
} jobq__cli_option;

extern const jobq__cli_option jobq__cli_options[];
extern const size_t jobq__cli_option_count;

/* The binding provides its name, placeholder and description. */
extern const jobq__cli_option jobq__source_option;

#endif
