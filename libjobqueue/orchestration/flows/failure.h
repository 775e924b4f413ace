/* SPDX-License-Identifier: MIT
 *
 * The cause of a flow's failure. The flow keeps a copy, because the dead job may be deleted.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FAILURE_H
#define JOBQ_ORCHESTRATION_FLOWS_FAILURE_H

#include "orchestration/flows/format.h"

/* Returns the start of a job's last error as "Class: message". For a dead job without an error it
 * returns the reason, and for other jobs an absent slice. */
jobq_slice jobq__failure_text(jobq__txn *txn, const jobq_record *job);
/* Describes the member of a DEAD or CLEARED event. This reads its job from the store. */
jobq__flow_failure jobq__failure_read(jobq__txn *txn, const jobq__flow_event *event);
/* Returns the encoded job with the failure added to its context. Keys that the job has are kept. */
jobq_slice jobq__failure_attach(jobq__txn *txn, const jobq__flow_failure *failure, jobq_push push);

#endif
