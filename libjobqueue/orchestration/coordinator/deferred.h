/* SPDX-License-Identifier: MIT
 *
 * Pushes and signals that an application makes inside its own database transaction.
 *
 * Checking a unique key or delivering a signal there would lock rows until the application commits.
 * Its transaction therefore only adds a message to the journal, and a round performs the operation.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_DEFERRED_H
#define JOBQ_ORCHESTRATION_COORDINATOR_DEFERRED_H

#include <jobqueue/steps.h>

#include "orchestration/coordinator/txn/round_data.h"

/* ---- in the application ---------------------------------------------------------------------- */

/* Both functions replace the contents of `out` by the message, and return 0 or JOBQ_ENOMEM. The
 * driver that inserts the message must also set two fields of its jobq_journal_entry: `id` to the
 * job's id, and `mark` to the store's time, from which the delay of a push counts. */
int jobq__deferred_encode_push(jobq__buf *out, const jobq_push *push);
/* Encodes the signal `name` for the job `id`. `token` is an idempotency key: of several signals
 * with the same token, the job receives only one. Pass 0 to have a random token generated. */
int jobq__deferred_encode_signal(jobq__buf *out, const char *id, const char *name,
                                 jobq_step_value value, int64_t token);

/* Returns the unique key whose job a stored entry is going to replace, or an absent slice. */
jobq_slice jobq__deferred_replaced_key(const jobq_journal_entry *entry);

/* ---- in the coordinator ---------------------------------------------------------------------- */

/* Returns how many of the entries one round may process: those before the first signal that follows
 * a push. For [push A, push B, signal to A] that is 2. Job A exists only once this round has ended,
 * so the signal must wait for the next round. */
size_t jobq__deferred_count_processable(const jobq_journal_entry *entries, size_t count);
/* Performs the operations in the round's journal entries. Signals are delivered at once, and pushes
 * are stored with the round's other writes at its end. Returns the number of signals. */
size_t jobq__deferred_run(const jobq__round *round);

#endif
