/* SPDX-License-Identifier: MIT
 *
 * Cancels jobs, for operators and for stopped flows. A waiting job becomes dead, and a running job
 * is asked to stop.
 *
 * `keep_dead_ms` is the configured retention of dead jobs.
 */
#ifndef JOBQ_ORCHESTRATION_CANCEL_H
#define JOBQ_ORCHESTRATION_CANCEL_H

#include "driver/driver.h"

/* What the caller needs in order to follow up on a cancellation, for example to cancel the job's
 * children. It describes the job as it was just before. */
typedef struct {
    char queue[129];
    bool was_delivered; /* a worker has fetched it at least once, so it may have children */
    bool is_journaled;
} jobq__cancelled_job;

jobq__cancelled_job jobq__cancelled_job_of(const jobq_record *record);

/* ---- one job --------------------------------------------------------------------------------- */

enum {
    JOBQ__CANCELLED,
    JOBQ__CANCEL_PENDING /* a worker must first stop the job or undo its work */
};

/* Cancels a job of a stopped flow. With `hard`, a running handler is interrupted. With
 * `may_delete`, a waiting job that was never attempted is deleted instead of becoming dead.
 *
 * Returns one of the above or an error code. For JOBQ_ENOTFOUND, and JOBQ_EBUSY if a transaction
 * has locked the job, jobq_error_last() may not have been set. */
int jobq__cancel_member(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                        bool may_delete, int64_t keep_dead_ms, jobq__cancelled_job *job_out);

/* ---- many jobs at once ----------------------------------------------------------------------- */

/* First step, for each job: fills `params` from a job that the caller has read, without calling the
 * store. It sets the id, the reason, the retention, and the internal job that will run the `failed`
 * callback, with memory from the arena. Returns 0 or JOBQ_ENOMEM.
 *
 * The job is not locked. If a push with the same unique key replaces it before the second step, it
 * is cancelled with these older values. */
int jobq__cancel_prepare(const jobq_record *record, int64_t keep_dead_ms, jobq__arena *arena,
                         jobq_cancel_params *params);
/* Second step: cancels the `n` jobs in the store, and adds an entry to their history. Returns 0 or
 * a store error. The outcome for each job is in its `result`. */
int jobq__cancel_execute(jobq__store *store, jobq_cancel_params *jobs, size_t n);

#endif
