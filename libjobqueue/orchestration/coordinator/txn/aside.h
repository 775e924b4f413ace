/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area, with automatic retries, for the coordinator, which applies a queue's limits,
 * schedules and flows in iterations called "rounds" (../round.h).
 *
 * A round's inputs are timers and entries of the journal, the queue's event log. An input that it
 * cannot handle is "set aside": the commit moves it to a key of its own, so that the others
 * proceed. After a backoff, all such inputs are tried again, which is called a "pass". During a
 * pass, a round that retries one page of them alternates with an ordinary round.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H

#include "orchestration/coordinator/txn/round.h"

enum { JOBQ__ASIDE_PAGE = 100, JOBQ__INPUT_TEXT_SIZE = 300 };

/* When to try the inputs again. It is stored until a pass has left none of them. */
typedef struct {
    bool exists;
    int64_t at_ms;     /* the next retry; 0 = the next ordinary round sets the time */
    int64_t delay_ms;  /* between two passes over all inputs */
    jobq_slice cursor; /* the key at which the current pass continues, or absent */
} jobq__aside_retry;

/* Adds the key that jobq__aside_retry_load needs to the transaction's next read. */
void jobq__aside_prefetch(jobq__txn *txn);
jobq__aside_retry jobq__aside_retry_load(jobq__txn *txn);
bool jobq__aside_retry_is_due(const jobq__txn *txn, const jobq__aside_retry *retry);
/* Reads the next page into `inputs_out`, which has room for JOBQ__ASIDE_PAGE. Returns how many
 * inputs it has. *next_out is the key at which the following page starts, or absent. */
size_t jobq__aside_read(jobq__txn *txn, const jobq__aside_retry *retry, jobq__input *inputs_out,
                        jobq_slice *next_out);
/* Ends a round that has retried inputs. `next` is the first key that it has not handled, or a NULL
 * slice if the pass is complete. */
void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next);
/* Ends any other round, and schedules the next retry if one is needed. `has_set_aside` says whether
 * this round has set an input aside. */
void jobq__aside_end_ordinary_round(jobq__txn *txn, jobq__aside_retry retry, bool has_set_aside);
/* Starts a new pass at once. Call it after repairing something that may have made inputs fail. */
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
