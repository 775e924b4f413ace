/* SPDX-License-Identifier: MIT
 *
 * Prints the durable steps of a job as text or as JSON.
 */
#ifndef JOBQ_CONSOLE_FORMAT_STEPS_H
#define JOBQ_CONSOLE_FORMAT_STEPS_H

#include "console/cli.h"

/* These read the steps from the store, and report an error on stderr. The first writes the members
 * `steps` and `waiting_for` to cli->json. The second prints nothing without steps. */
void jobq__steps_json(jobq__cli *cli, const jobq_info *job);
void jobq__steps_print(jobq__cli *cli, const jobq_info *job);

#endif
