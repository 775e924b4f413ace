/* SPDX-License-Identifier: MIT
 *
 * Detects a child job that could never run.
 */
#ifndef JOBQ_API_STEPS_CHILD_DEADLOCK_H
#define JOBQ_API_STEPS_CHILD_DEADLOCK_H

#include "core/job/job.h"
#include "orchestration/coordinator/txn/txn.h"

/* Fails `txn` if `group` is the parent's own ordered group, in which each would wait for the other.
 * *cache saves reads for further children in the same transaction. Zero it at first. */
void jobq__child_check_deadlock(jobq__txn *txn, const jobq_job *parent, jobq_slice group,
                                jobq_slice *cache);

#endif
