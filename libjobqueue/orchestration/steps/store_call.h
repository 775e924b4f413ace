/* SPDX-License-Identifier: MIT
 *
 * Reads or writes the attachments of a running job, under its lease.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_STORE_CALL_H
#define JOBQ_ORCHESTRATION_STEPS_STORE_CALL_H

#include "core/job/job.h"

/* The store's time as of its last reply, from which steps estimate its current time. */
typedef struct {
    int64_t now_ms;       /* on the store's clock */
    int64_t now_mono_us;  /* on this host's monotonic clock */
    int64_t last_call_ms; /* how long the call took; 0 in a memory store */
} jobq__step_clock;

/* Adds the job's identity to `call`, sends it under the job's lease, and updates `clock`. The reply
 * is allocated in job->scratch. */
int jobq__steps_call_store(jobq_job *job, jobq__step_clock *clock, jobq_attachments *call);

#endif
