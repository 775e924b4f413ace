/* SPDX-License-Identifier: MIT
 *
 * The stored counters behind a queue's concurrency and rate limits.
 *
 * A job that is subject to a limit starts out blocked. A worker repeatedly runs a "round": one
 * transaction that loads this state, admits (makes ready) the jobs that the limits allow, and saves
 * the state again.
 *
 * Suppose that each customer's jobs are a group with a concurrency of 2, and that "acme" has one
 * running job and five blocked ones. The queue's sorted key-value map then has:
 *
 *     QUEUE_STATE            jobq__queue_state: the totals of all groups
 *     GROUP, "acme"          jobq__group_state: 1 of 2 slots used, 5 blocked jobs, turn 70
 *     RUNNABLE, 70, "acme"   an index entry, present while the group could start another job
 *
 * A group's "turn" is its place in line. The group with the lowest turn is served next, and its
 * turn then grows (stride.h). A round therefore needs to read only the start of the index.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_STATE_H

#include "orchestration/limits/group_state.h"
#include "orchestration/limits/queue_state.h"
#include "orchestration/limits/rebuild.h"

#endif
