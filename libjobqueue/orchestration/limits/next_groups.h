/* SPDX-License-Identifier: MIT
 *
 * Finds the groups of jobs whose turn is next, without reading all groups of the queue.
 *
 * Jobs under a concurrency or rate limit are "blocked" until a worker "admits" them, which makes
 * them ready. They belong to groups, such as one per customer. Workers admit jobs in "rounds",
 * each of which is one transaction (`txn`) on the queue's key-value map. round->demand is how
 * many jobs the worker wants.
 *
 * Groups take turns, and two kinds of stored index list them in that order:
 *
 * - The "runnable" index has the groups that could start a job.
 * - A "wait list" has the groups whose jobs wait for the same limit on a job name, tag or
 *   argument (a "selector"), such as "one Export at a time". Such jobs wait in a separate line
 *   of their group, a "lane" (lanes.h).
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_NEXT_GROUPS_H
#define JOBQ_ORCHESTRATION_LIMITS_NEXT_GROUPS_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/state.h"

/* Step 1: makes the transaction's next read fill `next_groups` with the first runnable keys. */
void jobq__next_groups_prefetch(const jobq__round *round, jobq_kv_range *next_groups);

/* Step 2, once the queue's usage is up to date: extends `next_groups` if necessary, and fills
 * the `page` of each wait list whose jobs could start. */
void jobq__next_groups_read(const jobq__round *round, jobq__queue_state *queue,
                            jobq_kv_range *next_groups);

#endif
