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

#include "orchestration/cancel.h"
#include "orchestration/flows/format.h"
#include "orchestration/flows/updater.h"
#include "orchestration/steps/record.h"

#include <jobqueue/steps.h>

/* ---- the outcomes of child jobs -------------------------------------------------------------- */

enum { JOBQ__CALL_MAX_CHILDREN = 10000, JOBQ__CALL_MAX_RESULT_BYTES = 4 << 20 };

/* Counts a child's encoded result towards JOBQ__CALL_MAX_RESULT_BYTES. Returns what the caller must
 * save: `stored` if it fits, and otherwise a result that has an error instead of the value. */
jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored);
/* Saves why a child has died or was deleted, because its job may be gone by the time the report is
 * written. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);

/* Appends one child's result or error to a report. Its state is RUNNING if the child has not ended,
 * or was cancelled because the parent stopped waiting. */
void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome);
/* Reads the next child's outcome from a report. The result points into the input. */
jobq_step jobq__child_outcome_decode(jobq__decoder *in);
/* Appends a whole report, with the current outcome of every child. */
void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out);

/* ---- reporting to the parent ----------------------------------------------------------------- */

/* Returns the key of a flow's marker or report, as a slice of `out`. `key_type` is JOBQ__KEY_MARKER
 * or JOBQ__KEY_REPORT. The generation is part of the key, so that a late report from before the
 * parent's retry is ignored. */
jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation);

/* Adds the task that writes the report of a flow which has finished in this round. */
void jobq__parent_schedule_report(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Writes the report of a finished flow, or sets a timer to try again after an error. Returns false
 * if the round has used up its time, so that a later one must repeat the call. */
bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task);

/* Returns 1 if the parent is alive and still has its marker, 0 if not, or an error code. */
int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary);

/* ---- withdrawing ----------------------------------------------------------------------------- */

/* The shortest interval between the periodic checks of whether a parent still waits. */
enum { JOBQ__MIN_WATCH_MS = 60000 };

/* `hard` also interrupts running children. */
int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard);

/* The calls for which a job waits. A deletion removes the job's markers, so they are read first. */
typedef struct {
    jobq__cancelled_job job;
    jobq_attachments markers; /* among the job's other attachments */
    jobq_batch memory;
} jobq__open_calls;

/* These ignore errors, because jobq__parent_watch withdraws the batches later anyway. */

/* Returns whether the job has open calls. Only then must `out` be freed. */
bool jobq__open_calls_read(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                           jobq__open_calls *out);
/* Call this only once the job has ended or has a request to. A withdrawn flow wakes its parent,
 * which would otherwise restart the children as after a retry. */
void jobq__open_calls_withdraw(jobq__store *store, const jobq__open_calls *calls, bool hard);
void jobq__open_calls_free(jobq__open_calls *calls);
/* Does all three for a job that was just cancelled. */
void jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard);
/* The periodic check, which also schedules the next one. Returns false if the round has used up its
 * time; it must then be called again in a later one. */
bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Schedules that check for the flow `id`. `txn` must have the claim. */
void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms);

#endif
