/* SPDX-License-Identifier: MIT
 *
 * Loads and stores the state that keeps jobs whose limit is full from holding up other jobs.
 *
 * Suppose that at most 2 Export jobs may run at once, and that jobs are grouped by customer. A job
 * name, tag or argument with a limit or pause, here Export, is a "selector". Each group's waiting
 * jobs are divided into "lanes" by their selectors, so that Alice's mails can pass her exports:
 *
 *     group   lane       jobs             condition (what the lane waits for)
 *     alice   (base)     Mail, Mail       none
 *     alice   {Export}   Export, Export   room in the limit of Export
 *     bob     {Export}   Export           room in the limit of Export
 *
 * Lanes with the same condition form a "wait list". It is sorted by `turn`, a number that gives a
 * lane's place in line, so that Alice and Bob are served fairly.
 *
 * Workers apply limits in "rounds". A round is one transaction (`txn`) that loads the state, makes
 * the allowed jobs ready and stores the state again. It reads the list of the {Export} lanes only
 * if another export may start.
 *
 * The state is in the queue's sorted key-value map:
 *
 *     the queue's record    each selector's usage (1 of 2 exports), and each wait list's condition
 *     a group's record      its lanes
 *     a wait list           one key (condition, turn, lane name) per lane, with an empty value
 *
 * Below, `id` is the hash of one selector, and `selectors` is a concatenation of such ids.
 */
#include "orchestration/limits/lanes.h"

#include "driver/common.h"

/* In a record, each element of a list is preceded by MORE, and the last is followed by END. */
enum { END, MORE };

/* ---- the usage of selectors ------------------------------------------------------------------ */

/* Finds the selector's usage, or adds an unused one. Returns NULL after an error. */
static jobq__usage *find_or_add_usage(jobq__queue_lanes *queue, jobq_slice id)
{
    jobq__selector_usage **link = &queue->usages;

    for (; *link; link = &(*link)->next)
        if (jobq__slice_equal((*link)->id, id))
            return &(*link)->usage;
    *link = jobq__txn_alloc(queue->txn, sizeof(**link));
    if (!*link)
        return NULL;
    (*link)->id = id;
    (*link)->usage.rule = jobq__rule_for_selector(queue->txn, queue->rules, id);
    /* Repairing a damaged queue record drops the selectors' counts, so jobs may end that were never
     * counted here. This flag keeps the counts from becoming negative. */
    (*link)->usage.may_undercount = true;
    return &(*link)->usage;
}

jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id)
{
    const jobq__usage *usage = find_or_add_usage(queue, id);

    return usage ? *usage : (jobq__usage){0};
}

/* Records that `count` jobs have, for example, become ready or ended. The flags (JOBQ_ADMISSION_*)
 * say how those jobs counted against limits before, and how they count now. */
void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count)
{
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);) {
        jobq__usage *usage = find_or_add_usage(queue, id);

        if (usage)
            jobq__usage_change(usage, old_flags, new_flags, count);
    }
}

/* Returns how many more jobs the strictest of the selectors allows. */
int64_t jobq__selectors_room(jobq__queue_lanes *queue, jobq_slice selectors)
{
    int64_t room = INT32_MAX;

    for (jobq_slice id; jobq__selectors_next(&selectors, &id);) {
        const jobq__usage *usage = find_or_add_usage(queue, id);

        room = usage ? jobq__min(room, jobq__usage_room(usage)) : 0;
    }
    return room;
}

bool jobq__selectors_have_rate(jobq__queue_lanes *queue, jobq_slice selectors)
{
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__selector_usage_get(queue, id).rule.rate)
            return true;
    return false;
}

/* ---- conditions ------------------------------------------------------------------------------ */

/* Whether a lane with this condition may have a job made ready now.
 *
 * Priority matters as well as room. While workers are busy with ready jobs of priority 5, a less
 * urgent job would occupy its limit without starting, so the round has a `min_priority` of 5.
 * condition.priority is the highest priority in the lane. If that is unknown, it is
 * JOBQ__TOP_PRIORITY, which always passes. */
bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority)
{
    return condition.priority >= min_priority &&
           jobq__selectors_room(queue, condition.selectors) > 0;
}

static void encode_condition(jobq__buf *out, jobq__condition condition)
{
    jobq__encode_bytes(out, condition.selectors);
    jobq__buf_addc(out, (char)condition.priority);
}

static jobq_slice decode_selectors(jobq__decoder *in)
{
    const jobq_slice selectors = jobq__decode_bytes(in);

    in->failed |= !selectors.p || selectors.n > JOBQ__SELECTOR_SET_SIZE;
    return in->failed ? jobq__slice_text("") : selectors;
}

static jobq__condition decode_condition(jobq__decoder *in)
{
    jobq__condition condition = {.selectors = decode_selectors(in)};

    condition.priority = jobq__decode_byte(in);
    in->failed |= condition.priority > JOBQ__TOP_PRIORITY;
    return condition;
}

/* ---- wait lists ------------------------------------------------------------------------------ */

