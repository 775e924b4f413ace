/* SPDX-License-Identifier: MIT
 *
 * Shares a queue fairly between groups of jobs, such as customers, by stride scheduling.
 *
 * Each group has a "turn", the virtual time at which it is served next. The group with the earliest
 * turn has one blocked job admitted (made ready). Its turn then advances by its stride, which is
 * inversely proportional to its weight. Groups with the weights 2 and 1 thus get two jobs and one
 * job out of every three. admission.c calls this in each round of the coordinator.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H
#define JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H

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
void jobq__admit_fairly(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                        size_t group_count, jobq__place last);

#endif
