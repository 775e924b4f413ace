/* SPDX-License-Identifier: MIT
 *
 * Loads the stored state of the groups of jobs that one transaction needs.
 *
 * Jobs under a concurrency or rate limit are "blocked" until a worker "admits" them, which makes
 * them ready. They belong to groups, such as one per customer. Workers admit jobs in "rounds",
 * each of which is one transaction (`txn`) on the queue's key-value map.
 *
 * A queue can have millions of groups, so a round loads only:
 *
 * - those that its timers and its entries of the journal (the queue's event log) mention;
 * - those whose turn is next, from the index keys that next_groups.h has read;
 * - those of the `overtaken` jobs, which must be blocked again in favour of more urgent ones;
 * - the next page of a scan of all groups, for example after the limit for "customer-*" has
 *   changed.
 *
 * A group's jobs wait in one or more lines, its "lanes". A lane's name starts with that of its
 * group.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LOADED_GROUPS_H
#define JOBQ_ORCHESTRATION_LIMITS_LOADED_GROUPS_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/state.h"

typedef struct {
    jobq__group_state *items; /* sorted by name; the transaction owns them */
    size_t count;
} jobq__loaded_groups;

/* Loads the groups listed above, and notes the scan's progress in `queue`. If memory runs out,
 * `items` may be NULL, and the transaction has the error. */
jobq__loaded_groups jobq__groups_load(const jobq__round *round, jobq__queue_state *queue,
                                      const jobq_kv_range *next_groups,
                                      const jobq_peek_range *overtaken);

/* Returns the loaded group for the name of a group or of one of its lanes, or NULL. */
jobq__group_state *jobq__groups_find(const jobq__loaded_groups *groups, jobq_slice lane);

#endif
