/* SPDX-License-Identifier: MIT
 *
 * The part of the dispatcher (the process that makes a pool's store calls) that reads results from
 * the children and handles their deaths. A dead child's results are read first. The crash is then
 * attributed to the jobs that were running, and unstarted jobs are reassigned. Space in a child's
 * result ring buffer is freed only after the results in it are stored.
 */
#ifndef JOBQ_WORKER_DISPATCHER_RESULTS_H
#define JOBQ_WORKER_DISPATCHER_RESULTS_H

#include "worker/scheduler/state.h"

void jobq__results_read(jobq__scheduler *scheduler);
void jobq__results_release(jobq__scheduler *scheduler); /* frees ring space of stored results */
void jobq__results_handle_deaths(jobq__scheduler *scheduler);
void jobq__results_recover(jobq__scheduler *scheduler); /* recovers a dead dispatcher's jobs */
/* Detects dead children after the master has died. */
void jobq__results_detect_deaths(jobq__scheduler *scheduler);

#endif
