/* SPDX-License-Identifier: MIT
 *
 * Cancels the jobs ("members") of a chain, batch or graph that has been stopped. A flow can be
 * large, so the work is spread over several rounds of the coordinator (coordinator/round.h), and
 * its progress is saved in a timer.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_CANCEL_MEMBERS_H
#define JOBQ_ORCHESTRATION_FLOWS_CANCEL_MEMBERS_H

#include "orchestration/flows/updater.h"

/* Makes each queue of a stopped flow cancel the members that it has. */
void jobq__cancel_members_start(jobq__flow_updater *updater, const jobq__flow_summary *summary);
/* Continues from the progress in a due timer's subject. Call it after the flows were stored. */
void jobq__cancel_members_continue(jobq__flow_updater *updater, jobq_slice subject);

#endif
