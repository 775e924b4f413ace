/* SPDX-License-Identifier: MIT
 *
 * Connects child jobs with the job that has started ("called") them and waits for them, their
 * parent. See also doc/internals/steps.md.
 *
 * The children of one call form a batch, a kind of flow, which is stored in the parent's queue
 * (`home`). The link consists of two key-value pairs that are attached to the parent. The "marker"
 * exists while the parent wants the children. The "report" has their outcomes, and replaces the
 * marker once all have ended. `generation` counts how often a retried parent has reopened the flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_PARENT_H
#define JOBQ_ORCHESTRATION_FLOWS_PARENT_H

#include "orchestration/cancel.h"
#include "orchestration/flows/updater.h"
#include "orchestration/steps/record.h"

enum { JOBQ__CALL_MAX_CHILDREN = 10000, JOBQ__CALL_MAX_RESULT_BYTES = 4 << 20 };
enum { JOBQ__MIN_WATCH_MS = 60000 }; /* the shortest regular interval of jobq__parent_watch */

/* Returns the key JOBQ__KEY_MARKER or JOBQ__KEY_REPORT of a flow, as a slice of `out`. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* The report has one outcome for each child. The state RUNNING means that the child has not ended,
 * or was cancelled because the parent stopped waiting. A decoded outcome points into the input. */
void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome);
jobq_step jobq__child_outcome_decode(jobq__decoder *in);
/* Appends the report of the flow as it is now. */
void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out);

/* Returns 1 if the parent is alive and still wants the children, 0 if not, or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);
/* Withdraws a flow: cancels it because its parent no longer wants it. `hard` also interrupts
 * running children. If the parent continues after all, it reopens the flow. Returns 0 or an error
 * code. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);
/* Withdraws the flows of a job that was just cancelled, and returns whether it had any. Errors are
 * ignored, because the flows also check their parent themselves. */
bool jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard);
/* Makes jobq__parent_watch run for the flow `id` in `ms`. `txn` must hold the queue's lock. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

/* Counts a child's encoded result towards JOBQ__CALL_MAX_RESULT_BYTES, and returns it. If it does
 * not fit, returns a result with an error instead. */
jobq_slice jobq__child_result_reserve(jobq__txn *txn, jobq__flow_summary *summary,
                                      jobq_slice stored);
/* Saves for the report why a child has died or was deleted. The job may be gone by then. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);

/* tasks.c calls the next two functions. They return false if the transaction has used up its time,
 * and must then be called again in a later one. */

/* Writes the report of a finished flow, which wakes the parent. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);
/* Withdraws the flow if its parent no longer waits, and schedules the next such check. */
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);

#endif
