/* SPDX-License-Identifier: MIT
 *
 * Links a flow to the job that has called its members as children (doc/internals/steps.md). Such a
 * flow is a batch whose home is the parent's queue. The link consists of two attachments of the
 * parent: a marker, which exists while the parent wants the children, and the report, which
 * replaces the marker once all children have ended.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_PARENT_H
#define JOBQ_ORCHESTRATION_FLOWS_PARENT_H

#include "core/job/cancel.h"
#include "orchestration/flows/pass.h"
#include "orchestration/steps/record.h"

enum { JOBQ__CALL_MAX_CHILDREN = 10000, JOBQ__CALL_MAX_RESULT_BYTES = 4 << 20 };

/* Returns the key JOBQ__KEY_MARKER or JOBQ__KEY_REPORT of a flow, as a slice of `out`. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char letter, jobq_slice flow);

/* The report is a record with one outcome for each member. RUNNING means that the child must be
 * pushed again. The decoded outcome points into the input. */
void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome);
jobq_step jobq__child_outcome_decode(jobq__decoder *in);
/* The error class of a child that is done, but whose result is not available. */
#define JOBQ__RESULT_LOST "result_lost"

/* Returns 1 if the parent is alive and still wants the flow's members, 0 or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);
/* Withdraws a flow: cancels it because its parent no longer wants it. If the parent continues after
 * all, it pushes the unfinished children again. Returns 0 or an error code. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, bool hard);
/* Withdraws the flows of a job that was just cancelled, and returns whether it had any. Errors are
 * ignored, because the flows also check their parent themselves. */
bool jobq__calls_withdraw(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                          bool hard);
/* Sets the timer of the next such check. The transaction must have the claim. */
void jobq__parent_watch_later(jobq__txn *txn, const jobq__flow_summary *summary);

/* Returns the stored result of a child, or one with an error if the report has no room. */
jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored);
/* Copies the cause of a DEAD or CLEARED event, because the dead job may be deleted. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);
/* These run the tasks REPORT and WATCH. They return false if the round has no time for them. */
bool jobq__parent_report(jobq__flow_pass *pass, const jobq__task *task);
bool jobq__parent_watch(jobq__flow_pass *pass, jobq__live_flow *flow);

#endif
