/* SPDX-License-Identifier: MIT
 *
 * Decides whether an unfinished flow is stalled.
 */
#ifndef JOBQ_API_FLOWS_STALLED_H
#define JOBQ_API_FLOWS_STALLED_H

#include "core/workers.h"
#include "orchestration/flows/format.h"

/* Can be reused for all flows of one home queue. */
typedef struct {
    jobq__txn *txn;
    const jobq_workers *workers;
    struct jobq__stall_queue *queues; /* a cache; NULL at first */
} jobq__stall_check;

/* If the flow is stalled, *waits_for_out is a queue that needs a worker, or a NULL slice if the
 * flow's jobs are missing. Returns false after an error. */
bool jobq__flow_is_stalled(jobq__stall_check *check, const jobq__flow_summary *summary,
                           jobq_slice *waits_for_out);

#endif
