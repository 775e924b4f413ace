/* SPDX-License-Identifier: MIT
 *
 * A group's record says which keys it should have in the runnable index and the wait lists. Suppose
 * that Alice's has the runnable_turn 70:
 *
 * 1. A key that disagrees with the record, such as (RUNNABLE, 50, alice), is deleted. Saving Alice
 *    would replace only her key 70, so key 50 would stay at the front forever.
 * 2. Keys may then be missing too, so the following rounds load all groups. If key 70 is gone,
 *    Alice's runnable_turn is cleared, and saving her writes a new key.
 */
#include "orchestration/limits/index_repair.h"

#include "orchestration/limits/unreadable.h"

/* Starts a scan of all groups, during which the following rounds write the missing index keys. */
static void start_index_rebuild(jobq__txn *txn, jobq__queue_state *queue)
{
    queue->has_damaged_index = true;
    queue->scan_from = jobq__slice_text(""); /* start at the first group */
    jobq__txn_wake_by(txn, txn->now_ms);
}

static bool is_valid_runnable_key(jobq__txn *txn, const jobq__group_state *group, jobq_slice key)
{
    return group && !group->unreadable &&
           jobq__slice_equal(key, jobq__runnable_key(txn, group->runnable_turn, group->name));
}

static bool is_valid_wait_list_key(jobq__txn *txn, jobq__group_state *group, jobq_slice lane,
                                   jobq_slice key)
{
    return group && !group->unreadable &&
           jobq__slice_equal(key, jobq__lane_get(txn, &group->base, jobq__lane_suffix(lane))->key);
}

/* Without its key, no round would return to a group whose record is unreadable. Such a group gets a
 * timer instead, which is retried until the record can be read. */
static void delete_invalid_key(jobq__txn *txn, const jobq__group_state *group, jobq_slice key)
{
    if (group && group->unreadable)
        jobq__limits_examine_later(txn, group->name);
    jobq__txn_delete(txn, key);
}

/* A round does not read an index from which it wants no jobs. */
static bool was_read(const jobq_kv_range *page)
{
    return page->limit > 0;
}

/* Step 1 for `next_groups`, the RUNNABLE keys that were read. The queue keeps a count of those
 * keys, so a wrong count also reveals damage. */
static void repair_runnable_index(jobq__txn *txn, jobq__queue_state *queue,
                                  const jobq__loaded_groups *groups,
                                  const jobq_kv_range *next_groups)
{
    const int64_t keys_read = (int64_t)next_groups->count;
    const bool has_read_all = was_read(next_groups) && !next_groups->more;
    bool is_damaged =
        has_read_all ? keys_read != queue->runnable_groups : keys_read > queue->runnable_groups;

    if (is_damaged)
        queue->runnable_groups = keys_read;
    for (size_t i = 0; i < next_groups->count; i++) {
        const jobq_slice key = next_groups->items[i].key;
        const jobq__group_state *group = jobq__groups_find(groups, jobq__runnable_key_group(key));

        if (is_valid_runnable_key(txn, group, key))
            continue;
        delete_invalid_key(txn, group, key);
        queue->runnable_groups--;
        is_damaged = true;
    }
    if (is_damaged)
        start_index_rebuild(txn, queue);
}

/* Step 1 for the keys that were read from a wait list. */
static void repair_wait_list(jobq__txn *txn, jobq__queue_state *queue,
                             const jobq__loaded_groups *groups, jobq__wait_list *list)
{
    for (size_t i = 0; i < list->page.count; i++) {
        const jobq_slice key = list->page.items[i].key;
        const jobq_slice lane = jobq__wait_list_lane(list, i, /* turn_out */ NULL);
        jobq__group_state *group = jobq__groups_find(groups, lane);

        if (is_valid_wait_list_key(txn, group, lane, key))
            continue;
        delete_invalid_key(txn, group, key);
        start_index_rebuild(txn, queue);
    }
    /* The queue forgets a list without keys. Only unread keys count here, because saving a loaded
     * group sets has_keys again if its lane still waits. */
    if (was_read(&list->page))
        list->has_keys = list->page.more;
}

static void prefetch_index_keys(jobq__txn *txn, const jobq__group_state *group)
{
    jobq__txn_prefetch(txn, jobq__runnable_key(txn, group->runnable_turn, group->name));
    for (const jobq__lane *lane = &group->base; lane; lane = lane->next)
        if (lane->key.p)
            jobq__txn_prefetch(txn, lane->key);
}

/* Step 2: clears the groups' references to keys that do not exist. */
static void forget_missing_keys(jobq__txn *txn, const jobq__loaded_groups *groups)
{
    for (size_t i = 0; i < groups->count; i++)
        prefetch_index_keys(txn, &groups->items[i]);
    for (size_t i = 0; i < groups->count; i++) {
        jobq__group_state *group = &groups->items[i];

        if (!jobq__txn_get(txn, jobq__runnable_key(txn, group->runnable_turn, group->name)).p)
            group->runnable_turn = 0; /* not in the runnable index */
        for (jobq__lane *lane = &group->base; lane; lane = lane->next)
            if (lane->key.p && !jobq__txn_get(txn, lane->key).p)
                lane->key = jobq__slice(NULL, 0);
    }
}

void jobq__limits_repair_indexes(jobq__txn *txn, jobq__queue_state *queue,
                                 const jobq__loaded_groups *groups,
                                 const jobq_kv_range *next_groups)
{
    repair_runnable_index(txn, queue, groups, next_groups);
    for (jobq__wait_list *list = queue->lanes.lists; list; list = list->next)
        repair_wait_list(txn, queue, groups, list);
    if (queue->has_damaged_index)
        forget_missing_keys(txn, groups);
}
