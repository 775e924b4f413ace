/* SPDX-License-Identifier: MIT
 *
 * Describes pauses and limits, both of which the library returns as a jobq_limit. Their attribution
 * says who set them, when and why.
 */
#ifndef JOBQ_CONSOLE_FORMAT_PAUSES_H
#define JOBQ_CONSOLE_FORMAT_PAUSES_H

#include "console/cli.h"

/* Returns the group, "name NAME", "tag TAG" or "arg NAME=VALUE", or NULL if nothing is selected. */
const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs);
/* Warns if a sample of the queues' jobs has none that the command's selector matches. */
void jobq__selector_warn_unmatched(jobq__cli *cli, const char *const *queues, size_t count);
/* Returns the user who runs the command, and --note. */
jobq_attribution jobq__cli_attribution(jobq__cli *cli);
/* Returns a text such as "ada@web-1 at 2026-11-30 10:00:01: disk full", or "-". */
const char *jobq__attribution_label(jobq__cli *cli, jobq_attribution attribution);
/* Prints a line about a pause of any kind. */
void jobq__print_pause(jobq__cli *cli, const jobq_limit *pause);
/* Prints a line for each of the `pauses`, unless the output is JSON. */
void jobq__print_pauses(jobq__cli *cli, const jobq_limits *pauses);
/* Prints the pauses of workers and hosts, as text or JSON. Returns 0 or an exit code. */
int jobq__print_worker_pauses(jobq__cli *cli);

#endif
