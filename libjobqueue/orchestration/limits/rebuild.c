/* SPDX-License-Identifier: MIT
 *
 * Rebuilds the stored counters behind concurrency and rate limits when their record is damaged.
 * There is one record for each group of jobs, such as a customer's, and one with the queue's
 * totals.
 *
 * The queue's record is computed from those of its groups. A group's record is computed from its
 * "blocked" jobs, those that wait for a limit. A group is "runnable" if it could start another job,
 * and its "turn" is its place in line (group_state.h).
 */
#include "orchestration/limits/rebuild.h"

#include <jobqueue/inspect.h>

#include "orchestration/limits/group_state.h"

static void add_group_to_totals(jobq__txn *txn, const jobq_kv *record, jobq__queue_state *queue)
{
    const jobq__rule no_limit = {0};
    jobq__group_state group = {.name = jobq__key_group(record->key)};

    queue->active_groups++;
    if (!jobq__group_state_decode(txn, record->value, &no_limit, &group))
        return;
    if (group.runnable_turn > 0) {
        queue->runnable_groups++;
        if (queue->last_served_turn == 0 || group.runnable_turn < queue->last_served_turn)
            queue->last_served_turn = group.runnable_turn;
    }
    queue->usage.admitted += group.usage.admitted;
    queue->usage.unstarted += group.usage.unstarted;
}

/* Replaces the queue's record by one that is computed from the records of its groups. Serving
 * resumes at the earliest turn of a runnable group. */
static void rebuild_queue(jobq__txn *txn, jobq_slice key)
{
    jobq_kv_range page = jobq__txn_prefix_range(
        txn, jobq__txn_key(txn, JOBQ__KEY_GROUP, jobq__slice(NULL, 0)), JOBQ_KV_MAX_ITEMS);
    /* The record also said which limits have waiting jobs. To restore that, workers will visit
     * every group, starting at the name "", and check its index entries. may_undercount keeps the
     * usage from becoming negative when a job ends that the new totals do not include. */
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

/* Recreates the group's lanes, which divide its blocked jobs by the limits on names, tags and
 * arguments (`selectors`) that they wait for. A job has these as a suffix of its group name. */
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
        jobq__txn_fail(txn, jobq__store_list(txn->store, &list)); /* records an error, if any */
        for (const jobq_record *job = page.first; job && !txn->error; job = job->next) {
            const jobq_slice selectors = jobq__txn_copy(txn, jobq__lane_suffix(job->group));

            jobq__lane_get(txn, &group->base, selectors)->has_jobs = true;
        }
        list.after = txn->error ? jobq__slice(NULL, 0) : jobq__txn_copy(txn, list.next);
    } while (list.after.p);
    jobq__batch_free(&page);
}

/* Replaces a group's record by one with no usage and the earliest possible turn. The number of
 * blocked jobs is unknown, so a huge one is assumed. The first admission that finds too few jobs
 * corrects the count. */
static void rebuild_group(jobq__txn *txn, jobq_slice key)
{
    jobq__group_state group = {.name = jobq__key_group(key),
                               .arrived = JOBQ__RECORD_NUMBER_MAX / 2,
                               .turn = 1,
                               .usage = {.may_undercount = true}};

    jobq__lane_init(&group.base, jobq__slice_text(""));
    rebuild_lanes(txn, &group);
    jobq__group_state_put(txn, key, &group);
}

static void reset_group_if_unreadable(jobq__txn *txn, jobq_slice name)
{
    const jobq_slice key = jobq__txn_key(txn, JOBQ__KEY_GROUP, name);
    const jobq__rule no_limit = {0};
    jobq__group_state group = {.name = name};

    if (!jobq__group_state_decode(txn, jobq__txn_get(txn, key), &no_limit, &group))
        rebuild_group(txn, key);
}

static void reset_queue_if_unreadable(jobq__txn *txn)
{
    const jobq_slice key = jobq__queue_state_key(txn);
    jobq__queue_state queue = {0};

    if (!jobq__queue_state_decode(txn, jobq__txn_get(txn, key), &queue))
        rebuild_queue(txn, key);
}

/* Rebuilds the group's record, or the queue's if group.p is NULL, unless it can be decoded. */
void jobq__state_reset_if_unreadable(jobq__txn *txn, jobq_slice group)
{
    if (group.p)
        reset_group_if_unreadable(txn, group);
    else
        reset_queue_if_unreadable(txn);
}
