/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the steps of a running job, for api/steps/. A step is a named part of a handler
 * whose outcome is stored, so that a later run of the job replays it instead of repeating it.
 *
 * Take a handler with the steps "charge", "wait for approval" and "ship":
 *
 * - Run 1 charges, and stores the outcome in a record. The second step then "suspends" the job: the
 *   run ends, and the job waits in the queue.
 * - The application sends the job a "signal", a named value, which wakes it.
 * - Run 2 starts from the top, replays "charge" from its record, consumes the signal and ships.
 * - If the job fails for good, the "undo" of "charge" runs, a function that refunds the money. An
 *   undo is "pending" as long as it may still have to run.
 *
 * Records and signals are attachments, key-value pairs that are stored with the job (record.h). A
 * run caches all of them at its first step. Writes fail if the worker has lost the job's lease.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_STORE_H
#define JOBQ_ORCHESTRATION_STEPS_STORE_H

#include "orchestration/steps/begin.h"    /* whether to run or replay a step */
#include "orchestration/steps/failures.h" /* whether a failed step runs again */
#include "orchestration/steps/policy.h"   /* a step's timeout and tries */
#include "orchestration/steps/run.h"      /* loading the job's steps */
#include "orchestration/steps/suspend.h"  /* waiting in the queue */
#include "orchestration/steps/write.h"    /* storing a step's outcome */

#endif
