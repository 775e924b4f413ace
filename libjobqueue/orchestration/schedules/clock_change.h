/* SPDX-License-Identifier: MIT
 *
 * Corrects a queue's schedules after the store's clock was set back.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_CLOCK_CHANGE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_CLOCK_CHANGE_H

#include "orchestration/coordinator/txn/txn.h"

enum { JOBQ__CLOCK_STEP_MS = 1000 };

/* If the store's clock was set back, corrects one page of schedules. Later rounds continue with the
 * rest. */
void jobq__schedules_check_clock(jobq__txn *txn);

#endif
