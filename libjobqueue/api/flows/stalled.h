/* SPDX-License-Identifier: MIT
 *
 * Decides whether an unfinished flow (a chain, batch or graph of jobs) is stalled: nothing will
 * advance it unless an operator acts.
 */
#ifndef JOBQ_API_FLOWS_STALLED_H
#define JOBQ_API_FLOWS_STALLED_H

#include "core/workers.h"
#include "orchestration/flows/format.h"

/* The context of a check. It can be reused for all flows that are stored with the same queue. */
typedef struct {
    jobq__txn *txn; /* a transaction on that queue, which provides memory and receives errors */
    const jobq_workers *workers;      /* the store's workers */
    struct jobq__stall_queue *queues; /* a private cache; NULL at first */
} jobq__stall_check;

/* `summary` is the flow's stored state. If the flow is stalled, *waits_for_out is a queue that
 * needs a worker, or a NULL slice if the flow's jobs are missing. Returns false after an error. */
bool jobq__flow_is_stalled(jobq__stall_check *check, const jobq__flow_summary *summary,
                           jobq_slice *waits_for_out);

#endif
