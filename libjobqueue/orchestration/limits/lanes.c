/* SPDX-License-Identifier: MIT
 *
 * Loads and stores the bookkeeping for limits and pauses of job names, tags and arguments, as part
 * of the records that state.c keeps for a queue and its groups.
 *
 * A "selector" is a job name, tag or argument that has a limit or pause. The blocked (waiting) jobs
 * of a group are divided into "lanes" by the selectors that they match, so that jobs whose limit is
 * full do not hold up the others. New jobs enter the "base" lane, which has no selectors.
 *
 * A lane's "condition" is what its next job needs: room in the limits of certain selectors, and a
 * high enough priority. A "wait list" is a range of keys, one for each lane with the same
 * condition. It is sorted by "turn", the virtual time at which a lane is served next (fairness.h).
 *
 * For example, each customer is a group, and the job name Export has a concurrency of 2. Each
 * customer's waiting exports are then one lane, and all those lanes are in one wait list. A "round"
 * (an iteration of the coordinator) reads that list only while fewer than 2 exports are ready or
 * running.
 *
 * The queue's record has the "usage" of each selector (how much of its limit is in use), followed
 * by the conditions of the wait lists. A group's record has its lanes.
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
    (*link)->usage.is_rebuilt = true;
    return &(*link)->usage;
}

jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id)
{
    const jobq__usage *usage = find_or_add_usage(queue, id);

    return usage ? *usage : (jobq__usage){0};
}

void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count)
{
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);) {
        jobq__usage *usage = find_or_add_usage(queue, id);

        if (usage)
            jobq__usage_change(usage, old_flags, new_flags, count);
    }
}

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
 * returns that buffer. A complete key continues with the lane's turn and name. */
static jobq__buf *begin_wait_list_key(jobq__txn *txn, jobq__condition condition)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_WAIT_LIST);
    encode_condition(key, condition);
    return key;
}

static jobq_slice wait_list_key(jobq__txn *txn, jobq_slice group, const jobq__lane *lane)
{
    const jobq_slice name = jobq__lane_name(txn, group, lane->selectors);
    jobq__buf *key = begin_wait_list_key(txn, lane->stored_condition);

    jobq__encode_int(key, lane->turn);
    jobq__buf_add(key, name.p, name.n);
    return jobq__txn_encoded(txn);
}

jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit)
{
    begin_wait_list_key(txn, list->condition);
    return jobq__txn_prefix_range(txn, jobq__txn_encoded(txn), limit);
}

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

/* Finds or adds the wait list for a condition, and marks it as not empty. `has_key` is false for a
 * lane of the hidden default group, which has the jobs without a group. Every round loads that
 * group, so its lanes need no keys to be found. */
static void register_wait_list(jobq__queue_lanes *queue, jobq__condition condition, bool has_key)
{
    jobq__wait_list **link = &queue->lists;

    while (*link && ((*link)->condition.priority != condition.priority ||
                     !jobq__slice_equal((*link)->condition.selectors, condition.selectors)))
        link = &(*link)->next;
    if (!*link)
        *link = jobq__txn_alloc(queue->txn, sizeof(**link));
    if (!*link)
        return;
    (*link)->condition = condition;
    (*link)->has_keys |= has_key;
    (*link)->has_default_lane |= !has_key;
}

static bool has_lanes(const jobq__wait_list *list)
{
    return list->has_keys || list->has_default_lane;
}

bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority)
{
    for (const jobq__wait_list *list = queue->lists; list; list = list->next)
        if (has_lanes(list) && jobq__condition_holds(queue, list->condition, min_priority))
            return true;
    return false;
}

/* ---- the lanes of a queue -------------------------------------------------------------------- */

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

bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue)
{
    bool is_in_use = false;

    for (jobq__selector_usage *item = queue->usages; item; item = item->next) {
        /* A rate limit sets a timer for when it allows the next start. A timer's subject names the
         * group to load. This one only has to cause a round, so its group is empty. */
        const jobq_slice subject = jobq__lane_name(queue->txn, jobq__slice_text(""), item->id);
        const bool has_waiting =
            !jobq__usage_has_permit(&item->usage) && has_lane_waiting_for(queue, item->id);

        jobq__usage_end_round(queue->txn, &item->usage, subject, has_waiting);
        is_in_use |= !jobq__usage_is_zero(&item->usage);
    }
    return is_in_use;
}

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

void jobq__lane_init(jobq__lane *lane, jobq_slice selectors)
{
    const jobq__condition condition = {selectors, JOBQ__TOP_PRIORITY};

    *lane =
        (jobq__lane){.selectors = selectors, .stored_condition = condition, .condition = condition};
}

/* Finds the lane with these selectors, or appends it. Returns `base` if that fails the
 * transaction. */
jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors)
{
    jobq__lane *lane = base;

    for (; !jobq__slice_equal(lane->selectors, selectors); lane = lane->next) {
        if (lane->next)
            continue;
        lane->next = jobq__txn_alloc(txn, sizeof(*lane));
        if (!lane->next)
            return base;
        jobq__lane_init(lane->next, selectors);
    }
    return lane;
}

/* Even the base lane can have a condition: its first job may have too low a priority, or may match
 * a selector in a group whose jobs must stay in order. */
bool jobq__lane_is_conditional(const jobq__lane *lane)
{
    return lane->selectors.n > 0 || lane->condition.selectors.n > 0 ||
           lane->condition.priority < JOBQ__TOP_PRIORITY;
}

void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base)
{
    jobq__lane_init(base, jobq__slice_text(""));
    while (jobq__decode_byte(in) == MORE) {
        jobq__lane *lane = jobq__lane_get(txn, base, decode_selectors(in));

        lane->has_jobs = true;
        lane->turn = jobq__decode_int_in(in, 0, JOBQ__MAX_TURN);
        lane->stored_condition = decode_condition(in);
        if (jobq__decode_byte(in)) /* the lane is in a wait list */
            lane->key = wait_list_key(txn, group, lane);
    }
}

void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base)
{
    for (const jobq__lane *lane = base; lane; lane = lane->next) {
        /* A base lane is stored only if it has a turn, which it gets by waiting for a condition.
         * Whether it has jobs is known from the counts that state.c stores for the group. */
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

/* Puts each lane of a group into the wait list for its current condition, and removes it from its
 * old one. While the group's own limits are full, its lanes are in no list. */
void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room)
{
    /* The hidden default group needs none; see register_wait_list. */
    const bool needs_keys = jobq__group_is_visible(group);

    for (jobq__lane *lane = base; lane; lane = lane->next) {
        const bool is_waiting = lane->has_jobs && jobq__lane_is_conditional(lane);
        const bool is_listed = is_waiting && group_has_room;
        jobq_slice key = {0};

        lane->stored_condition = lane->condition;
        if (is_waiting && lane->turn == 0)
            lane->turn = group_turn;
        if (is_listed)
            register_wait_list(queue, lane->condition, needs_keys);
        if (is_listed && needs_keys)
            key = wait_list_key(queue->txn, group, lane);
        if (jobq__slice_equal(key, lane->key))
            continue;
        if (lane->key.p)
            jobq__txn_delete(queue->txn, lane->key);
        if (key.p)
            jobq__txn_put(queue->txn, key, jobq__slice_text(""));
        lane->key = key;
    }
}
