/* SPDX-License-Identifier: MIT
 *
 * Enforces the pauses and limits of a queue, its groups, job names, tags and arguments. A job to
 * which one applies is "blocked" until it is "admitted", which makes it ready. Each round of the
 * coordinator (coordinator/round.h) admits as many jobs as a worker wants and the limits allow, and
 * lets groups take turns.
 *
 * A round is one iteration of the coordinator, and reads the journal, the log of job events. A
 * group is a set of jobs that share limits, such as those of one customer.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H
#define JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/rules.h"

/* Call this before the round locks the queue, so that the same read serves both. That read fills
 * `next_groups`, which must then be passed to jobq__limits_run. */
void jobq__limits_prefetch(const jobq__round *round, jobq_kv_range *next_groups);
/* Updates the groups from the round's journal entries, admits up to `demand` jobs, and sets
 * the queue's flags. It cannot postpone its writes, so it must run before the modules that
 * ask jobq__txn_has_room. */
void jobq__limits_run(jobq__round *round, const jobq_kv_range *next_groups);

/* Makes the next round apply a changed limit to the jobs that are waiting. `group` is a group's
 * name, a prefix followed by "*", or empty for any other limit. */
void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group);
/* Call when a limit is set. Blocks the admitted jobs that it covers again, unless a worker has
 * fetched them. limit->subject is a NULL slice for the queue's own limit. Returns true if jobs may
 * remain, so that the caller should repeat this in another transaction. */
bool jobq__limits_revoke_admissions(jobq__txn *txn, const jobq__shared_rule *limit);

#endif
