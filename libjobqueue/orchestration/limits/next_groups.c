/* SPDX-License-Identifier: MIT
 *
 * Finds the groups of jobs whose turn is next, without reading all groups of the queue.
 *
 * Jobs under a concurrency or rate limit are "blocked" until a worker "admits" them, which makes
 * them ready. They belong to groups, such as one per customer. Workers admit jobs in "rounds",
 * each of which is one transaction (`txn`) on the queue's key-value map. round->demand is how
 * many jobs the worker wants.
 *
 * Groups take turns, and two kinds of stored index list them in that order:
 *
 * - The "runnable" index has the groups that could start a job.
 * - A "wait list" has the groups whose jobs wait for the same limit on a job name, tag or
 *   argument (a "selector"), such as "one Export at a time". Such jobs wait in a separate line
 *   of their group, a "lane" (lanes.h).
 *
 * A round reads about one key per wanted job. If the last round found that the first groups
 * could not run, it has asked for queue->lookahead more. To prefetch is to add keys to the next
 * read.
 */
#include "orchestration/limits/next_groups.h"

/* The most keys that a round reads from the runnable index, and likewise from all wait lists. */
enum { MAX_NEXT_GROUPS = 250 };

/* Requests the first runnable keys, before the queue's state and its lookahead are known. */
void jobq__next_groups_prefetch(const jobq__round *round, jobq_kv_range *next_groups)
{
    const size_t limit = round->demand < MAX_NEXT_GROUPS ? round->demand : MAX_NEXT_GROUPS;

    *next_groups = jobq__runnable_range(round->txn, limit);
    if (limit > 0)
        jobq__txn_prefetch_range(round->txn, next_groups);
}

/* Whether a wait list's jobs could be admitted: the limits of their selectors allow another job
 * (they have "room"), and their priority is high enough. */
static bool is_worth_reading(const jobq__round *round, jobq__queue_state *queue,
                             const jobq__wait_list *list)
{
    return jobq__condition_holds(&queue->lanes, list->condition, round->min_priority);
}

/* Prefetches the first keys of each wait list that is worth reading: about one per job that could
 * be admitted from it, plus the lookahead. No list gets much more than an equal share of
 * MAX_NEXT_GROUPS. */
static void prefetch_wait_lists(const jobq__round *round, jobq__queue_state *queue, int64_t demand)
{
    jobq__queue_lanes *lanes = &queue->lanes;
    int64_t list_count = 0, prefetched = 0;

    for (const jobq__wait_list *list = lanes->lists; list; list = list->next)
        list_count += is_worth_reading(round, queue, list);
    list_count = jobq__min(list_count, MAX_NEXT_GROUPS);
    for (jobq__wait_list *list = lanes->lists; list && prefetched < list_count; list = list->next) {
        const int64_t wanted =
            jobq__min(demand, jobq__selectors_room(lanes, list->condition.selectors)) +
            queue->lookahead;

        if (!is_worth_reading(round, queue, list))
            continue;
        /* A round cannot serve groups beyond the last key that it has read. One extra key shows how
         * long other groups can be served before this list has its next turn. */
        list->page = jobq__wait_list_range(
            round->txn, list, 1 + (size_t)jobq__min(wanted, MAX_NEXT_GROUPS / list_count));
        jobq__txn_prefetch_range(round->txn, &list->page);
        prefetched++;
    }
}

/* Reads the wait lists, and reads the runnable index again if the prefetched keys are too few. */
void jobq__next_groups_read(const jobq__round *round, jobq__queue_state *queue,
                            jobq_kv_range *next_groups)
{
    /* The worker's demand, reduced to what the queue's own limit and one commit allow. */
    const int64_t demand = jobq__queue_admissible(queue, round->demand);
    const size_t wanted = (size_t)jobq__min(demand + queue->lookahead, MAX_NEXT_GROUPS);

    if (demand == 0)
        return;
    if (next_groups->more && wanted > next_groups->limit) {
        *next_groups = jobq__runnable_range(round->txn, wanted);
        jobq__txn_prefetch_range(round->txn, next_groups);
    }
    prefetch_wait_lists(round, queue, demand);
    jobq__txn_fetch(round->txn);
}
