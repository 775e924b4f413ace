/* SPDX-License-Identifier: MIT
 *
 * Decides which waiting jobs may run under a queue's pauses, concurrency limits and rate limits.
 *
 * Suppose that each customer may run 2 jobs at once. The jobs of one customer form a "group". They
 * are stored as "blocked", and workers cannot fetch them. This module "admits" two per group, which
 * makes them ready, and a further one whenever one ends. Groups take turns. A limit can also cover
 * the whole queue, or the jobs with a certain name, tag or argument.
 *
 * Workers do this work in "rounds" (coordinator/round.h). A round is a transaction that locks one
 * queue and processes its recent events, such as the end of a job.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H
#define JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H

#include "orchestration/coordinator/txn/round.h"

/* Requests the data that jobq__limits_run needs. Call this before the round locks the queue, so
 * that the data arrives in the same round trip as the lock. `next_groups` then receives the groups
 * that are next in turn. */
void jobq__limits_prefetch(const jobq__round *round, jobq_kv_range *next_groups);
/* Applies the round's events to the groups, and admits up to round->demand jobs, the number that
 * the worker wants. Notes in round->txn->flags whether work remains for another round.
 * `prefetched` is the range from jobq__limits_prefetch.
 *
 * Call this before the round processes schedules and flows. They can leave work for later when the
 * transaction grows too large, but this function cannot. */
void jobq__limits_run(jobq__round *round, const jobq_kv_range *prefetched);

#endif
