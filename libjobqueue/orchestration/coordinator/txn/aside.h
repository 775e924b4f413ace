/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area for a round's inputs. One that always fails, such as the timer of a damaged
 * schedule, would hold up all others. It is therefore moved to a key of its own, together with its
 * error message, and retried after a backoff.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H

#include "orchestration/coordinator/txn/round_data.h"

/* ---- the stored inputs ----------------------------------------------------------------------- */

enum { JOBQ__ASIDE_PAGE = 100 };

/* Sets the input aside if it has failed, that is, if input->problem has an error message. If a
 * retried input has succeeded, deletes its stored copy. `position`, the input's index in the round,
 * makes its key unique. */
void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position);

/* Reads up to JOBQ__ASIDE_PAGE inputs, and returns their number. It starts at the key `cursor`, or
 * at the first input if that is a NULL slice. *next_out is the next page's cursor, or a NULL slice
 * after the last page. */
size_t jobq__aside_read(jobq__txn *txn, jobq_slice cursor, jobq__input *inputs_out,
                        jobq_slice *next_out);
/* Returns false if the input is unreadable. */
bool jobq__aside_decode(jobq_kv stored, jobq__input *input_out);

/* Deletes the set-aside inputs that cannot be decoded, as many as fit into one commit. This is part
 * of clearing a queue. */
int jobq__aside_delete_unreadable(jobq__store *store, jobq_slice queue);

/* ---- when to retry them ---------------------------------------------------------------------- */

/* When and where to continue retrying a queue's set-aside inputs. It is stored while any remain. */
typedef struct {
    bool exists;       /* false if the queue has no such record */
    int64_t at_ms;     /* the next retry; 0 = the next ordinary round sets the time */
    int64_t delay_ms;  /* the backoff between the last page and starting over */
    jobq_slice cursor; /* the key at which the next page starts; a NULL slice for the first page */
} jobq__aside_retry;

/* Adds the key that jobq__aside_retry_load needs to the transaction's next read. */
void jobq__aside_prefetch(jobq__txn *txn);
/* Returns the stored record. If it is missing or damaged, the result is one that is not due. */
jobq__aside_retry jobq__aside_retry_load(jobq__txn *txn);
/* Whether this is to be a retry round, which takes set-aside inputs instead of new ones. */
bool jobq__aside_retry_is_due(const jobq__txn *txn, const jobq__aside_retry *retry);

/* Ends a retry round. `next` is the first key that it has not handled, or a NULL slice if it has
 * reached the end. */
void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next);
/* Ends an ordinary round, and schedules the next retry if one is needed. `has_set_aside` says
 * whether this round has set an input aside. */
void jobq__aside_end_ordinary_round(jobq__txn *txn, jobq__aside_retry retry, bool has_set_aside);

/* Skips the backoff, and starts over at the first page. Call it after repairing something that may
 * have made inputs fail. */
void jobq__aside_retry_now(jobq__txn *txn);

#endif
