/* SPDX-License-Identifier: MIT
 *
 * Finds out what a suspended job waits for: a signal, the end of a sleep, or child jobs.
 * jobq_queue_explain_wait (jobqueue/sys/step_summary.h) stores that in the job's snapshot.
 */
#ifndef JOBQ_API_INSPECT_WAITING_H
#define JOBQ_API_INSPECT_WAITING_H

#include <jobqueue/inspect.h>

/* Returns 1 if the job waits for the signal `name` ("*" for any), 0 if not, or an error code. Only
 * a wait for several signals costs a store call. */
int jobq__waits_for_signal(jobq_queue *queue, jobq_info *job, const char *name);

#endif
