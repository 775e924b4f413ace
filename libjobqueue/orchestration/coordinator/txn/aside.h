/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area, with automatic retries, for the coordinator (../round.h).
 *
 * An input (a timer, or an entry of the journal, the queue's event log) that a round cannot
 * handle is set aside, so that the others proceed.
 *
 * The commit moves such a timer or journal entry, unchanged, to a key of its own. After a backoff,
 * every second round takes a page of these keys as its input, until all have been tried again.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H

#include "orchestration/coordinator/txn/round.h"

enum { JOBQ__ASIDE_PAGE = 100, JOBQ__INPUT_TEXT_SIZE = 300 };

/* When to try the inputs again. A queue has this record while it may have any. */
typedef struct {
    bool exists;
    int64_t at_ms;     /* 0 until an ordinary round has followed the last retry */
    int64_t delay_ms;  /* between two passes over all inputs */
    jobq_slice cursor; /* the key at which the current pass continues, or absent */
} jobq__aside_retry;

void jobq__aside_prefetch(jobq__txn *txn);
jobq__aside_retry jobq__aside_retry_load(jobq__txn *txn);
bool jobq__aside_retry_is_due(const jobq__txn *txn, const jobq__aside_retry *retry);
/* Reads the next page into `inputs_out`, which has room for JOBQ__ASIDE_PAGE. Returns how many
 * inputs it has. *next_out is the key at which the following page starts, or absent. */
size_t jobq__aside_read(jobq__txn *txn, const jobq__aside_retry *retry, jobq__input *inputs_out,
                        jobq_slice *next_out);
/* One of these ends each round. `next` is the first key that the retry has not handled. */
void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next);
void jobq__aside_end_round(jobq__txn *txn, jobq__aside_retry retry, bool has_added);
/* For a transaction that has removed a possible cause: starts a new pass at once. */
void jobq__aside_retry_now(jobq__txn *txn);
/* Deletes the inputs that are unreadable themselves, as many as fit into one commit. Returns 0 or
 * an error code. */
int jobq__aside_delete_unreadable(jobq__store *store, jobq_slice queue);

/* Stores the input if it has a `problem`, and otherwise deletes its key if it has one. `position`
 * orders the inputs of one round. */
void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position);
/* Returns false if the key's record is unreadable. */
bool jobq__aside_decode(jobq_kv stored, jobq__input *input_out);
/* Names the input and what it concerns, as in `a timer of schedule "report"`. */
void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE]);

#endif
