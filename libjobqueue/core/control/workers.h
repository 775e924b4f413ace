/* SPDX-License-Identifier: MIT
 *
 * Lookups in the list of live workers that jobq_queue_workers returns.
 */
#ifndef JOBQ_CORE_CONTROL_WORKERS_H
#define JOBQ_CORE_CONTROL_WORKERS_H

#include <jobqueue/sys/health.h>

bool jobq__is_manual_consumer(const jobq_worker_info *worker);
/* Whether a worker that is neither paused nor stopping takes jobs from the queue. */
bool jobq__is_served(const jobq_workers *workers, jobq_slice queue);
/* Returns the worker with this id, or NULL. */
const jobq_worker_info *jobq__workers_find(const jobq_workers *workers, jobq_slice id);
/* Given a job that the worker has reserved, returns whether its last heartbeat showed the job as
 * started, and not merely prefetched. */
bool jobq__worker_has_started_job(const jobq_worker_info *worker, const char *job_id);
/* Returns "running", "paused" or "stopping". */
const char *jobq__worker_state_name(jobq_worker_state state);

#endif
