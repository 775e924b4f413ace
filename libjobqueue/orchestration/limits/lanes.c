/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/lanes.h"

#include "driver/common/common.h"

/* In a record, each element of a list is preceded by MORE, and the last is followed by END. */
enum { END, MORE };

static jobq_slice key_of_lane(jobq__txn *txn, jobq_slice group, const jobq__lane *lane)
{
    return jobq__wait_list_key(txn, lane->stored_condition, lane->turn,
                               jobq__lane_name(txn, group, lane->selectors));
}

void jobq__lane_init(jobq__lane *lane, jobq_slice selectors)
{
    const jobq__condition condition = {selectors, JOBQ__TOP_PRIORITY};

    *lane =
        (jobq__lane){.selectors = selectors, .stored_condition = condition, .condition = condition};
}

jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors)
{
    jobq__lane *last = base;

    for (jobq__lane *lane = base; lane; lane = lane->next) {
        if (jobq__slice_equal(lane->selectors, selectors))
            return lane;
        last = lane;
    }

    last->next = jobq__txn_alloc(txn, sizeof(*last));
    if (!last->next)
        return base;
    jobq__lane_init(last->next, selectors);
    return last->next;
}

/* The three cases are:
 * - Its jobs match a selector, as Alice's exports do.
 * - Its group must run in order, so that her mails wait for the limit of an export ahead of them.
 * - Workers are busy with more urgent jobs. The condition then has the priority of the lane's first
 *   job instead of JOBQ__TOP_PRIORITY. */
bool jobq__lane_is_conditional(const jobq__lane *lane)
{
    return lane->selectors.n > 0 || lane->condition.selectors.n > 0 ||
           lane->condition.priority < JOBQ__TOP_PRIORITY;
}

void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base)
{
    jobq__lane_init(base, jobq__slice_text(""));
    while (jobq__decode_byte(in) == MORE) {
        jobq__lane *lane = jobq__lane_get(txn, base, jobq__decode_selectors(in));

        lane->has_jobs = true;
        lane->turn = jobq__decode_int_in(in, 0, JOBQ__MAX_TURN);
        lane->stored_condition = jobq__condition_decode(in);
        if (jobq__decode_byte(in)) /* the lane is in a wait list */
            lane->key = key_of_lane(txn, group, lane);
    }
}

void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base)
{
    for (const jobq__lane *lane = base; lane; lane = lane->next) {
        /* A base lane that has not had to wait needs no entry, because the group's counts
         * show whether it has jobs. */
        if (!lane->has_jobs || (lane == base && lane->turn == 0))
            continue;
        jobq__buf_addc(out, MORE);
        jobq__encode_bytes(out, lane->selectors);
        jobq__encode_int(out, lane->turn);
        jobq__condition_encode(out, lane->stored_condition);
        jobq__buf_addc(out, (char)(lane->key.p != NULL));
    }
    jobq__buf_addc(out, END);
}

/* A NULL slice means that the lane has no key. */
static void replace_wait_list_key(jobq__txn *txn, jobq__lane *lane, jobq_slice key)
{
    if (jobq__slice_equal(key, lane->key))
        return;
    if (lane->key.p)
        jobq__txn_delete(txn, lane->key);
    if (key.p)
        jobq__txn_put(txn, key, jobq__slice_text(""));
    lane->key = key;
}

void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room)
{
    const bool needs_keys = jobq__group_is_user_defined(group);

    for (jobq__lane *lane = base; lane; lane = lane->next) {
        const bool is_waiting = lane->has_jobs && jobq__lane_is_conditional(lane);
        const bool is_listed = is_waiting && group_has_room;
        jobq_slice key = {0};

        lane->stored_condition = lane->condition;
        if (is_waiting && lane->turn == 0)
            lane->turn = group_turn;
        if (is_listed)
            jobq__wait_list_register(queue, lane->condition, needs_keys);
        if (is_listed && needs_keys)
            key = key_of_lane(queue->txn, group, lane);
        replace_wait_list_key(queue->txn, lane, key);
    }
}
