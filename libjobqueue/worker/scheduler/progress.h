/* SPDX-License-Identifier: MIT
 *
 * Updates a worker's reserved jobs in the store without ending them.
 *
 * A worker collects its writes for jobs, called settlements, and sends them together in one store
 * call. Most settlements report an outcome, such as "done". This module adds the interim ones,
 * after which the job is still reserved:
 *
 * - While a job runs, its progress (such as "40 of 100") and its log are stored, at most once a
 *   second, so that operators can see them.
 * - Just before a job starts, the start is reported to its rate limit, if it has one. A job that is
 *   unique only until it starts releases its unique key.
 *
 * `inflight` is the worker's record of one reserved job.
 */
#ifndef JOBQ_WORKER_SCHEDULER_PROGRESS_H
#define JOBQ_WORKER_SCHEDULER_PROGRESS_H

#include "worker/scheduler/children.h"
#include "worker/scheduler/state.h"

typedef struct jobq__progress {
    int64_t stored_ms; /* when progress was last written to the store (monotonic) */
    /* A handler may complete its job in the application's own transaction, which can fail if a log
     * was written to the job's row meanwhile. After a suspected conflict of this kind, the worker
     * stops storing the logs of running jobs. */
    bool omits_running_logs;
} jobq__progress;

/* ---- collecting progress --------------------------------------------------------------------- */

/* Copies the new progress reports and log lines of a child process's jobs from shared memory. */
void jobq__progress_poll(jobq__scheduler *scheduler, jobq__child_state *child);
/* Saves the job's encoded progress report (n bytes at p) for the next write. */
void jobq__progress_record(jobq__scheduler *scheduler, jobq__inflight *inflight, const void *p,
                           size_t n);
/* Tells the worker's main loop, through scheduler->input, when progress must next be written. */
void jobq__progress_update_input(jobq__scheduler *scheduler);

/* ---- writing together with the outcomes ------------------------------------------------------ */

/* Appends the pending interim settlements to scheduler->settlements, which has n entries so
 * far. Returns the new number of entries. */
size_t jobq__progress_add_settlements(jobq__scheduler *scheduler, size_t n);
/* Whether the settlement leaves its job reserved. Its reply then goes to the next function. */
bool jobq__settlement_is_interim(const jobq_settlement *settlement);
/* Handles the store's reply to an interim settlement. If the store has rejected a write that
 * precedes the job's start, the job does not start. */
void jobq__progress_complete(jobq__scheduler *scheduler, jobq__inflight *inflight,
                             const jobq_settlement *settlement);

/* ---- writing in a separate store call -------------------------------------------------------- */

/* In a worker without child processes: stores the running job's progress if a write is due. Returns
 * JOBQ_ELEASE if the job is no longer reserved, and otherwise 0, even after an error. */
int jobq__progress_flush(jobq__scheduler *scheduler, jobq__inflight *inflight);
/* Stores the last progress of the ended jobs that will run again, because the next run may depend
 * on it. An error is ignored, so that a full store still accepts the retries. */
void jobq__progress_store_before_retries(jobq__scheduler *scheduler);

#endif
