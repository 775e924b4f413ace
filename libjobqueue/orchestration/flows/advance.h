/* SPDX-License-Identifier: MIT
 *
 * Advances flows (chains, batches and graphs): counts the jobs that have ended, and pushes the jobs
 * and callbacks that waited for them. Each round of the coordinator (coordinator/round.h) calls
 * this with the new entries of the queue's journal, its event log. See doc/internals/flows.md.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H
#define JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H

#include "orchestration/coordinator/txn/outbox.h"

/* One journal message can contain many events. Returns how many of the entries one commit can
 * handle, which is at least one if there are any. Sets *is_full_out if they reach that limit. */
size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count,
                                 bool *is_full_out);
/* Handles the entries and timers that concern flows. Call it before the schedules, because the
 * events may need half of the commit's pushes. Damaged records are reported in `warning`.
 * Returns the number of jobs that were woken because their children have ended. */
size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size);

#endif
