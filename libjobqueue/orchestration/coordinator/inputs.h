/* SPDX-License-Identifier: MIT
 *
 * Supplies the coordinator with its work. The coordinator applies a queue's limits, fires its
 * schedules and advances its chains and batches. It works in "rounds", each of which is one
 * transaction (round.h). A round's inputs are the due timers, and a page of the journal, the
 * queue's log of events such as "job 7 is done".
 *
 * round.c uses this file as follows:
 *
 * 1. jobq__inputs_read locks the queue and reads, say, 100 inputs.
 * 2. An "attempt" calls jobq__inputs_begin, processes the inputs, calls jobq__inputs_end, and
 *    commits. The commit deletes the inputs.
 * 3. If the attempt fails, it is rolled back and repeated with the first 50 inputs, then 25, and so
 *    on, until it succeeds or one failing input is left.
 * 4. That input is "set aside": it moves to a dead-letter area (txn/aside.h), so that it does not
 *    hold up the others. From time to time, a round retries such inputs instead of new ones.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H
#define JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H

#include "orchestration/coordinator/txn/aside_retry.h"

/* The inputs of one round. The transaction owns their memory, which outlasts a rollback. */
typedef struct {
    jobq__input *items;
    size_t count;
    bool has_backlog; /* the journal may have more entries */
    bool is_retry;    /* the items are set-aside inputs instead of new ones */

    /* Private: */
    jobq_kv_read read;       /* the journal entries, as the store returned them */
    jobq_kv_range timers;    /* the earliest timers, whether due or not */
    jobq__aside_retry retry; /* when the set-aside inputs are retried */
    jobq_slice next_aside;   /* if is_retry: the key of the first input after `items`, if any */
} jobq__inputs;

/* Takes the queue's lock (its "claim") for `claim_ms`, and reads the inputs. Returns 1 on success,
 * 0 if another process has the lock, or an error code. */
int jobq__inputs_read(jobq__txn *txn, int64_t claim_ms, jobq__inputs *out);

/* Begins an attempt by decoding the first `count` inputs into `round`. An input that cannot be
 * decoded is marked to be set aside instead.
 *
 * `set_aside_reason` is NULL except in step 4. The inputs are then not decoded, but marked to be
 * set aside with the error in set_aside_reason->problem. */
void jobq__inputs_begin(const jobq__inputs *inputs, size_t count,
                        const jobq__input *set_aside_reason, jobq__round *round);

/* Ends an attempt, just before its commit. Sets aside the inputs that are marked with an error, and
 * describes the first of them in `warning`, which has `size` bytes. */
void jobq__inputs_end(const jobq__inputs *inputs, const jobq__round *round, char *warning,
                      size_t size);

/* Call this when an attempt has failed on a locked job. The cause may be a "deferred" input: a push
 * or signal that an application has left in the journal for a round to carry out (deferred.h). So
 * that the other inputs need not wait for the lock, this rolls `txn` back and drops the deferred
 * inputs from the list. They stay in the journal for a later round.
 *
 * Returns false, and does not roll back, if there are no deferred inputs or is_retry is set. */
bool jobq__inputs_omit_deferred(jobq__txn *txn, jobq__inputs *inputs);

#endif
