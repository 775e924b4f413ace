/* SPDX-License-Identifier: MIT
 *
 * What the coordinator (coordinator/round.h) remembers between its rounds in order to apply
 * limits to a queue and to its groups of jobs. A job that waits for a limit is "blocked".
 *
 * A group is active, and has a key, while it has blocked jobs or uses part of a limit (usage.h).
 * It is runnable if it has blocked jobs and its own limits allow another one to be admitted (made
 * ready). Each runnable group has a second key that sorts by the group's next turn, so that a round
 * finds the groups to serve without reading the others. Jobs that wait for something else, such as
 * the limit of their name, are found through a wait list instead (lanes.h).
 *
 * Turns are points on a virtual clock. Each admission moves the clock to the group's turn, and
 * postpones the group's next turn by an amount that is inversely proportional to its weight.
 *
 * A "round" is one iteration of the coordinator. A "lane" has the blocked jobs of a group that
 * match the same "selectors", which are the job names, tags and arguments that have a limit or
 * pause.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_STATE_H

#include "orchestration/limits/lanes.h"

typedef struct {
    jobq__shared_rules rules;
    jobq__usage usage; /* of all groups together */
    int64_t clock;     /* the turn of the latest admission */
    int64_t active_groups, runnable_groups;
    bool has_default_group; /* the hidden group of the jobs without a group is active */
    jobq__queue_lanes lanes;
    /* How many extra groups and jobs the next round reads. It is above 0 if the last round found
     * that the first ones were held back or deleted. */
    int64_t lookahead;
    /* After a limit for a prefix such as "customer-*" has changed, the active groups are examined
     * page by page. This is the name at which the next page starts, or NULL outside such a scan. */
    jobq_slice scan_from;
    bool may_lack_keys; /* a runnable group's second key may be missing, because of damage */
    /* NULL, or a description of the record that could not be decoded, for error messages. The state
     * must then not be used or saved. */
    const char *unreadable;
} jobq__queue_state;

typedef struct {
    jobq_slice name;
    jobq__usage usage;
    jobq__lane base; /* the lane without selectors, and the head of the list of lanes */
    /* Running totals of the jobs that have entered the base lane, and of those known to have left
     * it. The difference is an upper bound of its size, because the store does not report the
     * deletion of blocked jobs. */
    int64_t arrived, taken;
    int64_t turn;
    /* What the store has: */
    bool was_active;
    int64_t runnable_turn;  /* the turn in the group's second key, or 0 if it has no such key */
    const char *unreadable; /* as for the queue */
} jobq__group_state;

/* The prefetch functions add the keys that the load functions need to the transaction's next
 * read. The save functions delete the keys of a group or queue that has become idle. */
void jobq__queue_state_prefetch(jobq__txn *txn);
void jobq__queue_state_load(jobq__txn *txn, jobq__queue_state *out);
void jobq__queue_state_save(jobq__txn *txn, jobq__queue_state *queue);
/* Like jobq__usage_change, for the queue and for the selectors of the jobs' lane. */
void jobq__queue_change_usage(jobq__queue_state *queue, jobq_slice selectors, uint8_t old_flags,
                              uint8_t new_flags, int64_t count);
/* Whether a group may have a job of at least that priority which only the queue's own limit could
 * hold back. Call it after the groups have been saved. */
bool jobq__queue_has_runnable(jobq__queue_state *queue, uint8_t min_priority);
/* Returns how much of `demand` the queue's own limit and the size of a commit allow. */
int64_t jobq__queue_admissible(const jobq__queue_state *queue, size_t demand);

void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name);
jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name);
/* Also updates the queue's counts of groups. Call it at most once per loaded group. */
void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group);
/* Whether the group's own limits allow another job. */
bool jobq__group_has_room(const jobq__group_state *group);
/* Sets both totals, and base.has_jobs from them. Neither may decrease: when an admission finds the
 * lane empty, the store reports the value that `arrived` had then, and a later round raises `taken`
 * to that value. */
void jobq__group_set_counts(jobq__group_state *group, int64_t arrived, int64_t taken);
/* Corrects the totals so that their difference is `count`, after the whole base lane was read. */
void jobq__group_recount(jobq__group_state *group, int64_t count);

/* Rebuilds the state of a group, or of the queue if group.p is NULL, if it cannot be decoded. The
 * queue's counts become the sums of its groups. A group forgets its admitted jobs, and assumes that
 * it has blocked ones. Both forget the recent starts that count towards a rate limit. */
void jobq__state_reset_if_unreadable(jobq__txn *txn, jobq_slice group);

/* Returns the group's name in the key of its state or of its rule. */
jobq_slice jobq__key_group(jobq_slice key);

/* Returns the range of the `limit` runnable groups with the earliest turns. */
jobq_kv_range jobq__runnable_range(jobq__txn *txn, size_t limit);
jobq_slice jobq__runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group);
/* Returns the group's name in a key of that range. */
jobq_slice jobq__runnable_key_group(jobq_slice key);

#endif
