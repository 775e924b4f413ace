/* SPDX-License-Identifier: MIT
 *
 * The parameters of `exchange`, which settles finished jobs and reserves new ones in one round
 * trip.
 */
#ifndef JOBQ_DRIVER_INTERFACE_EXCHANGE_H
#define JOBQ_DRIVER_INTERFACE_EXCHANGE_H

#include "driver/interface/journal.h"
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

typedef struct {
    jobq_slice worker; /* the id that the worker registered with renew */
    int64_t lease_ms;  /* requested lease duration */

    /* The jobs to settle: */
    jobq_settlement *settle;
    size_t settle_count;
    /* The settlements must not wait for another transaction's row lock. If they meet one, the
     * driver fails with JOBQ_EBUSY and sets `found_lock`. The store layer then applies all but the
     * locked settlements, whose result is JOBQ_EBUSY. */
    bool skip_locked;

    /* The jobs to reserve: */
    const jobq_slice *queues; /* in priority order; none = settle only */
    size_t queue_count;
    size_t want;                 /* maximum number of jobs to reserve */
    size_t want_rescued;         /* maximum number of rescued jobs among them */
    size_t want_bytes;           /* stop after this many body bytes, but reserve at least one job */
    jobq_batch *out;             /* receives the reserved jobs in execution order */
    bool want_ready_jobs_locked; /* compute ready_jobs_locked even if that costs a query */

    /* If running_count > 0, replace the running list, as durably as the settlements and without
     * extending the lease. Do not store it before the settlements: it omits the settled jobs, so if
     * the worker died in between, their attempts would not be counted. */
    const jobq_lease_token *running;
    size_t running_count;
    /* NULL, or one zeroed element per queue for the driver to fill, even if `want` is 0. */
    jobq_queue_status *status;

    /* Output: */
    /* The running list was stored. False if the worker has no record, or if any of its jobs were
     * rescued since its last renewal: the caller must then not start the listed jobs. */
    bool running_stored;
    int64_t now_ms;      /* store clock */
    int64_t next_due_ms; /* store time at which maintenance is next due, 0 = unknown */
    int64_t control_version;
    bool settled;    /* after an error: whether the settlements were committed anyway */
    bool found_lock; /* a settlement met a row lock; see skip_locked */
    /* The queues are known to have no more ready jobs, which saves the caller a poll. */
    bool exhausted;
    /* Nothing was reserved because another transaction has locked the ready jobs. The caller must
     * not treat the queues as empty. */
    bool ready_jobs_locked;
} jobq_exchange;

#endif
