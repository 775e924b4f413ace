/* SPDX-License-Identifier: MIT
 *
 * Pushes and signals that an application makes inside its own database transaction.
 *
 * Looking for a duplicate job, or delivering a signal (a named value for which a job can wait),
 * would lock rows until the application commits. Its transaction therefore only inserts a message
 * into the journal (the event log) of the job's queue. After the commit, the coordinator applies
 * the message in its next iteration, or "round" (round.h).
 *
 * In the journal entry, `id` is the job's id, and `mark` is the store's time at the insert. Other
 * messages have no id.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DEFERRED_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DEFERRED_H

#include <jobqueue/steps.h>

#include "orchestration/coordinator/txn/round.h"

/* These replace the contents of `out` by the message, and return 0 or JOBQ_ENOMEM. */
int jobq__deferred_encode_push(jobq__buf *out, const jobq_push *push);
/* `token` is an idempotency key: a job receives only one signal with it. Pass 0 for a random
 * one. */
int jobq__deferred_encode_signal(jobq__buf *out, const char *id, const char *name,
                                 jobq_step_value value, int64_t token);

/* Returns how many of the journal entries one round may take. A signal must wait for the commit of
 * the pushes before it, because one of them may create its job. */
size_t jobq__deferred_limit_entries(const jobq_journal_entry *entries, size_t count);
/* Adds the round's deferred pushes to its commit, and delivers its signals. Returns the number of
 * signals. */
size_t jobq__deferred_run(const jobq__round *round);

#endif
