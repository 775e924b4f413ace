/* SPDX-License-Identifier: MIT
 *
 * Rebuilds the unreadable state of a group or queue.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_REBUILD_H
#define JOBQ_ORCHESTRATION_LIMITS_REBUILD_H

#include "orchestration/coordinator/txn/txn.h"

/* Replaces the group's record if it cannot be decoded. A NULL slice selects the queue's record.
 *
 * - A group forgets its ready and running jobs, and assumes that it has waiting ones.
 * - The queue's counts become the sums of its groups.
 * - Both forget the recent starts that count towards a rate. */
void jobq__state_reset_if_unreadable(jobq__txn *txn, jobq_slice group);

#endif
