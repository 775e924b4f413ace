/* SPDX-License-Identifier: MIT
 *
 * Runs the coordinator, which implements limits, schedules and flows. Any process may run it for
 * any queue. See doc/internals/coordination.md.
 */
#ifndef JOBQ_CORE_COORDINATOR_ROUND_H
#define JOBQ_CORE_COORDINATOR_ROUND_H

#include "driver/driver.h"

typedef struct {
    jobq_slice queue;
    size_t demand; /* the maximum number of blocked jobs to admit */
    /* How long this process's last round for the queue took, or 0. The claim is sized from it, and
     * the round updates it. */
    int64_t duration_ms;
    /* Output: */
    bool committed;           /* false if another process had the claim or took it */
    size_t added;             /* jobs that were admitted or pushed */
    int64_t now_ms;           /* the store's clock */
    jobq_queue_status status; /* set if the round was committed */
} jobq__round_params;

/* Runs one round, which does a bounded amount of work. `status` says when the next one is due.
 * Returns 0 or an error code. It is always safe to run another round after an error. */
int jobq__coordinator_run_round(jobq__store *store, jobq__round_params *params);

#endif
