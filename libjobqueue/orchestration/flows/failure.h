/* SPDX-License-Identifier: MIT
 *
 * Records why a flow (a chain, batch or graph) has failed. The flow keeps a copy of the error,
 * because the dead job may be deleted.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FAILURE_H
#define JOBQ_ORCHESTRATION_FLOWS_FAILURE_H

#include "orchestration/flows/format.h"

/* Returns the start of a job's last error as "Class: message". For a dead job without an error it
 * returns the reason, and for other jobs an absent slice. */
jobq_slice jobq__failure_text(jobq__txn *txn, const jobq_record *job);
/* Returns the id, name and error of the job that has died (a DEAD event) or was deleted (CLEARED).
 * It reads a dead job from the store, and also saves that job's tags and arguments with the
 * flow. */
jobq__flow_failure jobq__failure_capture(jobq__txn *txn, const jobq__flow_event *event);
/* Returns `push`, the flow's `catch` callback, encoded with the failure in its context. Context
 * keys that it already has keep their values. */
jobq_slice jobq__failure_attach(jobq__txn *txn, const jobq__flow_failure *failure, jobq_push push);

#endif
