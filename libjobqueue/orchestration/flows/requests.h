/* SPDX-License-Identifier: MIT
 *
 * Applies the requests that clients send to a flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_REQUESTS_H
#define JOBQ_ORCHESTRATION_FLOWS_REQUESTS_H

#include "orchestration/flows/updater.h"

/* Handles the types JOBQ__FLOW_EVENT_CHUNK to _ADD. The caller stores the changed flow. */
void jobq__flow_apply_request(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                              const jobq__flow_event *event);

#endif
