/* SPDX-License-Identifier: MIT
 *
 * Settlements, which the core decides and `exchange` applies.
 */
#ifndef JOBQ_DRIVER_INTERFACE_SETTLEMENT_H
#define JOBQ_DRIVER_INTERFACE_SETTLEMENT_H

#include "driver/interface/push.h"
#include "driver/interface/record.h"

enum {
    JOBQ_OP_DONE,    /* delete the job, or retain it as done with `stored_result` if keep_ms > 0 */
    JOBQ_OP_RETRY,   /* make the job available again after delay_ms, with the given counters */
    JOBQ_OP_REQUEUE, /* undo the reservation; position and counters (except deliveries) stay */
    /* Mark the job dead with the given reason and release its unique key. If keep_ms > 0, the job
     * can be retried for that long and is then purged by maintenance. With a cancel request, which
     * the worker may not have seen yet, the reason is JOBQ_REASON_CANCELLED instead. */
    JOBQ_OP_DEAD,
    JOBQ_OP_FREE_KEY, /* release the unique key; the job stays reserved under the same token */
    JOBQ_OP_PROGRESS, /* store `stored_result` as progress; the job stays reserved */
    JOBQ_OP_STARTED,  /* add JOBQ_ADMISSION_STARTED, for rate limits; the job stays reserved */
    JOBQ_OP_BLOCK     /* undo the reservation and make the job wait for an admission */
};

/* A change to a reserved job. */
typedef struct {
    jobq_lease_token token; /* the change applies only if this reservation is still valid */
    jobq_slice id, queue;
    uint8_t op; /* JOBQ_OP_* */

    /* The arguments, with the values of `op` that use them: */
    uint8_t reason;      /* DEAD: why */
    uint8_t priority;    /* RETRY with a body: the new priority */
    bool keep_tombstone; /* DONE with keep_ms: drop the body and retain the id for deduplication */
    /* RETRY: the job waits for a value such as a signal (attachments.h), and delay_ms is its
     * timeout. If the value has already arrived, the job is not delayed. */
    bool awaits;
    int64_t delay_ms;         /* RETRY */
    int64_t keep_ms;          /* DONE, DEAD: how long the job is retained */
    jobq_counters counters;   /* RETRY, DEAD: the new values (deliveries is ignored) */
    jobq_slice error;         /* replaces the last error; absent = keep the stored one */
    jobq_slice history;       /* appended, the last 10 are kept; absent = none */
    jobq_slice stored_result; /* DONE with keep_ms, DEAD, PROGRESS: opaque result or progress */
    /* BLOCK, or RETRY with a body: the job's new group; absent = unchanged. The job loses its
     * admission in the old one. */
    jobq_slice group;
    /* RETRY: if `body` is present, it replaces the job's, and so do `header` and `priority`. */
    jobq_slice header, body;
    /* May be NULL. It is inserted atomically with a successful settlement, unless its id already
     * exists. */
    const struct jobq_push *failure_hook;

    /* Output: 0, or why nothing changed: JOBQ_ELEASE, JOBQ_EINVAL (the store rejected a value) or
     * JOBQ_EBUSY (see jobq_exchange.skip_locked). */
    int result;
} jobq_settlement;

#endif
