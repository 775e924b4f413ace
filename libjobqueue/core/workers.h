/* SPDX-License-Identifier: MIT
 *
 * Questions about a snapshot of the live workers (jobq_queue_workers).
 */
#ifndef JOBQ_CORE_WORKERS_H
#define JOBQ_CORE_WORKERS_H

#include <jobqueue/inspect.h>

/* Returns true if a running worker serves the queue. Callers of jobq_queue_reserve list no queues,
 * so they count only if this queue has reserved jobs. */
bool jobq__is_served(const jobq_workers *workers, jobq_slice queue, bool has_reserved);
/* Returns the worker with this id, or NULL. */
const jobq_worker_info *jobq__workers_find(const jobq_workers *workers, jobq_slice id);
/* Whether the worker has reported that it is running the job `job_id`, which it must have
 * reserved. */
bool jobq__worker_is_running(const jobq_worker_info *worker, const char *job_id);
/* Counts the workers that are neither paused nor stopping. */
size_t jobq__workers_running(const jobq_workers *workers);
const char *jobq__worker_state_name(jobq_worker_state state);

#endif
