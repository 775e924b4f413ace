/* SPDX-License-Identifier: MIT
 *
 * Applies one event to a flow in its home queue: news about a member, or a client's request.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_APPLY_H
#define JOBQ_ORCHESTRATION_FLOWS_APPLY_H

#include "orchestration/flows/updater.h"

/* Adds the keys that applying the event will need to the transaction's next read. Does nothing
 * if the event is not about a job. */
void jobq__flow_prefetch_job_event(jobq__txn *txn, const jobq__flow_event *event);

/* Updates the flow's counters and results. Follow-up work, such as pushing the next job of a
 * chain, is added to the updater's tasks. */
void jobq__flow_apply_job_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                const jobq__flow_event *event);

/* Handles the types JOBQ__FLOW_EVENT_CHUNK to _ADD. The caller stores the changed flow. */
void jobq__flow_apply_request(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                              const jobq__flow_event *event);

#endif
