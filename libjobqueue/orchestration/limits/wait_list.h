/* SPDX-License-Identifier: MIT
 *
 * The keys of a "wait list", a stored index of the jobs that wait for the same limit.
 *
 * Suppose that at most 2 Export jobs may run at once. A job name, tag or argument with a limit,
 * here Export, is a "selector". Each customer's waiting exports form a "lane" (lanes.h), which has
 * a key in the queue's sorted key-value map:
 *
 *     condition   turn   lane name
 *     {Export}    70     alice {Export}
 *     {Export}    85     bob {Export}
 *
 * The condition is what the lane waits for, and the turn is its place in line. When another export
 * may start, reading the first keys with that condition finds the lanes to serve. Workers do that
 * in a "round", one transaction that applies the limits.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_WAIT_LIST_H
#define JOBQ_ORCHESTRATION_LIMITS_WAIT_LIST_H

#include "orchestration/limits/selectors.h"

/* What a lane's next job waits for, apart from the limits of its group and queue. */
typedef struct {
    jobq_slice selectors; /* concatenated hashes; the limit of each must allow another job */
    /* The highest priority in the lane, or JOBQ__TOP_PRIORITY if unknown. While workers are busy
     * with ready jobs of priority 5, a less urgent job would occupy its limit without starting. The
     * round then has a `min_priority` of 5, and skips the lanes below that. */
    uint8_t priority;
} jobq__condition;

/* The lanes with the same condition. */
typedef struct jobq__wait_list {
    struct jobq__wait_list *next;
    jobq__condition condition;
    bool has_keys; /* may be stale: only reading the list shows that its last key is gone */

    /* The remaining fields last for one round. */

    /* Whether a lane of the jobs without a group (the "default group") is in this list. Such a lane
     * needs no key, because every round loads that group anyway. */
    bool has_default_group_lane;
    jobq_kv_range page; /* the keys that this round has read */
} jobq__wait_list;

/* Builds the key of the lane `name`. */
jobq_slice jobq__wait_list_key(jobq__txn *txn, jobq__condition condition, int64_t turn,
                               jobq_slice name);
/* Returns a request for the list's first `limit` keys, for the caller to read into list->page. */
jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit);
/* Returns the lane's name in the i-th key of the list's page. `turn_out` may be NULL. */
jobq_slice jobq__wait_list_lane(const jobq__wait_list *list, size_t i, int64_t *turn_out);

/* The stored form of a condition and of its selectors. Invalid input sets in->failed. */
void jobq__condition_encode(jobq__buf *out, jobq__condition condition);
jobq__condition jobq__condition_decode(jobq__decoder *in);
jobq_slice jobq__decode_selectors(jobq__decoder *in);

#endif
