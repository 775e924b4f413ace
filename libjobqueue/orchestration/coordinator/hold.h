/* SPDX-License-Identifier: MIT
 *
 * Compares fetched jobs with the rules for selectors and paused groups.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_HOLD_H
#define JOBQ_ORCHESTRATION_COORDINATOR_HOLD_H

#include "driver/driver.h"

struct jobq__hold {
    jobq_slice lane; /* where the job will wait, unless it already has a lane */
};

/* Sets record->hold, in memory only, in each fetched job that a selector's rule or a group's pause
 * holds back. This takes one read for each queue that has such rules. */
int jobq__mark_held_jobs(jobq__store *store, const jobq_exchange *fetch);

#endif
