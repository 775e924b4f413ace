/* SPDX-License-Identifier: MIT
 *
 * The inputs of one "round", an iteration of the coordinator (round.h): the due timers and a page
 * of the journal, the queue's event log.
 *
 * round.c reads them once, while it takes the claim (the queue's lock). Each attempt to process
 * them calls jobq__inputs_begin, then the modules for limits, flows and schedules, and then
 * jobq__inputs_end. The commit deletes the inputs, or sets those that failed aside for a retry
 * (txn/aside.h).
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H
#define JOBQ_ORCHESTRATION_COORDINATOR_INPUTS_H

#include "orchestration/coordinator/txn/aside.h"

/* What was read with the claim. The transaction owns the memory, which outlasts a rollback. */
typedef struct {
    jobq__input *items;
    size_t count;
    bool has_backlog; /* the journal may have more entries */
    bool is_retry;    /* the items had been set aside */
    /* Private: */
    jobq_kv_read read;
    jobq_kv_range timers;
    jobq__aside_retry retry;
    jobq_slice next_aside; /* in a retry: the key of the first input after `items`, if any */
} jobq__inputs;

/* Takes the claim for `claim_ms` and reads the inputs. Returns 1 on success, 0 if another process
 * has the claim, or an error code. */
int jobq__inputs_read(jobq__txn *txn, int64_t claim_ms, jobq__inputs *out);
/* Removes the pushes and signals of applications' transactions (deferred.h) from the inputs, so
 * that they stay in the journal, and rolls `txn` back. Returns false, without either effect, if
 * there are none or the round is a retry. */
bool jobq__inputs_omit_deferred(jobq__txn *txn, jobq__inputs *inputs);
/* Gives the round the first `count` inputs. Unreadable ones are hidden from the modules and will be
 * set aside. `rejected` is normally NULL. Otherwise all `count` inputs are treated that way, with
 * its `problem` and `is_unreadable` as the reason. */
void jobq__inputs_begin(const jobq__inputs *inputs, size_t count, const jobq__input *rejected,
                        jobq__round *round);
/* Call after the modules have run. Sets the failed inputs aside, and describes the first of them in
 * `warning`, which has `size` bytes. */
void jobq__inputs_end(const jobq__inputs *inputs, const jobq__round *round, char *warning,
                      size_t size);

#endif
