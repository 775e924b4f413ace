/* SPDX-License-Identifier: MIT
 *
 * Passes a running job's progress and current step to the dispatcher.
 */
#ifndef JOBQ_WORKER_IPC_JOB_PROGRESS_H
#define JOBQ_WORKER_IPC_JOB_PROGRESS_H

#include <jobqueue/inspect.h>

#include "worker/ipc/slot.h"

/* A running job's latest progress. `sequence` is a seqlock. */
enum { JOBQ__PROGRESS_SIZE = 1200 };
typedef struct {
    jobq__atomic_u64 sequence, delivery_number;
    jobq__atomic_u32 n;
    char bytes[JOBQ__PROGRESS_SIZE]; /* encoded like a result */
} jobq__progress_report;

jobq__progress_report *jobq__slot_progress(const jobq__slot *slot, uint32_t i); /* in slot.c */

/* Child: overwrites the progress of run entry i. n must not exceed JOBQ__PROGRESS_SIZE. */
void jobq__slot_write_progress(jobq__slot *slot, uint32_t i, uint64_t number, const void *p,
                               size_t n);
/* Copies that progress to `out`, which has room for JOBQ__PROGRESS_SIZE bytes. Returns its length,
 * or 0 if there is none or the child is writing it. */
size_t jobq__slot_read_progress(const jobq__slot *slot, uint32_t i, uint64_t *number_out,
                                void *out);
/* Child: publishes the step that the job is running, in run->step_report. */
void jobq__slot_write_step(jobq__run *run, jobq_running_step step);
/* Returns the step of delivery `number`, whose name points into `copy`. It has no name if there is
 * none, or if the child is changing it. */
jobq_running_step jobq__slot_read_step(const jobq__run *run, uint64_t number,
                                       jobq__step_report *copy);

#endif
