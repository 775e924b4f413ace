/* SPDX-License-Identifier: MIT
 *
 * Records why a flow has failed, and passes that to its `catch` callback. The flow keeps a copy of
 * the first error, because the dead job may be deleted.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FAILURE_H
#define JOBQ_ORCHESTRATION_FLOWS_FAILURE_H

#include "orchestration/flows/format.h"

/* Returns a job's last error for display, such as "RuntimeException: card declined". A long one is
 * cut off. Without an error, the result is the reason why the job is dead, such as "cancelled", or
 * a NULL slice if the job is not dead. */
jobq_slice jobq__failure_text(jobq__txn *txn, const jobq_record *job);

/* Called at a flow's first failure, when `event` reports that one of its jobs has died or was
 * deleted. Returns the description that the flow keeps: the job's id and an error, and for a dead
 * job also its name. */
jobq__flow_failure jobq__failure_capture(jobq__txn *txn, const jobq__flow_event *event);

/* Prepares the job that runs the flow's `catch` callback. `push` describes that job. Returns it
 * encoded, with failed_job_id, failed_key, failed_name and failed_error added to its context.
 * Keys that it already has keep their values. */
jobq_slice jobq__failure_attach(jobq__txn *txn, const jobq__flow_failure *failure, jobq_push push);

#endif
