/* SPDX-License-Identifier: MIT
 *
 * Blocks admitted jobs again that no worker has fetched yet, because their limit was lowered or
 * more urgent jobs keep them from starting.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_REVOKE_H
#define JOBQ_ORCHESTRATION_LIMITS_REVOKE_H

#include "orchestration/limits/rules.h"

/* Blocks an admitted job again, at its old position, and returns true.
 *
 * Returns false and does nothing for a retry in an ordered group, because no other job of the group
 * may run before it. */
bool jobq__admission_revoke(jobq__txn *txn, const jobq_peeked_job *job);

/* Blocks the admitted jobs that a newly set limit covers, unless a worker has fetched them. If a
 * limit is lowered from 10 to 2, the 10 jobs that are already ready would otherwise all start.
 *
 * Handles one page of jobs. Returns true if more may remain, so that the caller should repeat the
 * call in another transaction. */
bool jobq__limits_revoke_admissions(jobq__txn *txn, const jobq__shared_rule *limit);

/* Returns the time by which to sort a job that is blocked again. Admission has overwritten its due
 * time, so this is normally the time of its push. */
int64_t jobq__time_before_admission(const jobq_peeked_job *job);

#endif
