/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/queue_state.h"

#define MAX_COUNT JOBQ__RECORD_NUMBER_MAX

jobq_slice jobq__queue_state_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_QUEUE_STATE, jobq__slice(NULL, 0));
}

void jobq__queue_state_prefetch(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, jobq__queue_state_key(txn));
    jobq__txn_prefetch(txn, jobq__shared_rules_key(txn));
}

bool jobq__queue_state_decode(jobq__txn *txn, jobq_slice value, jobq__queue_state *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->last_served_turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    out->active_groups = jobq__decode_int_in(&in, -MAX_COUNT, MAX_COUNT);
    out->runnable_groups = jobq__decode_int_in(&in, -MAX_COUNT, MAX_COUNT);
    out->scan_from = jobq__decode_bytes(&in);
    out->has_damaged_index = jobq__decode_byte(&in);
    out->has_default_group = jobq__decode_byte(&in);
    out->lookahead = jobq__decode_int_in(&in, 0, JOBQ_KV_MAX_ITEMS);
    out->lanes = (jobq__queue_lanes){.txn = txn, .rules = &out->rules};
    jobq__queue_lanes_decode(&out->lanes, &in);
    out->usage = jobq__usage_decode(&in, &out->rules.queue, txn->now_ms);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE && out->scan_from.n < JOBQ_KV_MAX_KEY;
}

void jobq__queue_state_load(jobq__txn *txn, jobq__queue_state *out)
{
    out->unreadable = jobq__shared_rules_load(txn, &out->rules) ? NULL : "the queue's limit";
    if (!jobq__queue_state_decode(txn, jobq__txn_get(txn, jobq__queue_state_key(txn)), out))
        out->unreadable = "the state of the queue's groups";
}

void jobq__queue_state_put(jobq__txn *txn, const jobq__queue_state *queue)
{
    /* The lanes must be encoded first, because that uses the same buffer as `value`. */
    const jobq_slice lanes = jobq__queue_lanes_encode(&queue->lanes);
    jobq__buf *value = jobq__txn_encoder(txn);

    jobq__encode_int(value, queue->last_served_turn);
    jobq__encode_int(value, queue->active_groups);
    jobq__encode_int(value, queue->runnable_groups);
    jobq__encode_bytes(value, queue->scan_from);
    jobq__buf_addc(value, (char)queue->has_damaged_index);
    jobq__buf_addc(value, (char)queue->has_default_group);
    jobq__encode_int(value, queue->lookahead);
    jobq__buf_add(value, lanes.p, lanes.n);
    jobq__usage_encode(value, &queue->usage);
    jobq__txn_update(txn, jobq__queue_state_key(txn), jobq__txn_sealed(txn));
}

void jobq__queue_state_save(jobq__txn *txn, jobq__queue_state *queue)
{
    bool uses_selectors;

    if (queue->active_groups <= 0) /* without groups, all wait lists are empty */
        queue->lanes.lists = NULL;
    uses_selectors = jobq__queue_lanes_end_round(&queue->lanes);
    jobq__usage_end_round(txn, &queue->usage, /* no group */ jobq__slice_text(""),
                          jobq__queue_has_runnable(queue, /* min_priority */ 0));
    if (queue->active_groups <= 0 && jobq__usage_is_zero(&queue->usage) && !uses_selectors)
        jobq__txn_delete(txn, jobq__queue_state_key(txn));
    else
        jobq__queue_state_put(txn, queue);
}

void jobq__queue_change_usage(jobq__queue_state *queue, jobq_slice selectors, uint8_t old_flags,
                              uint8_t new_flags, int64_t count)
{
    /* A failed job of an ordered group keeps the group's slot until its retry, so that the next job
     * cannot overtake it. It must not keep the queue's slot too. */
    const uint8_t mask = (uint8_t)~JOBQ_ADMISSION_ORDERED;

    jobq__usage_change(&queue->usage, old_flags & mask, new_flags & mask, count);
    jobq__selectors_change_usage(&queue->lanes, selectors, old_flags & mask, new_flags & mask,
                                 count);
}

int64_t jobq__queue_admissible(const jobq__queue_state *queue, size_t demand)
{
    return jobq__min(demand < JOBQ_KV_MAX_ITEMS ? (int64_t)demand : JOBQ_KV_MAX_ITEMS,
                     jobq__usage_room(&queue->usage));
}

bool jobq__queue_has_runnable(jobq__queue_state *queue, uint8_t min_priority)
{
    return queue->runnable_groups > 0 || jobq__wait_lists_are_runnable(&queue->lanes, min_priority);
}
