/* SPDX-License-Identifier: MIT
 *
 * Finds the groups whose turn is next.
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
