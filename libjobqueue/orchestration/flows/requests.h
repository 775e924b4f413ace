/* SPDX-License-Identifier: MIT
 *
 * Applies the requests that clients send to a flow (a chain, batch or graph of jobs), such as
 * "add this job" or "cancel". advance.c calls this in the queue that stores the flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_REQUESTS_H
#define JOBQ_ORCHESTRATION_FLOWS_REQUESTS_H

#include "orchestration/flows/updater.h"

/* Handles the events that report on the creation of a large flow, cancel a flow, or add a job to it
 * (JOBQ__FLOW_EVENT_CHUNK to _ADD in format/event.h). The caller stores the changed flow. */
void jobq__flow_apply_request(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                              const jobq__flow_event *event);

#endif
