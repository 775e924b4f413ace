/* SPDX-License-Identifier: MIT
 *
 * Two kinds of index list the groups by turn:
 *
 *     index                 keys (turn, group)          has the groups that
 *     runnable              10 ann, 20 bob, 40 cy, ...  could start a job
 *     wait list of Export   15 dee, 30 eve, 50 flo      wait for the limit on Export jobs
 *
 * A round reads about one key per job that it can admit, in two round trips. With a demand of 2,
 * and room for one Export:
 *
 * 1. It reads ann and bob, together with the queue's state.
 * 2. That state shows that Export has room, so it reads dee, and eve as an extra key.
 *
 * If the previous round has met jobs that could not start, step 2 reads queue->lookahead more keys
 * of each index, to get past them.
 */
#include "orchestration/limits/next_groups.h"

/* The most keys that a round reads from the runnable index, and likewise from all wait lists. */
enum { MAX_NEXT_GROUPS = 250 };

/* Step 1. The queue's limits and lookahead are not known yet. */
void jobq__next_groups_prefetch(const jobq__round *round, jobq_kv_range *next_groups)
{
    const size_t limit = round->demand < MAX_NEXT_GROUPS ? round->demand : MAX_NEXT_GROUPS;

    *next_groups = jobq__runnable_range(round->txn, limit);
    if (limit > 0)
        jobq__txn_prefetch_range(round->txn, next_groups);
}

static bool is_worth_reading(const jobq__round *round, jobq__queue_state *queue,
                             const jobq__wait_list *list)
{
    return jobq__condition_holds(&queue->lanes, list->condition, round->min_priority);
}

/* The lists that are worth reading get equal shares of MAX_NEXT_GROUPS as their upper bounds. */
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
        /* The extra key tells the round how far it can go without overtaking an unread group.
         * If dee leaves the room unused, eve's turn of 30 shows that bob, at 20, is next. */
        list->page = jobq__wait_list_range(
            round->txn, list, 1 + (size_t)jobq__min(wanted, MAX_NEXT_GROUPS / list_count));
        jobq__txn_prefetch_range(round->txn, &list->page);
        prefetched++;
    }
}

/* Step 2. It reads the runnable index again if step 1 has read too few keys. */
void jobq__next_groups_read(const jobq__round *round, jobq__queue_state *queue,
                            jobq_kv_range *next_groups)
{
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
