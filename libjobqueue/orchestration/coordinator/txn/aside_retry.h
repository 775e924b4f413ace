/* SPDX-License-Identifier: MIT
 *
 * Decides when to retry the set-aside inputs.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_RETRY_H
#define JOBQ_ORCHESTRATION_COORDINATOR_TXN_ASIDE_RETRY_H

#include "orchestration/coordinator/txn/aside.h"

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
