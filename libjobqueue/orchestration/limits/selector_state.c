/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/selector_state.h"

#include "driver/common/common.h"

/* In a record, each element of a list is preceded by MORE, and the last is followed by END. */
enum { END, MORE };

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

void jobq__wait_list_register(jobq__queue_lanes *queue, jobq__condition condition, bool has_key)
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
        jobq__usage *usage = find_or_add_usage(queue, jobq__decode_selectors(in));
        jobq__decoder fields = jobq__decoder_of(jobq__decode_bytes(in));

        if (usage)
            *usage = jobq__usage_decode(&fields, &usage->rule, queue->txn->now_ms);
        in->failed |= fields.failed;
    }
    while (jobq__decode_byte(in) == MORE)
        jobq__wait_list_register(queue, jobq__condition_decode(in), /* has_key */ true);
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
            jobq__condition_encode(out, list->condition);
        }
    jobq__buf_addc(out, END);
    return jobq__txn_encoded(queue->txn);
}
