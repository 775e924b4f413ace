/* SPDX-License-Identifier: MIT
 *
 * Describes an input for the warning that it could not be processed.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DESCRIBE_INPUT_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DESCRIBE_INPUT_H

#include "orchestration/coordinator/txn/round.h"

enum { JOBQ__INPUT_TEXT_SIZE = 300 };

/* Names the input and what it concerns, as in `a timer of schedule "report"`. */
void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE]);

#endif
