/* SPDX-License-Identifier: MIT
 *
 * Corrects a queue's schedules after the store's clock was set back. Each schedule stores its next
 * due time ("tick"), so if the clock goes back by a day, an hourly one would not run for a day.
 */
#ifndef JOBQ_ORCHESTRATION_SCHEDULES_CLOCK_CHANGE_H
#define JOBQ_ORCHESTRATION_SCHEDULES_CLOCK_CHANGE_H

#include "orchestration/coordinator/txn/txn.h"

/* If the store's clock is set back by more than this, the schedules' due times are corrected. */
enum { JOBQ__CLOCK_STEP_MS = 1000 };

/* Detects such a change, and corrects one page of schedules. Later calls continue with the rest. */
void jobq__schedules_check_clock(jobq__txn *txn);

#endif
