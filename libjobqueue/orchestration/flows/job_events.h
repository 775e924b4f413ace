/* SPDX-License-Identifier: MIT
 *
 * Updates a flow when one of its jobs is done or dead, or was retried or deleted.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_JOB_EVENTS_H
#define JOBQ_ORCHESTRATION_FLOWS_JOB_EVENTS_H

#include "orchestration/flows/updater.h"

/* Adds the keys that applying the event will need to the transaction's next read. Does nothing
 * if the event is not about a job. */
void jobq__flow_prefetch_job_event(jobq__txn *txn, const jobq__flow_event *event);

/* Updates the flow's counters and results. Follow-up work, such as pushing the next job of a
 * chain, is added to the updater's tasks. */
void jobq__flow_apply_job_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                const jobq__flow_event *event);

#endif
