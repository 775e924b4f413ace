/* SPDX-License-Identifier: MIT
 *
 * Describes the states of jobs and queues in an operator's words.
 */
#ifndef JOBQ_CONSOLE_FORMAT_STATUS_H
#define JOBQ_CONSOLE_FORMAT_STATUS_H

#include <jobqueue/sys/health.h>

#include "console/cli.h"

/* Returns "running" for "reserved", and the name of any other state unchanged. */
const char *jobq__state_label(const char *state);
/* Returns how long the job has been running, or -1 unless its worker's last heartbeat lists it. */
int64_t jobq__running_ms(const jobq_workers *workers, const jobq_info *job);
/* Returns jobq_health_status in words. */
const char *jobq__queue_status_label(const jobq_health *health, jobq_worker_count workers);
/* Returns "unresponsive", "maintenance" or the name of the worker's state. */
const char *jobq__worker_state_label(const jobq_worker_info *worker);
/* Puts a value of `blocked_by` or `waiting_for` into words. Returns "" for NULL or "". */
const char *jobq__describe_wait(const char *cause);
/* Prints a notice that the column RUNNING includes prefetched jobs, if a worker holds more jobs
 * than it has processes. */
void jobq__note_prefetching(const jobq__cli *cli, const jobq_workers *workers);

/* Says how far back done jobs can be found. Most of them remain only as summaries in the history,
 * whose size is limited. `queue` is NULL for all queues. */
void jobq__note_history_range(jobq__cli *cli, const char *queue);
/* Says what the filter cannot find in those summaries (rule P6). */
void jobq__note_history_filter(jobq__cli *cli, const jobq_filter *filter);

/* Says how many of a queue's recent failures are not in the store, and where to look (rule N13). */
const char *jobq__describe_handed_over(jobq__cli *cli, const jobq_health *health);

#endif
