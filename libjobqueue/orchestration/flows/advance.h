/* SPDX-License-Identifier: MIT
 *
 * Advances flows (chains, batches and graphs): counts the jobs that have ended, and pushes the jobs
 * and callbacks that waited for them. This is part of a "round", one transaction of a queue's
 * background work (coordinator/round.h). Its input is the due timers and the new entries of the
 * queue's journal, which is its event log. See doc/internals/flows.md.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H
#define JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H

#include "orchestration/coordinator/txn/outbox.h"

/* Returns how many of the entries one round can handle, which is at least one if there are any.
 * That depends on their contents, because an entry can contain many events. Sets *is_full_out to
 * true if they exceed the limit, and otherwise leaves it unchanged. */
size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count,
                                 bool *is_full_out);
/* Handles the entries and timers that concern flows. Events for other queues go into `outbox`, and
 * a log line about a problem goes into `warning`, which has `size` bytes. Returns the number of
 * jobs that were woken because their child jobs have ended.
 *
 * Call it before firing schedules: a commit has room for a limited number of pushes, and the events
 * may need half of it. */
size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size);

#endif
