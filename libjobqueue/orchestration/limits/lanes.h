/* SPDX-License-Identifier: MIT
 *
 * Keeps jobs whose limit is full from holding up the other jobs of their queue.
 *
 * A job that is subject to limits starts out blocked. The queue's coordinator runs in "rounds":
 * each loads the state below, "admits" (makes ready) the jobs that the limits allow, and stores the
 * state again. Groups of jobs, such as one per customer, are served in the order of their "turn", a
 * number that grows each time that the group is served (fairness.h).
 *
 * Suppose that at most 2 Export jobs run at once. A job name, tag or argument with such a limit,
 * or with a pause, is a "selector". Each group's blocked jobs are divided into "lanes" by the
 * selectors that they match:
 *
 *     group   lane       jobs
 *     alice   (base)     Mail, Mail       new jobs, and those that match no selector
 *     alice   {Export}   Export, Export
 *     bob     {Export}   Export
 *
 * Alice's mails can thus pass her exports. The two {Export} lanes wait for the same thing, so they
 * are in one "wait list". A round reads that list only while fewer than 2 exports are ready or
 * running, so waiting exports cost nothing.
 *
 * Below, `id` is the hash of one selector, and `selectors` is a concatenation of such ids.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LANES_H
#define JOBQ_ORCHESTRATION_LIMITS_LANES_H

#include "orchestration/limits/selectors.h"
#include "orchestration/limits/usage.h"

#define JOBQ__MAX_TURN (INT64_MAX / 2)

/* What a lane's next job waits for, apart from the limits of its group and queue. */
typedef struct {
    jobq_slice selectors; /* the limit of each must allow another job */
    /* The highest priority in the lane, or JOBQ__TOP_PRIORITY if unknown. A round that admits only
     * higher priorities skips the lane. */
    uint8_t priority;
} jobq__condition;

/* ---- the lanes of a queue -------------------------------------------------------------------- */

/* A selector's limit and how much of it is in use, such as 1 of 2 exports. */
typedef struct jobq__selector_usage {
    struct jobq__selector_usage *next;
    jobq_slice id;
    jobq__usage usage;
} jobq__selector_usage;

/* The lanes with the same condition. Each has a key (condition, turn, lane name) in the queue's
 * sorted key-value map, so reading a range of keys finds the lanes that are next. */
typedef struct jobq__wait_list {
    struct jobq__wait_list *next;
    jobq__condition condition;
    bool has_keys; /* may be stale: only reading the list shows that its last key is gone */

    /* The remaining fields last for one round. */

    /* A lane of jobs without a group waits here. It has no key, as every round loads it. */
    bool has_default_lane;
    jobq_kv_range page; /* the keys that this round has read */
} jobq__wait_list;

/* The usages and wait lists of one queue. Set `txn` and `rules` before calling any function. */
typedef struct {
    jobq__txn *txn;
    const jobq__shared_rules *rules; /* the configured limits and pauses */
    jobq__selector_usage *usages;
    jobq__wait_list *lists;
} jobq__queue_lanes;

void jobq__queue_lanes_decode(jobq__queue_lanes *queue, jobq__decoder *in);
/* Records this round's job starts for the rate limits, and sets timers for when those limits allow
 * more. Returns whether any selector's limit is in use. */
bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue);
/* Returns the bytes that jobq__queue_lanes_decode reads. End the round first. */
jobq_slice jobq__queue_lanes_encode(const jobq__queue_lanes *queue);

/* Returns the usage and the rule of one selector. */
jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id);
/* Updates the usage of each selector, for example after `count` jobs were admitted or have ended.
 * The flags (JOBQ_ADMISSION_*) say how those jobs counted against limits before, and do now. */
void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count);
/* Returns how many more jobs all of the selectors allow, or INT32_MAX if none has a limit or
 * pause. */
int64_t jobq__selectors_room(jobq__queue_lanes *queue, jobq_slice selectors);
/* Whether any of the selectors has a rate limit. */
bool jobq__selectors_have_rate(jobq__queue_lanes *queue, jobq_slice selectors);

/* Whether the selectors allow another job, and the priority is at least `min_priority`. */
bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority);
/* Whether a lane in any wait list could have a job admitted. Save the groups first, because that
 * brings the wait lists up to date. */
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
    jobq_slice key;                   /* the lane's stored key in a wait list, or a NULL slice */
    jobq__condition stored_condition; /* what the lane waited for at the end of the last round */

    /* The remaining fields last for one round. */

    bool has_jobs; /* the lane may have blocked jobs */
    /* What the lane waits for now. Each round works this out again, because a more urgent job may
     * have arrived. It starts as the lane's own selectors with JOBQ__TOP_PRIORITY. */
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
