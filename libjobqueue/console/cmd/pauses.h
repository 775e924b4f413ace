/* SPDX-License-Identifier: MIT
 *
 * Describes the pauses and limits that select jobs by group, name, tag or argument.
 */
#ifndef JOBQ_CONSOLE_CMD_PAUSES_H
#define JOBQ_CONSOLE_CMD_PAUSES_H

#include "console/cli.h"

/* Returns the group, "name NAME", "tag TAG" or "arg NAME=VALUE", or NULL if nothing is selected. */
const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs);
/* Warns if a sample of the queue's jobs has none that the command's selector matches. */
void jobq__selector_warn_unmatched(jobq__cli *cli, const char *queue);
/* Prints a line for each of the `pauses` from jobq_queue_pauses. */
void jobq__print_job_pauses(jobq__cli *cli, const jobq_limits *pauses);

#endif
