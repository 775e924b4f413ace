/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs, for callers that have a store but no queue handle.
 */
#ifndef JOBQ_ORCHESTRATION_CANCEL_H
#define JOBQ_ORCHESTRATION_CANCEL_H

#include "driver/driver.h"

/* The job as it was just before it was cancelled. */
typedef struct {
    char queue[129];
    bool was_delivered; /* a worker has fetched it at least once */
    bool is_journaled;  /* the store logs its end, so that its flow can react */
} jobq__cancelled_job;
jobq__cancelled_job jobq__cancelled_job_of(const jobq_record *record);

/* Makes a waiting job dead, or asks a running job to stop. `hard` is as in jobq_queue_cancel. If
 * queue.p is NULL, all queues are searched. `keep_dead_ms` is how long the connection keeps dead
 * jobs. Returns JOBQ_CANCELLED, JOBQ_CANCEL_PENDING if the job has not ended yet, or an error code.
 * JOBQ_ENOTFOUND may leave the last error unset. */
int jobq__cancel_job(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                     int64_t keep_dead_ms, jobq__cancelled_job *job_out);
/* The same for a member of a stopped flow (a chain, batch or graph). With `may_delete`, a waiting
 * member that was never attempted is deleted. If another transaction has locked the member, the
 * call returns JOBQ_EBUSY at once, possibly without setting the last error. */
int jobq__cancel_member(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                        bool may_delete, int64_t keep_dead_ms, jobq__cancelled_job *job_out);

/* Sets the id, reason, retention and failure hook (the job that runs the `failed` callback) in
 * `params`, with memory from the arena. If a push replaces the job before it is cancelled, they are
 * still those of the old job. Returns 0 or JOBQ_ENOMEM. */
int jobq__cancel_prepare(const jobq_record *record, int64_t keep_dead_ms, jobq__arena *arena,
                         jobq_cancel_params *params);
/* Cancels `n` jobs whose parameters jobq__cancel_prepare has filled, and adds an entry to their
 * history. Returns 0 or a store error. The outcome for each job is in its `result`. */
int jobq__cancel_prepared(jobq__store *store, jobq_cancel_params *jobs, size_t n);

#endif
