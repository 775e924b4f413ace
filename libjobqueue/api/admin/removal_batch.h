/* SPDX-License-Identifier: MIT
 *
 * Cancels or deletes jobs that a scan has found, many per store call. This is the writing part of a
 * "removal", an operator's cancellation or deletion by filter (remove.c).
 */
#ifndef JOBQ_API_ADMIN_REMOVAL_BATCH_H
#define JOBQ_API_ADMIN_REMOVAL_BATCH_H

#include "api/admin/action_run.h"

/* What became of the jobs that one scan has found. */
typedef struct {
    int64_t changed; /* cancelled or deleted */
    /* Briefly out of reach, because a worker has prefetched the job or a transaction has locked it.
     * The removal waits for such a job, and reports it as skipped if that times out. */
    int64_t held;
    /* Reserved, and probably needing nothing more, for example because the job has a cancel request
     * already. The removal waits in case it returns to its queue, but does not report it. */
    int64_t may_return;
    /* Not deleted, because the job is running. */
    int64_t running;
    /* Not deleted, because the job has "pending undos": it has run steps, such as charging a card,
     * that may need to be compensated, as in a saga. Cancelling it makes a worker run the undos. */
    int64_t with_undos;

    /* One example of each kind for the report, or "". */
    char held_id[JOBQ_ID_SIZE], running_id[JOBQ_ID_SIZE], with_undos_id[JOBQ_ID_SIZE];
} jobq__removal_counts;

typedef struct jobq__removal_batch jobq__removal_batch;

/* `run` says whether to cancel, delete or only count (a dry run). A job is deleted only if it is
 * still in one of the `deletable_states`. The results are added to *counts and to the run's total.
 * Returns NULL if out of memory. */
jobq__removal_batch *jobq__removal_batch_new(jobq__action_run *run, unsigned deletable_states,
                                             jobq__removal_counts *counts);
void jobq__removal_batch_free(jobq__removal_batch *batch);

/* The run's time budget is used up, and a later call must continue. */
enum { JOBQ__REMOVAL_OUT_OF_TIME = 1 };

/* Calls `visit` for each job in `states` that matches the run's filter, starting at `cursor`, which
 * it advances. `visit` adds the jobs that should be removed. Returns 0, JOBQ__REMOVAL_OUT_OF_TIME
 * or an error code. */
int jobq__removal_batch_scan(jobq__removal_batch *batch, unsigned states,
                             char cursor[JOBQ_SCAN_CURSOR_SIZE],
                             int (*visit)(void *context, const jobq_info *job), void *context);
/* Cancels or deletes the job, at the latest when the scan returns. Returns 0 or an error code. */
int jobq__removal_batch_add(jobq__removal_batch *batch, const jobq_record *job);
/* Deletes a waiting or dead job at once. Returns 1 if it was deleted, which the caller must count,
 * 0 if not, or an error code. */
int jobq__removal_batch_delete_now(jobq__removal_batch *batch, const jobq_record *job);
/* Asks a worker to run the job's pending undos, if it has any. Returns 0 or an error code. */
int jobq__removal_batch_request_undos(jobq__removal_batch *batch, const jobq_record *job);

/* A reserved job is cancelled by storing a request for its worker. The request is soft (the handler
 * is asked to stop) or hard (it is forced to). Returns whether this action would make such a
 * request, but the job already has one that is at least as strong. */
bool jobq__has_cancel_request(const jobq__action_run *run, const jobq_record *job);

#endif
