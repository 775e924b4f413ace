/* SPDX-License-Identifier: MIT
 *
 * Shares a queue fairly between groups of jobs, such as customers, by stride scheduling.
 *
 * Each group has a "turn", the virtual time at which it is served next. The group with the earliest
 * turn has one blocked job admitted (made ready). Its turn then advances by its stride, which is
 * inversely proportional to its weight. Groups with the weights 2 and 1 thus get two jobs and one
 * job out of every three. admission.c calls this in each iteration ("round") of the coordinator.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H
#define JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/state.h"

/* The most extra jobs or groups that a round reads to get past those that cannot run. */
enum { JOBQ__MAX_LOOKAHEAD = 500 };

/* A place in the order in which groups are served. */
typedef struct {
    int64_t turn;
    jobq_slice group; /* the name breaks ties */
} jobq__place;

/* Moves the turn of a group that is new or could not run up to `clock`, the queue's virtual time,
 * so that it earns no credit for its absence. Call it for each loaded group. */
void jobq__turn_catch_up(jobq__group_state *group, int64_t clock);
/* Makes a group's turn one stride earlier, because one of its admitted jobs was blocked again. */
void jobq__turn_refund(jobq__group_state *group);

/* Makes the round's commit admit up to round->demand jobs, and updates `queue` and `groups`. It
 * serves no place after `last_loaded`, because a group that is not in `groups` might come first. */
void jobq__admit_fairly(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                        size_t group_count, jobq__place last_loaded);

#endif
