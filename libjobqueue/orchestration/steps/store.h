/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the steps of a running job, for api/steps/.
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
