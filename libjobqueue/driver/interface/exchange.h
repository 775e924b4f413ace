/* SPDX-License-Identifier: MIT
 *
 * The parameters of `exchange`, which settles finished jobs and reserves new ones in one round
 * trip.
 */
#ifndef JOBQ_DRIVER_INTERFACE_EXCHANGE_H
#define JOBQ_DRIVER_INTERFACE_EXCHANGE_H

#include "driver/interface/queue_status.h"
#include "driver/interface/settlement.h"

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
