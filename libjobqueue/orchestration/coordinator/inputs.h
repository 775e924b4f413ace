/* SPDX-License-Identifier: MIT
 *
 * Reads the inputs of a round, and deletes them or sets them aside.
 *
 * A round calls jobq__inputs_read once. Each of its attempts then calls jobq__inputs_begin,
 * processes the inputs, calls jobq__inputs_end, and commits.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H
#define JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H

#include "orchestration/coordinator/txn/aside.h"
#include "orchestration/coordinator/txn/round_data.h"

/* The inputs of one round. The transaction owns their memory, which outlasts a rollback. */
typedef struct {
    jobq__input *items;
    size_t count;
    bool has_backlog; /* the journal may have more entries */
    bool is_retry;    /* the items are set-aside inputs instead of new ones */

    /* Private: */
    jobq_kv_read read;    /* the journal entries, as the store returned them */
    jobq_kv_range timers; /* the earliest timers, whether due or not */
    jobq__aside_retry retry;
    jobq_slice next_aside; /* if is_retry: the key of the first input after `items`, if any */
} jobq__inputs;

/* Takes the claim and reads the inputs. Returns 1, 0 if another process has the claim, or an error
 * code. */
int jobq__inputs_read(jobq__txn *txn, int64_t claim_ms, jobq__inputs *out);

/* Begins an attempt by decoding the first `count` inputs into `round`. An input that cannot be
 * decoded is marked to be set aside instead.
 *
 * `set_aside_reason` is NULL until a failing input has been isolated. The inputs are then not
 * decoded, but marked to be set aside with the error in set_aside_reason->problem. */
void jobq__inputs_begin(const jobq__inputs *inputs, size_t count,
                        const jobq__input *set_aside_reason, jobq__round *round);

/* Ends an attempt, just before its commit. Sets aside the inputs that are marked with an error, and
 * describes the first of them in `warning`. */
void jobq__inputs_end(const jobq__inputs *inputs, const jobq__round *round, char *warning,
                      size_t size);

/* Call this when an attempt has failed on a locked job. A deferred operation may be the cause. So
 * that the other inputs need not wait for the lock, this rolls `txn` back and drops the deferred
 * inputs from the list. They stay in the journal for a later round.
 *
 * Returns false, and does not roll back, if there are no deferred inputs or is_retry is set. */
bool jobq__inputs_omit_deferred(jobq__txn *txn, jobq__inputs *inputs);

/* ---- describing an input --------------------------------------------------------------------- */

enum { JOBQ__INPUT_TEXT_SIZE = 300 };

/* Names the input and what it concerns, as in `a timer of schedule "report"`. */
void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE]);

#endif
