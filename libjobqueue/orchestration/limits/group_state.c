/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/group_state.h"

#define MAX_COUNT JOBQ__RECORD_NUMBER_MAX

enum { NOT_INDEXED = 0 }; /* the runnable_turn of a group that has no RUNNABLE key */

jobq_slice jobq__runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group)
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

/* Adds, moves or deletes the group's key in the RUNNABLE index. Serving a group advances
 * group->turn, so group->runnable_turn remembers the turn under which the key is stored. */
static void update_runnable_key(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const bool is_runnable = jobq__group_has_room(group) && group->base.has_jobs &&
                             !jobq__lane_is_conditional(&group->base);
    const int64_t old_turn = group->runnable_turn;
    const int64_t new_turn = is_runnable ? group->turn : NOT_INDEXED;

    if (new_turn == old_turn)
        return;
    if (old_turn != NOT_INDEXED) {
        jobq__txn_delete(txn, jobq__runnable_key(txn, old_turn, group->name));
        queue->runnable_groups--;
    }
    if (new_turn != NOT_INDEXED) {
        jobq__txn_put(txn, jobq__runnable_key(txn, new_turn, group->name), jobq__slice_text(""));
        queue->runnable_groups++;
    }
    group->runnable_turn = new_turn;
}

jobq_slice jobq__key_group(jobq_slice key)
{
    return jobq__slice((const char *)key.p + 1, key.n - 1);
}

void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name)
{
    jobq__txn_prefetch(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    jobq__txn_prefetch(txn, jobq__group_rule_key(txn, name));
}

bool jobq__group_has_room(const jobq__group_state *group)
{
    return group->unreadable == NULL && jobq__usage_room(&group->usage) > 0;
}

void jobq__group_set_counts(jobq__group_state *group, int64_t arrived, int64_t taken)
{
    group->arrived = arrived;
    group->taken = taken;
    group->base.has_jobs = arrived > taken;
}

/* Correcting 10 arrived and 4 taken to 2 jobs gives 12 arrived and 10 taken.
 *
 * Lowering `arrived` to 6 would be wrong. A SHORTFALL may say that the first 10 arrivals are gone,
 * which raises `taken` to 10. The 2 jobs count as new arrivals, so that an entry still unread
 * cannot hide them. */
void jobq__group_recount(jobq__group_state *group, int64_t count)
{
    if (group->arrived - group->taken != count)
        jobq__group_set_counts(group, group->arrived + count, group->arrived);
}

bool jobq__group_state_decode(jobq__txn *txn, jobq_slice value, const jobq__rule *rule,
                              jobq__group_state *out)
{
    jobq__decoder in = jobq__record_open(value);

    out->was_active = value.p != NULL;
    out->arrived = jobq__decode_int_in(&in, 0, MAX_COUNT);
    out->taken = jobq__decode_int_in(&in, 0, MAX_COUNT);
    out->turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    out->runnable_turn = jobq__decode_int_in(&in, 0, JOBQ__MAX_TURN);
    jobq__lanes_decode(txn, &in, out->name, &out->base);
    out->base.has_jobs = out->arrived > out->taken;
    out->usage = jobq__usage_decode(&in, rule, txn->now_ms);
    return jobq__record_close(&in) != JOBQ__RECORD_UNREADABLE;
}

/* An unreadable group admits no jobs and is not saved. */
jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name)
{
    const jobq_slice value = jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, name));
    jobq__group_state group = {.name = name};
    jobq__rule rule;

    if (!jobq__rule_for_group(txn, &queue->rules, name, &rule))
        group.unreadable = "the group's limit";
    if (!jobq__group_state_decode(txn, value, &rule, &group))
        group.unreadable = "the group's state";
    return group;
}

void jobq__group_state_put(jobq__txn *txn, jobq_slice key, const jobq__group_state *group)
{
    jobq__buf *value = jobq__txn_encoder(txn);

    jobq__encode_int(value, group->arrived);
    jobq__encode_int(value, group->taken);
    jobq__encode_int(value, group->turn);
    jobq__encode_int(value, group->runnable_turn);
    jobq__lanes_encode(value, &group->base);
    jobq__usage_encode(value, &group->usage);
    jobq__txn_update(txn, key, jobq__txn_sealed(txn));
}

static bool has_blocked_jobs(const jobq__group_state *group)
{
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->has_jobs)
            return true;
    return false;
}

void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, group->name);
    const bool has_waiting = has_blocked_jobs(group);
    const bool is_active = has_waiting || !jobq__usage_is_zero(&group->usage);

    if (group->unreadable != NULL)
        return;
    update_runnable_key(txn, queue, group);
    jobq__lanes_update_keys(&queue->lanes, &group->base, group->name, group->turn,
                            jobq__group_has_room(group));
    if (!jobq__group_is_user_defined(group->name))
        queue->has_default_group = is_active;
    jobq__usage_end_round(txn, &group->usage, group->name, has_waiting);

    if (is_active != group->was_active)
        queue->active_groups += is_active ? 1 : -1;
    if (is_active)
        jobq__group_state_put(txn, key, group);
    else
        jobq__txn_delete(txn, key);
}
