/* SPDX-License-Identifier: MIT
 *
 * Decides which of the groups that a round has loaded may run a job, and lets them take turns
 * (state.h).
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_TURNS_H
#define JOBQ_ORCHESTRATION_LIMITS_TURNS_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/state.h"

enum { JOBQ__MAX_LOOKAHEAD = 500 };

/* A place in the order in which groups are served. */
typedef struct {
    int64_t turn;
    jobq_slice group;
} jobq__place;

/* Call for each loaded group. A group earns no credit for the time in which it could not run. */
void jobq__turn_catch_up(jobq__group_state *group, int64_t clock);
/* Gives a group back the turn of an admission that was revoked. */
void jobq__turn_refund(jobq__group_state *group);

/* Adds the admissions for the round's demand to its commit, and updates the states. It grants no
 * turn after `last`, which might overtake a runnable group that the round has not loaded. */
void jobq__turns_grant(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                       size_t group_count, jobq__place last);

#endif
