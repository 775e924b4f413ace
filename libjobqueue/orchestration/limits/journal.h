/* SPDX-License-Identifier: MIT
 *
 * Updates the counters of the queue and its groups from the journal.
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
