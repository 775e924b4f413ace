/* SPDX-License-Identifier: MIT
 *
 * Repairs the runnable index and the wait lists.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_INDEX_REPAIR_H
#define JOBQ_ORCHESTRATION_LIMITS_INDEX_REPAIR_H

#include "orchestration/limits/loaded_groups.h"

/* Checks the index keys that jobq__next_groups_read has read against the records in `groups`,
 * and deletes the invalid ones. If there are any, later rounds scan all groups to restore missing
 * keys. Call this before changing the groups. */
void jobq__limits_repair_indexes(jobq__txn *txn, jobq__queue_state *queue,
                                 const jobq__loaded_groups *groups,
                                 const jobq_kv_range *next_groups);

#endif
