/* SPDX-License-Identifier: MIT
 *
 * The lanes of a group, which keep jobs whose limit is full from holding up the others.
 *
 * Suppose that at most 2 Export jobs may run at once, and that jobs are grouped by customer.
 * Alice's mails can pass her exports:
 *
 *     group   lane       jobs             condition (what the lane waits for)
 *     alice   (base)     Mail, Mail       none
 *     alice   {Export}   Export, Export   room in the limit of Export
 *     bob     {Export}   Export           room in the limit of Export
 *
 * The lanes are stored in their group's record. A lane with a condition also has a key in that
 * condition's wait list, so that the next export can be found without reading every group.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LANES_H
#define JOBQ_ORCHESTRATION_LIMITS_LANES_H

#include "orchestration/limits/selectors.h"
#include "orchestration/limits/usage.h"

/* ---- wait lists ------------------------------------------------------------------------------ */

/* What a lane's next job waits for, apart from the limits of its group and queue. */
typedef struct {
    jobq_slice selectors; /* concatenated hashes; the limit of each must allow another job */
    /* The highest priority in the lane, or JOBQ__TOP_PRIORITY if unknown. A round skips the lanes
     * below its min_priority. */
    uint8_t priority;
} jobq__condition;

/* The lanes with the same condition. */
typedef struct jobq__wait_list {
    struct jobq__wait_list *next;
    jobq__condition condition;
    bool has_keys; /* may be stale: only reading the list shows that its last key is gone */

    /* The remaining fields last for one round. */

    /* Whether a lane of the default group is in this list. Such a lane needs no key, because every
     * round loads that group anyway. */
    bool has_default_group_lane;
    jobq_kv_range page; /* the keys that this round has read */
} jobq__wait_list;

/* Returns a request for the list's first `limit` keys, for the caller to read into list->page. */
jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit);
/* Returns the lane's name in the i-th key of the list's page. `turn_out` may be NULL. */
jobq_slice jobq__wait_list_lane(const jobq__wait_list *list, size_t i, int64_t *turn_out);

/* ---- the selectors of a queue ---------------------------------------------------------------- */

/* A selector's limit and how much of it is in use, such as 1 of 2 exports. */
typedef struct jobq__selector_usage {
    struct jobq__selector_usage *next;
    jobq_slice id;
    jobq__usage usage;
} jobq__selector_usage;

/* The usages and wait lists of one queue. Set `txn` and `rules` before calling any function. */
typedef struct {
    jobq__txn *txn;
    const jobq__shared_rules *rules;
    jobq__selector_usage *usages;
    jobq__wait_list *lists;
} jobq__queue_lanes;

/* Loads the usages and the wait lists' conditions from the queue's stored record. */
void jobq__queue_lanes_decode(jobq__queue_lanes *queue, jobq__decoder *in);
/* Records this round's job starts for the rate limits, and sets timers for when those limits allow
 * more. Returns whether any selector's limit is in use. */
bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue);
/* Returns the bytes that jobq__queue_lanes_decode reads. End the round first. */
jobq_slice jobq__queue_lanes_encode(const jobq__queue_lanes *queue);

jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id);
/* Calls jobq__usage_change for each selector. */
void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count);
/* Returns how many more jobs all of the selectors allow, or INT32_MAX if none has a limit or
 * pause. */
int64_t jobq__selectors_room(jobq__queue_lanes *queue, jobq_slice selectors);
bool jobq__selectors_have_rate(jobq__queue_lanes *queue, jobq_slice selectors);

/* Whether the selectors allow another job, and the priority is at least `min_priority`. */
bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority);
/* Whether a lane in any wait list could have a job admitted. The lists must be up to date
 * (jobq__lanes_update_keys). */
bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority);

/* ---- the lanes of a group -------------------------------------------------------------------- */

#define JOBQ__MAX_TURN (INT64_MAX / 2)

typedef struct jobq__lane {
    struct jobq__lane *next;
    jobq_slice selectors; /* empty for the base lane */
    bool has_jobs;        /* false if the lane is known to be empty; it is then not stored */
    /* The group's turn when the lane began to wait, or 0 before that. The lane keeps it, because
     * each of Alice's mails would otherwise send her exports to the back of their wait list. */
    int64_t turn;
    jobq_slice key;                   /* the lane's stored key in a wait list, or a NULL slice */
    jobq__condition stored_condition; /* what the lane waited for at the end of the last round */

    /* The remaining fields last for one round. */

    /* What the lane waits for now. Each round works this out again, because a more urgent job may
     * have arrived. Until its jobs are read, the lane waits only for its own selectors. */
    jobq__condition condition;
    const jobq_peek_range *peeked; /* its first jobs, if this round has read them */
    int64_t admitting;             /* jobs that this round makes ready */
} jobq__lane;

/* Initializes a lane without jobs. */
void jobq__lane_init(jobq__lane *lane, jobq_slice selectors);
/* These read and write the lanes in a group's stored record. In memory, they are a linked list that
 * starts with the base lane. Decoding initializes `base`. */
void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base);
void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base);
/* Finds a lane, or adds one without jobs. After an error, returns the base lane. */
jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors);
/* Whether the lane waits for a selector's limit or for more urgent jobs, and so belongs in a wait
 * list. Alice's mails do neither. A round finds them in the runnable index. */
bool jobq__lane_is_conditional(const jobq__lane *lane);
/* Puts a group's lanes into the wait lists for their current conditions. While the group's own
 * limits are full, its lanes are in no list. */
void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room);

#endif
