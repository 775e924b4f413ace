/* SPDX-License-Identifier: MIT
 *
 * Prints the steps of a job as text or as JSON.
 */
#ifndef JOBQ_CONSOLE_FORMAT_STEPS_H
#define JOBQ_CONSOLE_FORMAT_STEPS_H

#include <jobqueue/sys/step_summary.h>

#include "console/cli.h"

/* Returns NULL if the job is no longer stored, or after reporting an error on stderr. The caller
 * frees the result. The other functions treat NULL as a job without steps. */
jobq_step_summary *jobq__steps_read_summary(jobq__cli *cli, const jobq_info *job);
/* Writes the members `steps`, `running`, `undo` and `waiting_for` to cli->json. */
void jobq__steps_json(jobq__cli *cli, const jobq_info *job, const jobq_step_summary *summary);
/* Prints how far the job has been undone, and what it runs or waits for. */
void jobq__steps_print_status(jobq__cli *cli, const jobq_info *job,
                              const jobq_step_summary *summary);
void jobq__steps_print_table(jobq__cli *cli, const jobq_step_summary *summary);

#endif
