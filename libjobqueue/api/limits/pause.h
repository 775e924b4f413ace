/* SPDX-License-Identifier: MIT
 *
 * Stores and removes the pause of a queue's jobs with one name, tag, argument or group.
 */
#ifndef JOBQ_API_LIMITS_PAUSE_H
#define JOBQ_API_LIMITS_PAUSE_H

#include <jobqueue/limits.h>

/* These implement jobq_queue_pause_jobs and jobq_queue_resume_jobs for a selector that is not
 * empty. `name` (`n` bytes) is the queue's name. A `ttl_ms` of 0 pauses the jobs until they are
 * resumed. */
int jobq__pause_add(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                    int64_t ttl_ms, jobq_attribution attribution);
int jobq__pause_remove(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs);

#endif
