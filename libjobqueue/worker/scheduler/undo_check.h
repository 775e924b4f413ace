/* SPDX-License-Identifier: MIT
 *
 * Checks whether an ended job has pending undos.
 */
#ifndef JOBQ_WORKER_SCHEDULER_UNDO_CHECK_H
#define JOBQ_WORKER_SCHEDULER_UNDO_CHECK_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

bool jobq__undo_check_before_settling(jobq__scheduler *scheduler, jobq__inflight *inflight);
void jobq__undo_check_after_death(jobq__scheduler *scheduler, const char *id);

#endif
