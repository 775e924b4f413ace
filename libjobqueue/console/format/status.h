/* SPDX-License-Identifier: MIT
 *
 * Describes the states of jobs and queues in an operator's words.
 */
#ifndef JOBQ_CONSOLE_FORMAT_STATUS_H
#define JOBQ_CONSOLE_FORMAT_STATUS_H

#include "console/cli.h"

/* Returns "running" for "reserved", and the name of any other state unchanged. */
const char *jobq__state_label(const char *state);
/* Returns how long the job has been running, or -1 unless its worker's last heartbeat lists it. */
int64_t jobq__running_ms(const jobq_workers *workers, const jobq_info *job);
/* Returns "paused", "active", "empty", "no worker" or "no known worker". The last means that a
 * worker is alive which does not report its queues, and so might serve this one. */
const char *jobq__queue_status(const jobq_workers *workers, const char *queue,
                               const int64_t stats[JOBQ_STATS]);
/* Prints a notice that the column RUNNING includes prefetched jobs, if a worker holds more jobs
 * than it has processes. */
void jobq__note_prefetching(const jobq__cli *cli, const jobq_workers *workers);

/* Says how far back done jobs can be found. Most of them remain only as summaries in the history,
 * whose size is limited. `queue` is NULL for all queues. */
void jobq__note_history_range(jobq__cli *cli, const char *queue);

#endif
