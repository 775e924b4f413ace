/* SPDX-License-Identifier: MIT
 *
 * Instead of counting jobs, a round updates stored counters from the journal. Suppose that the
 * group "alice" may run 2 at once:
 *
 *     what happens                      journal entry     arrived  taken  usage.admitted
 *     3 jobs are pushed                 ARRIVAL of 3      3        0      0
 *     a round admits 2                                    3        2      2
 *     1 ends                            CHANGE            3        2      1
 *     the blocked job is deleted                          3        2      1
 *     a round tries to admit it                           3        3      2
 *     the store reports it missing      SHORTFALL of 1    3        3      1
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
    if (entry->reason != JOBQ__ALREADY_APPLIED_TO_QUEUE)
        jobq__queue_change_usage(queue, jobq__lane_suffix(entry->group), entry->old_admission,
                                 entry->new_admission, count_changed_jobs(entry));
    /* Whatever deleted this group's jobs has probably emptied other groups too, so read many extra
     * groups. With a concurrency of 1, each round would otherwise discover only one empty group. */
    if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
        queue->lookahead = JOBQ__MAX_LOOKAHEAD;
}

void jobq__limits_update_queue(const jobq__round *round, jobq__queue_state *queue)
{
    for (size_t i = 0; i < round->entry_count; i++)
        apply_to_queue(queue, &round->entries[i]);
}

/* Usage covers the whole group, but `arrived` and `taken` cover only its base lane. The other lanes
 * have just the flag has_jobs. */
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
        /* When a job of an ordered group fails and returns to its lane, the store writes a CHANGE
         * and an ARRIVAL. This round may have read only the CHANGE, so it assumes the ARRIVAL. The
         * next job could otherwise overtake the retry. */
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
