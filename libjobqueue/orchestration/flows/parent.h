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
enum { JOBQ__MIN_WATCH_MS = 60000 };

/* Returns the key JOBQ__KEY_MARKER or JOBQ__KEY_REPORT of a flow, as a slice of `out`. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* The report is a record with one outcome for each member. RUNNING means that the child has not
 * ended, or was withdrawn. The decoded outcome points into the input. */
void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome);
jobq_step jobq__child_outcome_decode(jobq__decoder *in);
/* Appends the report of the flow as it is now. */
void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out);

/* Returns 1 if the parent is alive and still wants the flow's members, 0 or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);
/* Withdraws a flow: cancels it because its parent no longer wants it. If the parent continues after
 * all, it reopens the flow. Returns 0 or an error code. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);
/* Withdraws the flows of a job that was just cancelled, and returns whether it had any. Errors are
 * ignored, because the flows also check their parent themselves. */
bool jobq__calls_withdraw(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                          bool hard);
/* Sets the timer of the next such check. The transaction must have the claim. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

/* Returns the stored result of a child, or one with an error if the report has no room. */
jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored);
/* Copies the cause of a DEAD or CLEARED event, because the dead job may be deleted. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);
/* These run the tasks REPORT and WATCH. They return false if the round has no time for them. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);

#endif
