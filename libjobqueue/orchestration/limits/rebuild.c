/* SPDX-License-Identifier: MIT
 *
 * An operator asks for this by removing a limit. Afterwards, may_undercount keeps the counters from
 * becoming negative when an uncounted job ends.
 */
#include "orchestration/limits/rebuild.h"

#include <jobqueue/inspect.h>

#include "orchestration/limits/group_state.h"

/* More jobs than any group has. Half of the maximum leaves room to count later pushes. */
#define ASSUMED_BLOCKED_JOBS (JOBQ__RECORD_NUMBER_MAX / 2)

/* Returns false if the group's record is damaged. The decoder also takes the configured limit, but
 * an empty one will do, because nothing here asks whether the group has room. */
static bool decode_counters(jobq__txn *txn, jobq_slice record, jobq__group_state *group)
{
    const jobq__rule no_limit = {0};

    return jobq__group_state_decode(txn, record, &no_limit, group);
}

static void add_group_to_totals(jobq__txn *txn, const jobq_kv *record, jobq__queue_state *queue)
{
    jobq__group_state group = {.name = jobq__key_group(record->key)};

    queue->active_groups++;
    if (!decode_counters(txn, record->value, &group))
        return;
    if (group.runnable_turn > 0) {
        queue->runnable_groups++;
        if (queue->last_served_turn == 0 || group.runnable_turn < queue->last_served_turn)
            queue->last_served_turn = group.runnable_turn;
    }
    queue->usage.admitted += group.usage.admitted;
    queue->usage.unstarted += group.usage.unstarted;
}

/* Adds up the records of the groups. The turns resume at the first runnable group. */
static void rebuild_queue(jobq__txn *txn, jobq_slice key)
{
    jobq_kv_range page = jobq__txn_prefix_range(
        txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);
    /* Some of the record's data about indexes cannot be added up here. The first two fields make
     * the workers restore it, by visiting every group from the first name on. */
    jobq__queue_state queue = {.scan_from = jobq__slice_text(""),
                               .has_damaged_index = true,
                               .lanes = {.txn = txn},
                               .usage = {.may_undercount = true}};

    jobq__txn_delete(txn, key);
    while (jobq__txn_next_page(txn, &page))
        for (size_t i = 0; i < page.count; i++)
            add_group_to_totals(txn, &page.items[i], &queue);
    if (queue.active_groups > 0)
        jobq__queue_state_put(txn, &queue);
}

/* Finds the group's lanes by listing its blocked jobs. */
static void rebuild_lanes(jobq__txn *txn, jobq__group_state *group)
{
    jobq_batch page = {0};
    jobq_list_params list = {.queue = txn->queue,
                             .group = group->name,
                             .state = JOBQ_BLOCKED,
                             .limit = JOBQ_KV_MAX_ITEMS,
                             .keys_only = true,
                             .out = &page};

    do {
        jobq__batch_reset(&page);
        jobq__txn_fail(txn, jobq__store_list(txn->store, &list));
        for (const jobq_record *job = page.first; job && !txn->error; job = job->next) {
            const jobq_slice selectors = jobq__txn_copy(txn, jobq__lane_suffix(job->group));

            jobq__lane_get(txn, &group->base, selectors)->has_jobs = true;
        }
        list.after = txn->error ? jobq__slice(NULL, 0) : jobq__txn_copy(txn, list.next);
    } while (list.after.p);
    jobq__batch_free(&page);
}

/* Replaces a group's record by one that has no usage and is first in line.
 *
 * Too low a value of `arrived` would leave jobs blocked, whereas a worker corrects one that is too
 * high when it reaches the end of the lane. */
static void rebuild_group(jobq__txn *txn, jobq_slice key)
{
    jobq__group_state group = {.name = jobq__key_group(key),
                               .arrived = ASSUMED_BLOCKED_JOBS,
                               .turn = 1,
                               .usage = {.may_undercount = true}};

    jobq__lane_init(&group.base, jobq__slice_text(""));
    rebuild_lanes(txn, &group);
    jobq__group_state_put(txn, key, &group);
}

static void reset_group_if_unreadable(jobq__txn *txn, jobq_slice name)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, name);
    jobq__group_state group = {.name = name};

    if (!decode_counters(txn, jobq__txn_get(txn, key), &group))
        rebuild_group(txn, key);
}

static void reset_queue_if_unreadable(jobq__txn *txn)
{
    const jobq_slice key = jobq__queue_state_key(txn);
    jobq__queue_state queue = {0};

    if (!jobq__queue_state_decode(txn, jobq__txn_get(txn, key), &queue))
        rebuild_queue(txn, key);
}

void jobq__state_reset_if_unreadable(jobq__txn *txn, jobq_slice group)
{
    if (group.p)
        reset_group_if_unreadable(txn, group);
    else
        reset_queue_if_unreadable(txn);
}
