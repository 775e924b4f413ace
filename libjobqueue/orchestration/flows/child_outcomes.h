/* SPDX-License-Identifier: MIT
 *
 * The outcomes of child jobs, and the report that lists them.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_CHILD_OUTCOMES_H
#define JOBQ_ORCHESTRATION_FLOWS_CHILD_OUTCOMES_H

#include <jobqueue/steps.h>

#include "orchestration/flows/format.h"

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

#endif
