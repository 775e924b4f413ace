/* SPDX-License-Identifier: MIT
 *
 * Shares a queue fairly between groups of jobs, such as customers, by stride scheduling.
 *
 * A group's jobs wait in the state "blocked" until they are "admitted", that is, made ready for
 * workers. admission.c admits jobs in transactions called rounds, and this module chooses whose.
 *
 * Each group has a "turn", the virtual time at which it is served next. The group with the earliest
 * turn has one job admitted. Its turn then advances by its stride, which is inversely proportional
 * to its weight. Groups with the weights 2 and 1 thus get two jobs and one job out of every three.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H
#define JOBQ_ORCHESTRATION_LIMITS_FAIRNESS_H

#include "orchestration/coordinator/txn/round.h"
#include "orchestration/limits/state.h"

/* The first jobs or groups in line may be unable to run, for example because of a pause. A round
 * then reads up to this many more, to find some that can. */
enum { JOBQ__MAX_LOOKAHEAD = 500 };

/* A place in the order in which groups are served. */
typedef struct {
    int64_t turn;
    jobq_slice group; /* the name breaks ties */
} jobq__place;

/* A group that is new or could not run for a while has a turn far in the past, and would be served
 * alone until it had caught up. This moves its turn up to `clock`, the queue's virtual time. Call
 * it for each group that a round reads from the store. */
void jobq__turn_catch_up(jobq__group_state *group, int64_t clock);

/* Call when an admitted job is blocked again without having run. Moves its group's turn back by one
 * stride, so that the job does not count against the group's share. */
void jobq__turn_refund(jobq__group_state *group);

/* Chooses as many jobs as the worker wants (round->demand) or fewer, and adds their admission to
 * the round's transaction. Updates `queue` and `groups` to match.
 *
 * A queue can have more groups than a round reads, so `groups` is complete only up to the place
 * `last_loaded`. This stops there, because an unread group might be next. */
void jobq__admit_fairly(jobq__round *round, jobq__queue_state *queue, jobq__group_state *groups,
                        size_t group_count, jobq__place last_loaded);

#endif
