/* SPDX-License-Identifier: MIT
 *
 * Detects a child job that could never run, because it would be queued behind the parent that waits
 * for it. This happens if both are in the same ordered group, whose jobs run one after another.
 */
#ifndef JOBQ_API_STEPS_CHILD_DEADLOCK_H
#define JOBQ_API_STEPS_CHILD_DEADLOCK_H

#include "core/job/job.h"
#include "orchestration/coordinator/txn/txn.h"

/* Fails `txn`, a transaction on the parent's queue, if a child in that queue and in `group` would
 * deadlock. *cache saves reads for further children in the same transaction. Zero it at first. */
void jobq__child_check_deadlock(jobq__txn *txn, const jobq_job *parent, jobq_slice group,
                                jobq_slice *cache);

#endif
