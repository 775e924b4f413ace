/* SPDX-License-Identifier: MIT
 *
 * Updates the usage of a queue's limits from its journal, the store's log of job events. For
 * example, a job that has ended frees a slot.
 *
 * Jobs under a concurrency or rate limit are "blocked" until a worker "admits" them, which makes
 * them ready. They belong to groups, such as one per customer. Workers admit jobs in "rounds",
 * each of which is one transaction (`txn`) on the queue's key-value map.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_JOURNAL_H
#define JOBQ_ORCHESTRATION_LIMITS_JOURNAL_H

#include "orchestration/limits/loaded_groups.h"

/* Applies the round's entries to the limits that all groups share. Call this before loading the
 * groups, because the free slots decide which ones are worth loading. */
void jobq__limits_update_queue(const jobq__round *round, jobq__queue_state *queue);

/* Applies the same entries to each group's own usage, and to its count of blocked jobs. */
void jobq__limits_update_groups(const jobq__round *round, const jobq__loaded_groups *groups);

#endif
