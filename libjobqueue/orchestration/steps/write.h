/* SPDX-License-Identifier: MIT
 *
 * Stores the record of a step.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_WRITE_H
#define JOBQ_ORCHESTRATION_STEPS_WRITE_H

#include "orchestration/steps/run.h"

/* One atomic write. Every part is optional. */
typedef struct {
    /* The record to store for the step. Unless its state is RUNNING, the write also copies it to
     * step->record. */
    const jobq__step_record *record;
    /* Storing a record counts as progress, which resets the job's tries and timeout. This flag
     * prevents the reset, for example when a long step saves the same position twice. */
    bool makes_no_progress;
    jobq_kv other; /* another attachment to write; a NULL value deletes it */
    /* The key that the job is about to wait for, such as that of the signal "approved". Once the
     * job is suspended, the store wakes it when this key is written. */
    jobq_slice awaited;
    /* Output: the value of that key if it exists already, in which case the job need not wait. */
    jobq_slice awaited_value;
} jobq__step_write;

/* Checks the size limit of the job's steps, and writes. Fails if the lease is lost, and retries
 * after a temporary store error. */
int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write);
/* Writes any number of attachments in order. The cache is not updated, so call jobq__steps_load
 * afterwards. */
int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count);

#endif
