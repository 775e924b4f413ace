/* SPDX-License-Identifier: MIT
 *
 * Delivers a signal: a named value, such as an approval, for which a job's handler can wait. It is
 * stored among the job's attachments (key-value pairs that are stored with the job), and wakes the
 * job if that is waiting for it.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_DELIVER_SIGNAL_H
#define JOBQ_ORCHESTRATION_STEPS_DELIVER_SIGNAL_H

#include <jobqueue/steps.h>

#include "driver/driver.h"

/* Finds the job's queue, and reads its steps and signals into the batch. Returns 0, JOBQ_ENOTFOUND
 * or a store error. */
int jobq__signal_read_job(jobq__store *store, const char *id, jobq_batch *batch,
                          jobq_attachments *out);
/* Stores a valid signal for the job, and returns like jobq_queue_signal without a key. Unless
 * `token` is 0, further calls with it store nothing. With `no_wait`, a locked job is JOBQ_EBUSY. */
int jobq__signal_deliver(jobq__store *store, const char *id, const char *name,
                         jobq_step_value value, int64_t token, bool no_wait);

#endif
