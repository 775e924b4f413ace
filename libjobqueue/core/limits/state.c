/* SPDX-License-Identifier: MIT
 *
 * Reads and writes the coordinator's state for a queue and for each of its groups (see state.h).
 */
#include "core/limits/state.h"

/* ---- the queue ------------------------------------------------------------------------------- */

static jobq_slice queue_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_QUEUE_STATE, jobq__slice(NULL, 0));
}

void jobq__queue_state_prefetch(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, queue_key(txn));
    jobq__txn_prefetch(txn, jobq__shared_rules_key(txn));
}

void jobq__queue_state_load(jobq__txn *txn, jobq__queue_state *out)
{
    jobq__decoder in = jobq__decoder_of(jobq__txn_get(txn, queue_key(txn)));

    jobq__shared_rules_load(txn, &out->rules);
    out->clock = jobq__decode_int(&in);
    out->active_groups = jobq__decode_int(&in);
    out->runnable_groups = jobq__decode_int(&in);
    out->scan_from = jobq__decode_bytes(&in);
    out->usage = jobq__usage_decode(&in, &out->rules.queue, txn->now_ms);
}

void jobq__queue_state_save(jobq__txn *txn, jobq__queue_state *queue)
{
    const jobq_slice key = queue_key(txn);
    jobq__buf *value;

    jobq__usage_end_round(txn, &queue->usage, jobq__slice_text(""), queue->runnable_groups > 0);
    if (queue->active_groups <= 0 && jobq__usage_is_zero(&queue->usage)) {
        jobq__txn_delete(txn, key);
        return;
    }
    value = jobq__txn_encoder(txn);
    jobq__encode_int(value, queue->clock);
    jobq__encode_int(value, queue->active_groups);
    jobq__encode_int(value, queue->runnable_groups);
    jobq__encode_bytes(value, queue->scan_from);
    jobq__usage_encode(value, &queue->usage);
    jobq__txn_put(txn, key, jobq__txn_encoded(txn));
}

/* ---- runnable groups ------------------------------------------------------------------------- */

static jobq_slice runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_RUNNABLE);
    jobq__encode_int(key, turn);
    jobq__buf_add(key, group.p, group.n);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__runnable_key_group(jobq_slice key)
{
    jobq__decoder in = jobq__decoder_of(key);

    jobq__decode_byte(&in); /* JOBQ__KEY_RUNNABLE */
    jobq__decode_int(&in);  /* the turn */
    return jobq__decode_rest(&in);
}

jobq_kv_range jobq__runnable_range(jobq__txn *txn, size_t limit)
{
    const jobq_slice prefix = jobq__txn_key(txn, JOBQ__KEY_RUNNABLE, jobq__slice(NULL, 0));

    return jobq__txn_prefix_range(txn, prefix, limit);
}

bool jobq__group_is_runnable(const jobq__group_state *group)
{
    return group->arrived > group->taken && jobq__usage_has_slot(&group->usage) &&
           jobq__usage_has_permit(&group->usage);
}

static void update_runnable_key(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const int64_t turn = jobq__group_is_runnable(group) ? group->turn : 0;

    if (turn == group->runnable_turn)
        return;
    if (group->runnable_turn) {
        jobq__txn_delete(txn, runnable_key(txn, group->runnable_turn, group->name));
        queue->runnable_groups--;
    }
    if (turn) {
        jobq__txn_put(txn, runnable_key(txn, turn, group->name), jobq__slice_text(""));
        queue->runnable_groups++;
    }
    group->runnable_turn = turn;
}

/* ---- groups ---------------------------------------------------------------------------------- */

jobq_slice jobq__key_group(jobq_slice key)
{
    return jobq__slice((const char *)key.p + 1, key.n - 1);
}

void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name)
{
    jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    jobq__txn_prefetch(txn, jobq__group_rule_key(txn, name));
}

jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name)
{
    const jobq_slice value = jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    const jobq__rule rule = jobq__rule_for_group(txn, &queue->rules, name);
    jobq__decoder in = jobq__decoder_of(value);
    jobq__group_state group = {.name = name, .was_active = value.p != NULL};

    group.arrived = jobq__decode_int(&in);
    group.taken = jobq__decode_int(&in);
    group.turn = jobq__decode_int(&in);
    group.runnable_turn = jobq__decode_int(&in);
    group.usage = jobq__usage_decode(&in, &rule, txn->now_ms);
    return group;
}

void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, group->name);
    const bool has_waiting = group->arrived > group->taken;
    const bool is_active = has_waiting || !jobq__usage_is_zero(&group->usage);
    jobq__buf *value;

    update_runnable_key(txn, queue, group);
    jobq__usage_end_round(txn, &group->usage, group->name, has_waiting);
    queue->active_groups += is_active - group->was_active;
    if (!is_active) {
        jobq__txn_delete(txn, key);
        return;
    }
    value = jobq__txn_encoder(txn);
    jobq__encode_int(value, group->arrived);
    jobq__encode_int(value, group->taken);
    jobq__encode_int(value, group->turn);
    jobq__encode_int(value, group->runnable_turn);
    jobq__usage_encode(value, &group->usage);
    jobq__txn_put(txn, key, jobq__txn_encoded(txn));
}
