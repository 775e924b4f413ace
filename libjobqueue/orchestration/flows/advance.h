/* SPDX-License-Identifier: MIT
 *
 * Advances flows (chains, batches and graphs of jobs). For example, in the chain A, B:
 *
 * 1. A is done. The store writes an entry about that to the queue's journal, which is its event
 *    log.
 * 2. A worker begins a "round", one transaction that handles the queue's new journal entries and
 *    due timers (coordinator/round.h).
 * 3. The round calls jobq__flows_run, which counts A as done and pushes B.
 *
 * See doc/internals/flows.md.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H
#define JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H

#include "orchestration/coordinator/txn/outbox.h"

/* Handles the round's entries and timers that concern flows: counts the jobs that have ended, and
 * pushes the jobs and callbacks that waited for them.
 *
 * - A transaction can change only one queue. Work for another one, such as pushing B there, goes
 *   into `outbox`, which is delivered after the commit.
 * - If there is a problem to log, its text goes into `warning`, a buffer of `size` bytes.
 *
 * A job can start a flow of child jobs and sleep until they have ended. The result is the number of
 * such parent jobs that this call has woken.
 *
 * Call it before firing the round's schedules. A transaction can push only a limited number of
 * jobs, and the flows may need half of that number. */
size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size);

#endif
