/* SPDX-License-Identifier: MIT
 *
 * Cancels the members of a stopped flow: removes the waiting ones, and asks the running ones to
 * stop. None can start meanwhile (start_check.h).
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_CANCEL_MEMBERS_H
#define JOBQ_ORCHESTRATION_FLOWS_CANCEL_MEMBERS_H

#include "orchestration/flows/updater.h"

/* Makes each queue of a stopped flow cancel the members that it has. */
void jobq__cancel_members_start(jobq__flow_updater *updater, const jobq__flow_summary *summary);
/* Cancels more members, from the progress in a due timer. It reads the flow's state from the
 * transaction, so the caller must have written its changes to that state first. */
void jobq__cancel_members_continue(jobq__flow_updater *updater, jobq_slice timer_payload);

#endif