/* Writes the prefix that all keys of a wait list share to the transaction's encoding buffer, and
 * returns that buffer. jobq__txn_encoded then returns a copy of the buffer's contents. */
static jobq__buf *begin_wait_list_key(jobq__txn *txn, jobq__condition condition)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_WAIT_LIST);
    encode_condition(key, condition);
    return key;
}

static jobq_slice wait_list_key(jobq__txn *txn, jobq_slice group, const jobq__lane *lane,
                                jobq__condition condition)
{
    const jobq_slice name = jobq__lane_name(txn, group, lane->selectors);
    jobq__buf *key = begin_wait_list_key(txn, condition);

    jobq__encode_int(key, lane->turn);
    jobq__buf_add(key, name.p, name.n);
    return jobq__txn_encoded(txn);
}

/* Returns a request for the list's first `limit` keys, for the caller to read into list->page. */
jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit)
{
    jobq_slice prefix;

    begin_wait_list_key(txn, list->condition);
    prefix = jobq__txn_encoded(txn);
    return jobq__txn_prefix_range(txn, prefix, limit);
}

/* Returns the lane's name in the i-th key that this round has read from the list. */
jobq_slice jobq__wait_list_lane(const jobq__wait_list *list, size_t i, int64_t *turn_out)
{
    jobq__decoder in = jobq__decoder_of(list->page.items[i].key);
    int64_t turn;

    jobq__decode_byte(&in); /* JOBQ__KEY_WAIT_LIST */
    decode_condition(&in);
    turn = jobq__decode_int(&in);
    if (turn_out)
        *turn_out = turn;
    return jobq__decode_rest(&in);
}

static bool is_same_condition(jobq__condition a, jobq__condition b)
{
    return a.priority == b.priority && jobq__slice_equal(a.selectors, b.selectors);
}

/* Notes that a lane waits for the condition, and adds a wait list if there is none yet.
 *
 * A lane's key in the list tells a round which group to load. Jobs without a group are in a hidden
 * "default group", which every round loads anyway. `has_key` is false for the lanes of that
 * group. */
static void register_wait_list(jobq__queue_lanes *queue, jobq__condition condition, bool has_key)
{
    jobq__wait_list **link = &queue->lists;

    while (*link && !is_same_condition((*link)->condition, condition))
        link = &(*link)->next;
    if (!*link)
        *link = jobq__txn_alloc(queue->txn, sizeof(**link));
    if (!*link)
        return;
    (*link)->condition = condition;
    if (has_key)
        (*link)->has_keys = true;
    else
        (*link)->has_default_group_lane = true;
}

static bool has_lanes(const jobq__wait_list *list)
{
    return list->has_keys || list->has_default_group_lane;
}

/* Whether the condition of any waiting lane holds. */
bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority)
{
    for (const jobq__wait_list *list = queue->lists; list; list = list->next)
        if (has_lanes(list) && jobq__condition_holds(queue, list->condition, min_priority))
            return true;
    return false;
}

/* ---- the queue's record ---------------------------------------------------------------------- */

/* Reads two lists: each selector's id with its usage, and then the condition of each wait list. */
void jobq__queue_lanes_decode(jobq__queue_lanes *queue, jobq__decoder *in)
{
    while (jobq__decode_byte(in) == MORE) {
        jobq__usage *usage = find_or_add_usage(queue, decode_selectors(in));
        jobq__decoder fields = jobq__decoder_of(jobq__decode_bytes(in));

        if (usage)
            *usage = jobq__usage_decode(&fields, &usage->rule, queue->txn->now_ms);
        in->failed |= fields.failed;
    }
    while (jobq__decode_byte(in) == MORE)
        register_wait_list(queue, decode_condition(in), /* has_key */ true);
}

static bool has_lane_waiting_for(const jobq__queue_lanes *queue, jobq_slice id)
{
    for (const jobq__wait_list *list = queue->lists; list; list = list->next)
        if (has_lanes(list) && jobq__selectors_include(list->condition.selectors, id))
            return true;
    return false;
}

/* Records this round's job starts for the rate limits. If lanes wait because a rate such as 10 per
 * minute is used up, this sets a timer, which causes a round when the next job may start. Returns
 * whether any selector's limit is in use. */
bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue)
{
    bool is_in_use = false;

    for (jobq__selector_usage *item = queue->usages; item; item = item->next) {
        /* A timer's name has the form of a lane's name, a group followed by selectors. The group is
         * empty here, because a selector's rate applies to all groups. */
        const jobq_slice timer_name = jobq__lane_name(queue->txn, jobq__slice_text(""), item->id);
        const bool lanes_wait_for_rate =
            !jobq__usage_has_permit(&item->usage) && has_lane_waiting_for(queue, item->id);

        jobq__usage_end_round(queue->txn, &item->usage, timer_name, lanes_wait_for_rate);
        is_in_use |= !jobq__usage_is_zero(&item->usage);
    }
    return is_in_use;
}

