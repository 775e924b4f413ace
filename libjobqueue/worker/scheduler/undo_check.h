/* SPDX-License-Identifier: MIT
 *
 * Checks whether an ended job has work to undo.
 *
 * A handler may consist of steps, and a step may have an "undo" that compensates it, as in a saga.
 * If a job has charged a card and is then cancelled, it must run once more to refund the charge,
 * instead of becoming dead at once.
 */
#ifndef JOBQ_WORKER_SCHEDULER_UNDO_CHECK_H
#define JOBQ_WORKER_SCHEDULER_UNDO_CHECK_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

/* Call before storing the job's outcome. Changes inflight->disposition if undos must run. After a
 * store error, it postpones the outcome and returns false. */
bool jobq__undo_check_before_settling(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Call when a job with undos has become dead. Starts them if it was cancelled since that check. */
void jobq__undo_check_after_death(jobq__scheduler *scheduler, const char *id);

#endif
