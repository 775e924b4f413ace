/* SPDX-License-Identifier: MIT
 *
 * Checks fetched jobs against the pauses and limits that apply only to some jobs of a queue, such
 * as those named SendMail. A job that must wait for one of them is "held". That is only a note in
 * memory; the worker must then give the job back to the store (blocking.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_HOLD_H
#define JOBQ_ORCHESTRATION_COORDINATOR_HOLD_H

#include "driver/driver.h"

struct jobq__hold {
    jobq_slice lane; /* names the list in which the job will wait, unless it already has one */
};

/* Sets record->hold in each held job of a fetch. This takes one read for each queue that has such
 * pauses or limits. Returns 0 or an error code. */
int jobq__mark_held_jobs(jobq__store *store, const jobq_exchange *fetch);

#endif
