/* SPDX-License-Identifier: MIT
 *
 * Wakes a job when the child jobs that it waits for have ended. See also doc/internals/steps.md.
 *
 * A job, the "parent", can start a batch of child jobs and wait for them. In identifiers, both
 * `call` and `flow` mean that batch. Its state and counters (`summary`) are stored in the parent's
 * queue (`home`).
 *
 * Parent and batch communicate through the parent's attachments, the key-value pairs that are
 * stored with a job:
 *
 * 1. The parent writes a "marker", which says that it waits for this batch, and is suspended.
 * 2. When all children have ended, jobq__parent_report replaces the marker by the "report",
 *    which lists their results and errors (child_outcomes.h). That write wakes the parent.
 *
 * If the parent ends or deletes the marker first, the children are cancelled (withdraw.h).
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_PARENT_H
#define JOBQ_ORCHESTRATION_FLOWS_PARENT_H

#include "orchestration/flows/child_outcomes.h"
#include "orchestration/flows/updater.h"
#include "orchestration/steps/record.h"

/* Returns the key of a batch's marker or report, as a slice of `out`. `key_type` is
 * JOBQ__KEY_MARKER or JOBQ__KEY_REPORT, and `flow` is the batch's id.
 *
 * A retried parent can reopen its batch, which increments `generation`. That number is part of the
 * key, so a late report from before the retry is ignored. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* Writes the report of a finished batch, which wakes the parent. tasks.c calls it. Returns false if
 * the updater's transaction has used up its time; it must then be called again in a later one. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);

/* Returns 1 if the parent is alive and still has its marker, 0 if not, or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);

#endif
