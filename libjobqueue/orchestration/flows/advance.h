/* SPDX-License-Identifier: MIT
 *
 * The part of a round that advances flows.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H
#define JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H

#include "orchestration/coordinator/txn/outbox.h"

/* Handles the round's entries and timers that concern flows: counts the jobs that have ended, and
 * pushes the jobs and callbacks that waited for them.
 *
 * Events for other queues go into `outbox`, and a problem to log into `warning`. Returns the number
 * of parents that were woken.
 *
 * Call it before firing the round's schedules. A transaction can push only a limited number of
 * jobs, and the flows may need half of that number. */
size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size);

#endif
