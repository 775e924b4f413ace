/* SPDX-License-Identifier: MIT
 *
 * A dead-letter area, with automatic retries, for a queue's background work on limits, schedules,
 * chains and batches.
 *
 * That work runs in transactions called "rounds" (../round.h). A round's "inputs" are due timers
 * and events such as "this job is done". One input that always fails, such as the timer of a
 * damaged schedule, would hold up all the others. It is therefore "set aside": moved to a key of
 * its own in the queue's key-value map, and tried again after a backoff.
 *
 * Each round uses this file as follows:
 *
 * 1. It loads the queue's jobq__aside_retry, which says when to retry.
 * 2. If that is due, it is a "retry round", and takes a page of set-aside inputs instead of new
 *    ones. Otherwise it is an "ordinary round".
 * 3. It processes its inputs, and calls jobq__aside_update for each.
 * 4. It calls the jobq__aside_end_* function for its kind. These make an ordinary round follow each
 *    retry round, so that new inputs do not starve.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_H

#include "orchestration/coordinator/txn/round.h"

/* The most inputs in one retry round, and the buffer size for jobq__input_describe. */
enum { JOBQ__ASIDE_PAGE = 100, JOBQ__INPUT_TEXT_SIZE = 300 };

/* When and where to continue retrying a queue's set-aside inputs. It is stored while any remain. */
typedef struct {
    bool exists;       /* false if the queue has no such record */
    int64_t at_ms;     /* the next retry; 0 = the next ordinary round sets the time */
    int64_t delay_ms;  /* the backoff between the last page and starting over */
    jobq_slice cursor; /* the key at which the next page starts; a NULL slice for the first page */
} jobq__aside_retry;

/* ---- starting a round ------------------------------------------------------------------------ */

/* Adds the key that jobq__aside_retry_load needs to the transaction's next read. */
void jobq__aside_prefetch(jobq__txn *txn);
/* Returns the stored record. If it is missing or damaged, the result is one that is not due. */
jobq__aside_retry jobq__aside_retry_load(jobq__txn *txn);
/* Whether this is to be a retry round. */
bool jobq__aside_retry_is_due(const jobq__txn *txn, const jobq__aside_retry *retry);
/* Reads the next page into `inputs_out`, which has room for JOBQ__ASIDE_PAGE. Returns how many
 * inputs it has. *next_out is the key at which the following page starts, or a NULL slice. */
size_t jobq__aside_read(jobq__txn *txn, const jobq__aside_retry *retry, jobq__input *inputs_out,
                        jobq_slice *next_out);

/* ---- ending a round -------------------------------------------------------------------------- */

/* Sets the input aside if it has failed, that is, if input->problem has an error message. If a
 * retried input has succeeded, deletes its stored copy. `position` is its index in the round. */
void jobq__aside_update(jobq__txn *txn, const jobq__input *input, size_t position);
/* Ends a retry round. `next` is the first key that it has not handled, or a NULL slice if it has
 * reached the end. */
void jobq__aside_end_retry(jobq__txn *txn, jobq__aside_retry retry, jobq_slice next);
/* Ends an ordinary round, and schedules the next retry if one is needed. `has_set_aside` says
 * whether this round has set an input aside. */
void jobq__aside_end_ordinary_round(jobq__txn *txn, jobq__aside_retry retry, bool has_set_aside);

/* ---- repair and diagnosis -------------------------------------------------------------------- */

/* Skips the backoff, and starts over at the first page. Call it after repairing something that may
 * have made inputs fail. */
void jobq__aside_retry_now(jobq__txn *txn);
/* Deletes the set-aside inputs that cannot be decoded, as many as fit into one commit. This is part
 * of clearing a queue. Returns 0 or an error code. */
int jobq__aside_delete_unreadable(jobq__store *store, jobq_slice queue);

/* Decodes a set-aside input from its key and value. Returns false if it is unreadable. */
bool jobq__aside_decode(jobq_kv stored, jobq__input *input_out);
/* Names the input and what it concerns, as in `a timer of schedule "report"`. */
void jobq__input_describe(const jobq__input *input, char out[JOBQ__INPUT_TEXT_SIZE]);

#endif
