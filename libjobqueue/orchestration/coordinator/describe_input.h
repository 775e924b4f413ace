/* SPDX-License-Identifier: MIT
 *
 * Describes a timer or an entry of the journal (a queue's event log), for the warning that it could
 * not be processed. These are the two kinds of "input" to the background work on a queue's limits,
 * schedules and flows (chains and batches).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DESCRIBE_INPUT_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DESCRIBE_INPUT_H

#include "orchestration/coordinator/txn/round.h"

enum { JOBQ__INPUT_TEXT_SIZE = 300 };

/* Names the input and what it concerns, as in `a timer of schedule "report"`. */
void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE]);

#endif
