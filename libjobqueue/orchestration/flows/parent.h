/* SPDX-License-Identifier: MIT
 *
 * Connects child jobs with their parent, the job that has started them and waits for them. See also
 * doc/internals/steps.md.
 *
 * Suppose that a handler starts three `resize` jobs and waits for their results. That is one
 * "call", and the three children form a batch. Parent and batch communicate through key-value pairs
 * that are stored with the parent:
 *
 * 1. The parent writes a "marker", which says that it waits for this batch, and is suspended.
 * 2. Each child's result or error is saved when that child ends.
 * 3. After the last child, a "report" of all outcomes replaces the marker, and wakes the parent.
 *
 * Identifiers call the batch a flow, the general term for batches, chains and graphs. Its state and
 * counters (`summary`) are stored in the parent's queue (`home`), and `txn` is a transaction on
 * that queue.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_PARENT_H
#define JOBQ_ORCHESTRATION_FLOWS_PARENT_H

#include "orchestration/cancel.h"
#include "orchestration/flows/updater.h"
#include "orchestration/steps/record.h"

enum { JOBQ__CALL_MAX_CHILDREN = 10000, JOBQ__CALL_MAX_RESULT_BYTES = 4 << 20 };
/* The shortest interval between the periodic checks of whether a parent still waits. */
enum { JOBQ__MIN_WATCH_MS = 60000 };

/* Returns the key of a batch's marker or report, as a slice of `out`. `key_type` is
 * JOBQ__KEY_MARKER or JOBQ__KEY_REPORT, and `flow` is the batch's id.
 *
 * A retried parent can reopen its batch, which increments `generation`. That number is part of the
 * key, so a late report from before the retry is ignored. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* ---- when a child ends ----------------------------------------------------------------------- */

/* Counts a child's encoded result towards JOBQ__CALL_MAX_RESULT_BYTES. Returns what the caller must
 * save: `stored` if it fits, and otherwise a result that has an error instead of the value. */
jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored);
/* Saves why a child has died or was deleted, because its job may be gone by the time the report is
 * written. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);

/* ---- reporting to the parent ----------------------------------------------------------------- */

/* Appends one child's result or error to a report. The type is jobq_step because a child counts as
 * a step of the parent's handler. Its state is RUNNING if the child has not ended, or was cancelled
 * because the parent stopped waiting. */
void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome);
/* Reads the next child's outcome from a report. The result points into the input. */
jobq_step jobq__child_outcome_decode(jobq__decoder *in);
/* Appends a whole report, with the current outcome of every child. */
void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out);
/* Writes the report of a finished batch, which wakes the parent. tasks.c calls it. Returns false if
 * the updater's transaction has used up its time; it must then be called again in a later one. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);

/* ---- when the parent stops waiting ----------------------------------------------------------- */

/* Returns 1 if the parent is alive and still has its marker, 0 if not, or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);
/* "Withdraws" a batch: cancels it because its parent no longer waits. `hard` also interrupts
 * running children. If the parent continues after all, it reopens the batch. Returns 0 or an error
 * code. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);
/* Withdraws the batches of a job that was just cancelled, and returns whether it had any. Errors
 * are ignored, because jobq__parent_watch withdraws the batches later anyway. */
bool jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard);
/* A parent can end without withdrawing its batch. This periodic check withdraws the batch in that
 * case, and schedules the next check. The caller and result are as for jobq__parent_report. */
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Schedules that check for the batch `id` in `ms` milliseconds. `txn` must hold the queue's
 * lock. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

#endif
