/* SPDX-License-Identifier: MIT
 *
 * Cancels the members of a stopped flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_SWEEP_H
#define JOBQ_ORCHESTRATION_FLOWS_SWEEP_H

#include "orchestration/flows/pass.h"

/* Makes each queue of a stopped flow cancel the members that it has. */
void jobq__sweeps_start(jobq__flow_pass *pass, const jobq__flow_summary *summary);
/* Continues the sweep of a timer that is due. Call it after the summaries have been stored. */
void jobq__sweep_continue(jobq__flow_pass *pass, jobq_slice subject);

#endif
