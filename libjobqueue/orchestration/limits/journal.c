/* SPDX-License-Identifier: MIT
 *
 * Updates the usage of a queue's limits from its journal, the store's log of job events. For
 * example, a job that has ended frees a slot.
 *
 * Jobs under a concurrency or rate limit are "blocked" until a worker "admits" them, which makes
 * them ready. They belong to groups, such as one per customer. Workers admit jobs in "rounds",
 * each of which is one transaction (`txn`) on the queue's key-value map.
 *
 * Three kinds of entries concern limits:
 *
 * - ARRIVAL: jobs became blocked. These are in round->arrivals, and the others in round->entries.
 * - CHANGE: a job's "admission flags" (JOBQ_ADMISSION_*), which say how it counts against
 *   limits, went from old_admission to new_admission. A job that ends loses ADMITTED, for
 *   example.
 * - SHORTFALL: an earlier round told the store to admit 5 jobs, say, but only 3 were left. The
 *   round has counted all 5 as admitted, so the entry takes 2 back.
 *
 * An entry's `group` names a "lane", one of a group's waiting lines. Most jobs are in the base
 * lane, which has the group's name. If jobs wait for a limit on their name, tag or argument,
 * their lane's name has those "selectors" as a suffix (lanes.h).
 */
#include "orchestration/limits/journal.h"

#include "orchestration/limits/fairness.h"
#include "orchestration/limits/unreadable.h"

/* Returns the number of jobs whose admission flags the entry changes. */
static int64_t count_changed_jobs(const jobq_journal_entry *entry)
{
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
        return entry->count;
    /* An entry without a group concerns no limit. It may report the end of a job in a batch. */
    return entry->kind == JOBQ_JOURNAL_CHANGE && entry->group.n > 0 ? 1 : 0;
}

static void apply_to_queue(jobq__queue_state *queue, const jobq_journal_entry *entry)
{
    /* If a group's record is damaged, its entries are marked in `reason` and retried later
     * (unreadable.h). The queue must not count them twice. */
    if (entry->reason != JOBQ__ALREADY_APPLIED_TO_QUEUE)
        jobq__queue_change_usage(queue, jobq__lane_suffix(entry->group), entry->old_admission,
                                 entry->new_admission, count_changed_jobs(entry));
    /* A shortfall means that blocked jobs were deleted, which the journal does not report. Other
     * groups have probably been emptied too, so many extra groups (`lookahead`) are read. With a
     * concurrency of 1, each round would otherwise discover only one of them. */
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
        queue->lookahead = JOBQ__MAX_LOOKAHEAD;
}

void jobq__limits_update_queue(const jobq__round *round, jobq__queue_state *queue)
{
    for (size_t i = 0; i < round->entry_count; i++)
        apply_to_queue(queue, &round->entries[i]);
}

/* Updates a group's usage and its blocked jobs from an entry. `arrived` and `taken` are running
 * totals of the jobs that have entered and left the base lane. Other lanes are not counted, and
 * only have the flag has_jobs. */
static void apply_to_group(jobq__txn *txn, const jobq__loaded_groups *groups,
                           const jobq_journal_entry *entry)
{
    const jobq_slice selectors = jobq__lane_suffix(entry->group);
    jobq__group_state *group = jobq__groups_find(groups, entry->group);

    if (!group)
        return;
    jobq__usage_change(&group->usage, entry->old_admission, entry->new_admission,
                       count_changed_jobs(entry));
    if (selectors.n > 0) {
        /* The jobs of an ordered group run strictly in sequence. When one fails and returns to its
         * lane, the store writes a CHANGE and an ARRIVAL. This round may have read only the CHANGE,
         * so it assumes the ARRIVAL. The next job could otherwise overtake the retry. */
        if (entry->kind == JOBQ_JOURNAL_ARRIVAL || entry->old_admission & JOBQ_ADMISSION_ORDERED)
            jobq__lane_get(txn, &group->base, selectors)->has_jobs = true;
    } else if (entry->kind == JOBQ_JOURNAL_ARRIVAL) {
        jobq__group_set_counts(group, group->arrived + entry->count, group->taken);
    } else if (entry->kind == JOBQ_JOURNAL_SHORTFALL) {
        /* `mark` is the value that `arrived` had when the store found the lane empty. If it is 10
         * and `arrived` is now 12, at most 2 jobs remain. */
        jobq__group_set_counts(group, group->arrived, jobq__max(group->taken, entry->mark));
    }
}

void jobq__limits_update_groups(const jobq__round *round, const jobq__loaded_groups *groups)
{
    for (size_t i = 0; i < round->entry_count; i++)
        apply_to_group(round->txn, groups, &round->entries[i]);
    for (size_t i = 0; i < round->arrival_count; i++)
        apply_to_group(round->txn, groups, &round->arrivals[i]);
}
