/* SPDX-License-Identifier: MIT
 *
 * Chooses and loads the groups that a round needs. A queue can have millions, so it loads only:
 *
 * - those that its timers and journal entries mention;
 * - those whose turn is next in the runnable index or a wait list;
 * - those of the `overtaken` jobs, which must be blocked again in favour of more urgent ones;
 * - the next page of a scan of all groups, for example after the limit for "customer-*" has
 *   changed.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LOADED_GROUPS_H
#define JOBQ_ORCHESTRATION_LIMITS_LOADED_GROUPS_H

#include "orchestration/coordinator/txn/round_data.h"
#include "orchestration/limits/state.h"

/* Step 1: makes the transaction's next read fill `next_groups` with the first runnable keys. */
void jobq__next_groups_prefetch(const jobq__round *round, jobq_kv_range *next_groups);

/* Step 2, once the queue's usage is up to date: extends `next_groups` if necessary, and fills
 * the `page` of each wait list whose jobs could start. */
void jobq__next_groups_read(const jobq__round *round, jobq__queue_state *queue,
                            jobq_kv_range *next_groups);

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
