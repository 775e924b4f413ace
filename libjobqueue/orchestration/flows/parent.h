/* SPDX-License-Identifier: MIT
 *
 * Connects a flow of child jobs to its parent, through the parent's attachments:
 *
 * 1. The parent writes a marker, which says that it waits for this flow, and is suspended.
 * 2. When all children have ended, jobq__parent_report replaces the marker by the report, which
 *    lists their results and errors. That write wakes the parent.
 *
 * If the parent ends or deletes the marker first, the flow is withdrawn.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_PARENT_H
#define JOBQ_ORCHESTRATION_FLOWS_PARENT_H

#include "orchestration/flows/child_outcomes.h"
#include "orchestration/flows/updater.h"
#include "orchestration/steps/record.h"

/* Returns the key of a flow's marker or report, as a slice of `out`. `key_type` is JOBQ__KEY_MARKER
 * or JOBQ__KEY_REPORT. The generation is part of the key, so that a late report from before the
 * parent's retry is ignored. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* Writes the report of a finished flow, or sets a timer to try again after an error. Returns false
 * if the round has used up its time, so that a later one must repeat the call. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);

/* Returns 1 if the parent is alive and still has its marker, 0 if not, or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);

#endif
