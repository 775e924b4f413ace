/* SPDX-License-Identifier: MIT
 *
 * Shares a round's admissions between the groups, in proportion to their weights.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H
#define JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H

#include "orchestration/coordinator/txn/round_data.h"
#include "orchestration/limits/stride.h"

/* The first jobs or groups in line may be unable to run, for example because of a pause. A round
 * then reads up to this many more, to find some that can. */
enum { JOBQ__MAX_LOOKAHEAD = 500 };

/* Chooses as many jobs as the worker wants (round->demand) or fewer, and adds their admission to
 * the round's transaction. Updates `queue` and `groups` to match.
 *
 * A queue can have more groups than a round reads. `last_loaded` is the position in the order of
 * turns up to which `groups` is complete. Admission stops there, because an unread group might be
 * next. */
void jobq__admit_fairly(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                        size_t group_count, jobq__place last_loaded);

#endif
