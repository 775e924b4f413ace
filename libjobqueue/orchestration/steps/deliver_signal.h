/* SPDX-License-Identifier: MIT
 *
 * Stores a signal among a job's attachments, which wakes the job if it is waiting for it.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_DELIVER_SIGNAL_H
#define JOBQ_ORCHESTRATION_STEPS_DELIVER_SIGNAL_H

#include <jobqueue/steps.h>

#include "driver/driver.h"

/* Finds the job in any queue, and reads its attachments into *out. `batch` owns the memory, and
 * batch->first is the job. Returns 0, JOBQ_ENOTFOUND or a store error. */
int jobq__read_job_with_attachments(jobq__store *store, const char *id, jobq_batch *batch,
                                    jobq_attachments *out);
/* Stores a signal for the job. The caller must have validated the name and value. `token` is an
 * idempotency token, or 0: further calls with the same name and token store nothing.
 *
 * Returns 0, JOBQ_SIGNAL_JOB_ENDED if the signal is stored but the job has ended, or an error code:
 * JOBQ_ENOTFOUND if there is no such job, or JOBQ_EBUSY with `no_wait` if the job is locked. */
int jobq__signal_deliver(jobq__store *store, const char *id, const char *name,
                         jobq_step_value value, int64_t token, bool no_wait);

#endif
