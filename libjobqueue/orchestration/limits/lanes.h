/* SPDX-License-Identifier: MIT
 *
 * The bookkeeping for limits and pauses of job names, tags and arguments.
 *
 * A "selector" is a job name, tag or argument that has a limit or pause. The blocked (waiting) jobs
 * of a group are divided into "lanes" by the selectors that they match, so that jobs whose limit is
 * full do not hold up the others. New jobs enter the "base" lane, which has no selectors.
 *
 * A lane's "condition" is what its next job needs besides room in its group and queue. A "wait
 * list" is an index of all lanes with the same condition, sorted by whose turn is next
 * (fairness.h).
 *
 * For example, if the job name Export has a concurrency of 2, each customer's waiting exports are
 * one lane, and all those lanes are in one wait list. The coordinator reads that list only while
 * fewer than 2 exports are admitted (ready or running), so waiting exports cost nothing.
 *
 * A group is a set of jobs that share limits, here those of a customer. A "turn" is the virtual
 * time at which a group or lane is served next. A "round" is one iteration of the coordinator.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LANES_H
#define JOBQ_ORCHESTRATION_LIMITS_LANES_H

#include "orchestration/limits/selectors.h"
#include "orchestration/limits/usage.h"

#define JOBQ__MAX_TURN (INT64_MAX / 2)

typedef struct {
    jobq_slice selectors; /* each of these selectors must have room */
    /* No job of the lane is more urgent than this. JOBQ__TOP_PRIORITY if that is not known. */
    uint8_t priority;
} jobq__condition;

/* ---- the lanes of a queue -------------------------------------------------------------------- */

typedef struct jobq__selector_usage {
    struct jobq__selector_usage *next;
    jobq_slice id;
    jobq__usage usage;
} jobq__selector_usage;

typedef struct jobq__wait_list {
    struct jobq__wait_list *next;
    jobq__condition condition;
    bool has_keys; /* may stay true after the last one is deleted, until the list is next read */
    /* Not stored: */
    bool has_default_lane; /* jobs without a group wait here; their lanes need no key */
    jobq_kv_range page;    /* the keys that this round has read */
} jobq__wait_list;

/* Part of the queue's state. Set `txn` and `rules` before calling any function. */
typedef struct {
    jobq__txn *txn;
    const jobq__shared_rules *rules;
    jobq__selector_usage *usages;
    jobq__wait_list *lists;
} jobq__queue_lanes;

void jobq__queue_lanes_decode(jobq__queue_lanes *queue, jobq__decoder *in);
/* Calls jobq__usage_end_round for each selector, which sets the timers for rate limits. Returns
 * whether any selector's limit is in use. */
bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue);
/* Returns the bytes that jobq__queue_lanes_decode reads. Call the function above first. */
jobq_slice jobq__queue_lanes_encode(const jobq__queue_lanes *queue);

/* Returns the usage and the rule of one selector. */
jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id);
/* Calls jobq__usage_change for each selector in the set. */
void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count);
/* Returns how many more jobs all of the selectors allow, or INT32_MAX if none has a limit or
 * pause. */
int64_t jobq__selectors_room(jobq__queue_lanes *queue, jobq_slice selectors);
/* Whether any of the selectors has a rate limit. */
bool jobq__selectors_have_rate(jobq__queue_lanes *queue, jobq_slice selectors);

/* Whether a round that admits no job below `min_priority` could admit one with this condition. */
bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority);
/* Whether the condition of any wait list that has lanes holds. Call it after the groups have been
 * saved. */
bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority);

/* Returns the range of the list's first `limit` keys. */
jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit);
/* Returns the lane's name in the i-th key of the list's page. `turn_out` may be NULL. */
jobq_slice jobq__wait_list_lane(const jobq__wait_list *list, size_t i, int64_t *turn_out);

/* ---- the lanes of a group -------------------------------------------------------------------- */

typedef struct jobq__lane {
    struct jobq__lane *next;
    jobq_slice selectors; /* empty for the base lane, into which the group's jobs are pushed */
    /* The group's turn when the lane began to wait, or 0. The lane keeps this place in its list
     * while the group's other lanes take turns, because it could otherwise starve. */
    int64_t turn;
    jobq_slice key;                   /* in a wait list, as the store has it; absent if none */
    jobq__condition stored_condition; /* as the last round left it */
    /* Not stored: */
    bool has_jobs; /* it may have blocked jobs */
    /* What this round finds that the lane waits for. It starts as the lane's own selectors with
     * JOBQ__TOP_PRIORITY, because new jobs may have made stored_condition obsolete. */
    jobq__condition condition;
    const jobq_peek_range *peeked; /* its first jobs, if this round has read them */
    int64_t admitting;             /* jobs that this round admits */
} jobq__lane;

void jobq__lane_init(jobq__lane *lane, jobq_slice selectors);
/* A group's lanes are a list that starts with its base lane, which this function initializes. */
void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base);
void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base);
/* Finds a lane, or adds one without jobs. After an error, returns the base lane. */
jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors);
/* Whether the lane waits for a selector or for its priority, and so belongs in a wait list. Other
 * lanes are found through the index of runnable groups (state.h). */
bool jobq__lane_is_conditional(const jobq__lane *lane);
/* Puts a group's lanes into the wait lists for their current conditions. While the group's own
 * limits are full, its lanes are in no list. */
void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room);

#endif
