/* SPDX-License-Identifier: MIT
 *
 * Looks up a worker's handlers and their options, and loads the dead job for a failure hook. A
 * handler is identified by its index in worker->handlers.
 */
#ifndef JOBQ_WORKER_APPLICATION_HANDLERS_H
#define JOBQ_WORKER_APPLICATION_HANDLERS_H

#include <jobqueue/sys/worker.h>

#include "worker/application/worker_state.h"

/* ---- finding a handler ----------------------------------------------------------------------- */

/* Returns the index of the handler with exactly this name and version, or -1. */
int jobq__worker_find_handler(const jobq_worker *worker, jobq_slice name, int32_t version);
/* Returns the index of the handler for a job from `queue`, or -1. A hook job matches any version,
 * because its dead job may have failed precisely because its version has no handler. If its name
 * had none, a handler with reports_unknown_names also matches. */
int jobq__worker_match_handler(const jobq_worker *worker, jobq_slice queue, jobq_slice name,
                               int32_t version, jobq_slice body);

/* ---- running its jobs ------------------------------------------------------------------------ */

/* Returns the handler's options, or NULL if `index` is -1. */
const jobq_conf *jobq__worker_handler_conf(const jobq_worker *worker, int index);
/* The operation may_retry of a worker's jobs (jobq__job_ops). */
bool jobq__worker_may_retry(const jobq_job *job, const jobq_exception *exception,
                            bool ignore_retry_on);
/* Returns how many jobs a child may run at once: async_concurrency, or 1 if no handler is async. */
uint32_t jobq__worker_max_concurrency(const jobq_worker *worker);
/* Whether this process must be replaced after the job. A timeout or stop request that interrupts a
 * handler may leave the application's state half updated. The process is then kept only if the job
 * has stopped cleanly and there are no subprocesses. */
bool jobq__worker_needs_restart(const jobq_job *job);

/* ---- describing the worker ------------------------------------------------------------------- */

/* These lists are for the worker's record in the store. */

/* Appends "NAME@VERSION\n" for each handler. */
void jobq__worker_list_handlers(const jobq_worker *worker, jobq__buf *out);
/* Appends "QUEUE\n" for each queue that the worker serves. */
void jobq__worker_list_queues(const jobq_worker *worker, jobq__buf *out);

/* ---- the dead job of a failure hook ---------------------------------------------------------- */

/* Sets worker->dead_job and returns JOBQ_STEP_HOOK, which tells the caller to run the callback. If
 * loading fails, postpones or fails the hook job and returns 0.
 *
 * The dead job may have arrived with the hook job, as `packed_n` bytes after its body. If
 * `packed_n` is 0, it is read from the store. */
int jobq__hook_open(jobq_worker *worker, jobq_job *job, size_t packed_n);
void jobq__hook_close(jobq_worker *worker); /* frees the dead job */

#endif
