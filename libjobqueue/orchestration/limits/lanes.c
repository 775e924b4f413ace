/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/lanes.h"

#include "driver/common/common.h"

/* In a record, each element of a list is preceded by MORE, and the last is followed by END. */
enum { END, MORE };

/* ---- wait lists ------------------------------------------------------------------------------ */

/* The keys with the same condition are one wait list, which is sorted by turn:
 *
 *                 |---- condition ----|
 *     key type    selectors    priority   turn   lane
 *     WAIT_LIST   {Export}     5          70     Alice's exports
 *     WAIT_LIST   {Export}     5          85     Bob's exports */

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

/* Writes the prefix that all keys of a wait list share to the encoder. */
static jobq__buf *begin_wait_list_key(jobq__txn *txn, jobq__condition condition)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_WAIT_LIST);
    encode_condition(key, condition);
    return key;
}

static jobq_slice make_wait_list_key(jobq__txn *txn, jobq__condition condition, int64_t turn,
                                     jobq_slice name)
{
    jobq__buf *key = begin_wait_list_key(txn, condition);

    jobq__encode_int(key, turn);
    jobq__buf_add(key, name.p, name.n);
    return jobq__txn_encoded(txn);
}

jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit)
{
    jobq_slice prefix;

    begin_wait_list_key(txn, list->condition);
    prefix = jobq__txn_encoded(txn);
    return jobq__txn_prefix_range(txn, prefix, limit);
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

/* ---- the selectors of a queue ---------------------------------------------------------------- */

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

bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority)
{
    return condition.priority >= min_priority &&
           jobq__selectors_room(queue, condition.selectors) > 0;
}

static bool is_same_condition(jobq__condition a, jobq__condition b)
{
    return a.priority == b.priority && jobq__slice_equal(a.selectors, b.selectors);
}

/* Notes that a lane waits for the condition, and whether it has a stored key in that wait list. */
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

bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority)
{
    for (const jobq__wait_list *list = queue->lists; list; list = list->next)
        if (has_lanes(list) && jobq__condition_holds(queue, list->condition, min_priority))
            return true;
    return false;
}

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

/* Unused selectors and lists without keys are left out. */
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

static jobq_slice key_of_lane(jobq__txn *txn, jobq_slice group, const jobq__lane *lane)
{
    return make_wait_list_key(txn, lane->stored_condition, lane->turn,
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

/* The three cases, with the example of lanes.h:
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
        jobq__lane *lane = jobq__lane_get(txn, base, decode_selectors(in));

        lane->has_jobs = true;
        lane->turn = jobq__decode_int_in(in, 0, JOBQ__MAX_TURN);
        lane->stored_condition = decode_condition(in);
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
        encode_condition(out, lane->stored_condition);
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
            register_wait_list(queue, lane->condition, needs_keys);
        if (is_listed && needs_keys)
            key = key_of_lane(queue->txn, group, lane);
        replace_wait_list_key(queue->txn, lane, key);
    }
}
