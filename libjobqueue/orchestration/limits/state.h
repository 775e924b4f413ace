/* SPDX-License-Identifier: MIT
 *
 * The stored counters behind a queue's concurrency and rate limits.
 *
 * Suppose that each customer's jobs are a group with a concurrency of 2, and that "acme" has one
 * running job and five blocked ones. The queue then has these keys:
 *
 *     QUEUE_STATE            jobq__queue_state: the totals of all groups
 *     GROUP, "acme"          jobq__group_state: 1 of 2 slots used, 5 blocked jobs, turn 70
 *     RUNNABLE, 70, "acme"   an index entry, present while the group could start another job
 *
 * The keys of an idle group are deleted.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_STATE_H

#include "orchestration/limits/group_state.h"
#include "orchestration/limits/queue_state.h"
#include "orchestration/limits/rebuild.h"

#endif
