/* SPDX-License-Identifier: MIT
 *
 * Stores the progress of running jobs, so that operators can see it. A job's progress is one stored
 * value with its latest report (such as "40 of 100") and its log so far.
 *
 * The worker collects progress in memory, and writes it at most once a second. The writes normally
 * join the next exchange.
 */
#ifndef JOBQ_WORKER_ENGINE_JOBS_PROGRESS_H
#define JOBQ_WORKER_ENGINE_JOBS_PROGRESS_H

#include "worker/engine/children/children.h"
#include "worker/engine/state.h"

typedef struct jobq__progress {
    int64_t stored_ms; /* when progress was last written to the store (monotonic) */
} jobq__progress;

typedef struct jobq__running_log {
    /* After a suspected conflict with a done statement, no logs of running jobs are stored. */
    bool is_disabled;
} jobq__running_log;

/* ---- collecting progress --------------------------------------------------------------------- */

/* Copies the new progress reports and log lines of a child process's jobs from shared memory. */
void jobq__progress_poll(jobq__engine *engine, jobq__child_state *child);
/* Saves the job's encoded progress report (n bytes at p) for the next write. */
void jobq__progress_record(jobq__engine *engine, jobq__inflight *inflight, const void *p, size_t n);
/* Sets the time at which the worker's main loop must wake up to write the collected progress. */
void jobq__progress_set_deadline(jobq__engine *engine);

/* ---- writing together with the outcomes ------------------------------------------------------ */

/* Appends the progress writes that are due to the next store call's list (engine->settlements),
 * which has n entries so far. Returns the new number of entries. */
size_t jobq__progress_add_writes(jobq__engine *engine, size_t n);
/* Handles the store's result for one such write. After JOBQ_EBUSY (the job's row was locked), the
 * write is repeated later. JOBQ_ELEASE means that this worker no longer has the job reserved. */
void jobq__progress_handle_reply(jobq__engine *engine, jobq__inflight *inflight, int result);

/* ---- writing in a separate store call -------------------------------------------------------- */

/* In an inline worker: stores the running job's progress if a write is due. Returns JOBQ_ELEASE if
 * the job is no longer reserved, and otherwise 0, even after an error. */
int jobq__progress_flush(jobq__engine *engine, jobq__inflight *inflight);
/* Stores the last progress of the ended jobs that will run again, because the next run may depend
 * on it. An error is ignored, so that a full store still accepts the retries. */
void jobq__progress_store_before_retries(jobq__engine *engine);

#endif