/* The reverse of jobq__queue_lanes_decode. Unused selectors and lists without keys are left out. */
jobq_slice jobq__queue_lanes_encode(const jobq__queue_lanes *queue)
{
    jobq__buf *out = jobq__txn_encoder(queue->txn);
    jobq__buf fields = {0};

    for (const jobq__selector_usage *item = queue->usages; item; item = item->next) {
        if (jobq__usage_is_zero(&item->usage))
            continue;
        jobq__buf_reset(&fields);
        jobq__usage_encode(&fields, &item->usage);
        out->failed |= fields.failed;
        jobq__buf_addc(out, MORE);
        jobq__encode_bytes(out, item->id);
        jobq__encode_bytes(out, jobq__slice(fields.p, fields.n));
    }

    jobq__buf_free(&fields);
    jobq__buf_addc(out, END);
    for (const jobq__wait_list *list = queue->lists; list; list = list->next)
        if (list->has_keys) {
            jobq__buf_addc(out, MORE);
            encode_condition(out, list->condition);
        }
    jobq__buf_addc(out, END);
    return jobq__txn_encoded(queue->txn);
}

/* ---- the lanes of a group -------------------------------------------------------------------- */

/* A lane has two conditions. `stored_condition` is the one in the group's record. Each round works
 * out `condition` afresh (candidates.c), because a more urgent job may have arrived. */
void jobq__lane_init(jobq__lane *lane, jobq_slice selectors)
{
    const jobq__condition condition = {selectors, JOBQ__TOP_PRIORITY};

    *lane =
        (jobq__lane){.selectors = selectors, .stored_condition = condition, .condition = condition};
}

/* A group's lanes are a linked list that starts at `base`. Finds the lane with these selectors, or
 * appends it. If memory runs out, the transaction is marked as failed and `base` is returned. */
jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors)
{
    jobq__lane *last = base;

    if (jobq__slice_equal(base->selectors, selectors))
        return base;
    for (; last->next; last = last->next)
        if (jobq__slice_equal(last->next->selectors, selectors))
            return last->next;

    last->next = jobq__txn_alloc(txn, sizeof(*last));
    if (!last->next)
        return base;
    jobq__lane_init(last->next, selectors);
    return last->next;
}

/* Whether the lane belongs in a wait list. The three cases are:
 * - its jobs match a selector, as Alice's exports do;
 * - its group must run in order, so that her mails wait for the limit of an export ahead of them;
 * - its jobs were held back because their priority is too low. */
bool jobq__lane_is_conditional(const jobq__lane *lane)
{
    return lane->selectors.n > 0 || lane->condition.selectors.n > 0 ||
           lane->condition.priority < JOBQ__TOP_PRIORITY;
}

/* Reads the lanes in a group's record into the linked list that starts at `base`. */
void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base)
{
    jobq__lane_init(base, jobq__slice_text(""));
    while (jobq__decode_byte(in) == MORE) {
        jobq__lane *lane = jobq__lane_get(txn, base, decode_selectors(in));

        lane->has_jobs = true;
        lane->turn = jobq__decode_int_in(in, 0, JOBQ__MAX_TURN);
        lane->stored_condition = decode_condition(in);
        if (jobq__decode_byte(in)) /* the lane is in a wait list */
            lane->key = wait_list_key(txn, group, lane, lane->stored_condition);
    }
}

void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base)
{
    for (const jobq__lane *lane = base; lane; lane = lane->next) {
        /* A turn of 0 means that the lane has not had to wait for a condition. Such a base lane
         * needs no entry, because the group's counts (state.c) show whether it has jobs. */
        if (!lane->has_jobs || (lane == base && lane->turn == 0))
            continue;
        jobq__buf_addc(out, MORE);
        jobq__encode_bytes(out, lane->selectors);
        jobq__encode_int(out, lane->turn);
        encode_condition(out, lane->stored_condition);
        jobq__buf_addc(out, (char)(lane->key.p != NULL));
    }
    jobq__buf_addc(out, END);
}

/* Replaces the lane's key in the store. A NULL slice means that the lane has no key. */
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

/* Puts each lane of a group into the wait list for its current condition, and removes it from its
 * old one. While the group's own limits are full, its lanes are in no list. */
void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room)
{
    /* False for the default group; see register_wait_list. */
    const bool needs_keys = jobq__group_is_user_defined(group);

    for (jobq__lane *lane = base; lane; lane = lane->next) {
        const bool is_waiting = lane->has_jobs && jobq__lane_is_conditional(lane);
        const bool is_listed = is_waiting && group_has_room;
        jobq_slice key = {0};

        lane->stored_condition = lane->condition;
        /* A lane that begins to wait takes its group's place in line, and keeps it. Otherwise each
         * of Alice's mails would send her exports to the back of their list. */
        if (is_waiting && lane->turn == 0)
            lane->turn = group_turn;
        if (is_listed)
            register_wait_list(queue, lane->condition, needs_keys);
        if (is_listed && needs_keys)
            key = wait_list_key(queue->txn, group, lane, lane->condition);
        replace_wait_list_key(queue->txn, lane, key);
    }
}
