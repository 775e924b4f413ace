/* SPDX-License-Identifier: MIT
 *
 * The part of a round that decides which blocked jobs to admit.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H
#define JOBQ_ORCHESTRATION_LIMITS_ADMISSION_H

#include "orchestration/coordinator/txn/round_data.h"

/* Call this before the round takes the claim, so that the data arrives in the same round trip.
 * `next_groups` then receives the start of the runnable index. */
void jobq__limits_prefetch(const jobq__round *round, jobq_kv_range *next_groups);
/* Applies the round's events to the groups, and admits up to round->demand jobs. Notes in
 * round->txn->flags whether work remains for another round. `prefetched` is the range from
 * jobq__limits_prefetch.
 *
 * Call this before the round processes schedules and flows. They can leave work for later when the
 * transaction grows too large, but this function cannot. */
void jobq__limits_run(jobq__round *round, const jobq_kv_range *prefetched);

#endif
