/* SPDX-License-Identifier: MIT
 *
 * A worker's status: its memory, processes and running jobs. Each heartbeat stores it in the
 * worker's record, as lines whose fields are separated by tabs:
 *
 *     memory        BYTES
 *     job           STARTED_AT_MS  ID  QUEUE  NAME  PID
 *     step          STARTED_AT_MS  NAME  OCCURRENCE      (of the preceding job)
 *     child         PID
 *     unresponsive  1
 *     maintenance   1
 *     stopping      1
 *     paused        1
 */
#ifndef JOBQ_CORE_CONTROL_WORKER_STATUS_H
#define JOBQ_CORE_CONTROL_WORKER_STATUS_H

#include <jobqueue/inspect.h>

#include "util/buf.h"

typedef struct {
    int64_t memory_bytes;
    jobq_running_job jobs[JOBQ_MAX_RUNNING_JOBS];
    size_t job_count;
    int64_t *child_pids; /* the caller provides room for child_capacity of them */
    size_t child_count, child_capacity;
    bool is_unresponsive, is_in_maintenance; /* see jobq_worker_info */
    bool is_stopping;                        /* it only finishes its running jobs */
    bool is_paused;                          /* by SIGUSR2; the store has the other pauses */
} jobq__worker_status;

/* Appends the status lines. If memory runs out, it appends nothing and `out` remains usable. */
void jobq__worker_status_write(const jobq__worker_status *status, jobq__buf *out);
/* Adds the content of `line`, which has no newline, to `status`, whose strings then point into the
 * modified line. Malformed lines are ignored. */
void jobq__worker_status_read_line(jobq__worker_status *status, char *line);

#endif
