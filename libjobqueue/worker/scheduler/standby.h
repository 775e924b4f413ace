/* SPDX-License-Identifier: MIT
 *
 * Keeps a worker from using too many child processes while one of them is being replaced.
 */
#ifndef JOBQ_WORKER_SCHEDULER_STANDBY_H
#define JOBQ_WORKER_SCHEDULER_STANDBY_H

#include "worker/scheduler/children.h"

/* Lets pool_size of the children that accept jobs continue to do so, preferring the busy ones. Puts
 * the others on standby, where they receive none. */
void jobq__standby_choose(jobq__child_state *children, size_t child_count, size_t pool_size);

#endif
