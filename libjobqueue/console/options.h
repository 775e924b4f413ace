/* SPDX-License-Identifier: MIT
 *
 * Looks up and applies command-line options, for the parser, the help and the completion scripts.
 */
#ifndef JOBQ_CONSOLE_OPTIONS_H
#define JOBQ_CONSOLE_OPTIONS_H

#include "console/commands.h"

/* The heading under which help lists an option. */
typedef enum {
    JOBQ__SECTION_COMMON,
    JOBQ__SECTION_ADVANCED,
    JOBQ__SECTION_GLOBAL
} jobq__option_section;

/* A console option, a library option or the source option. */
typedef struct {
    char name[48];        /* kebab-case, without the leading dashes */
    char placeholder[24]; /* "DURATION"; "" for a flag */
    const char *description;
    const char *default_value, *range;         /* NULL for console options */
    const char *const *keywords;               /* an enum's values, ending with NULL; or NULL */
    const char *conf_name;                     /* library option name; NULL for console options */
    const struct jobq__cli_option *definition; /* NULL for library options */
    bool takes_time;                           /* a library option such as --at or --expires */
    jobq__option_section section;
} jobq__option_view;

/* Gets the command's i-th option, or the i-th global option if `command` is NULL. Returns false
 * past the end. */
bool jobq__option_at(const jobq_console *binding, const jobq__command *command, size_t i,
                     jobq__option_view *out);
/* Gets the i-th library option of a scope (JOBQ_SCOPE_*, such as worker or push). Returns false
 * past the end. */
bool jobq__option_in_scope(int scope, size_t i, jobq__option_view *out);
/* Finds an option by name, including hidden options. */
bool jobq__option_find(const jobq__cli *cli, const jobq__command *command, const char *name,
                       jobq__option_view *out);
bool jobq__option_needs_value(const jobq__option_view *view);
/* Returns "default X; RANGE", only the range, or NULL if the option has neither. For a flag that
 * is on by default, says how to turn it off. */
const char *jobq__option_value_help(jobq__cli *cli, const jobq__option_view *view);
/* Sets an option. `value` is NULL if none was given. */
int jobq__option_apply(jobq__cli *cli, const jobq__option_view *view, const char *value);

#endif
