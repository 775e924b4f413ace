/* SPDX-License-Identifier: MIT
 *
 * Looks up registered handlers and their options.
 */
#ifndef JOBQ_WORKER_COMMON_HANDLERS_H
#define JOBQ_WORKER_COMMON_HANDLERS_H

#include "worker/common/worker_state.h"

/* Returns the handler's index, or -1. */
int jobq__worker_find_handler(const jobq_worker *worker, jobq_slice name, int32_t version);
/* Likewise, but a failure-hook job (which runs a dead job's `failed` callback) matches any version
 * of the name. */
int jobq__worker_match_handler(const jobq_worker *worker, jobq_slice queue, jobq_slice name,
                               int32_t version);
const jobq_conf *jobq__worker_handler_conf(const jobq_worker *worker, int index); /* NULL for -1 */
/* The number of concurrent jobs per child for one handler (1 for NULL), and the maximum over all
 * registered handlers. */
uint16_t jobq__handler_concurrency(const jobq_conf *conf);
uint32_t jobq__worker_max_concurrency(const jobq_worker *worker);
/* Whether the job's interruption makes this process unfit for further jobs. */
bool jobq__worker_needs_restart(const jobq_job *job);
/* Append "NAME@VERSION\n" per handler, or "QUEUE\n" per queue, for the worker's record. */
void jobq__worker_list_handlers(const jobq_worker *worker, jobq__buf *out);
void jobq__worker_list_queues(const jobq_worker *worker, jobq__buf *out);

#endif
