/* SPDX-License-Identifier: MIT
 *
 * One journal entry, such as "a job of the group acme is done", can update three records:
 *
 * 1. the queue's;
 * 2. the group's;
 * 3. that of the job's flow.
 *
 * Suppose that acme's record cannot be decoded. The round still makes updates 1 and 3, and sets the
 * entry aside. The stored copy is edited so that the retry makes only update 2. If the queue's
 * record is the damaged one, both 1 and 2 wait for the retry.
 */
#include "orchestration/limits/unreadable.h"

#include "orchestration/limits/changes.h"

/* Returns the group that a timer or journal entry concerns. The result is "" if it concerns
 * the limits of the whole queue, and a NULL slice if it does not concern limits. */
static jobq_slice group_of_input(const jobq__input *input)
{
    jobq_journal_entry entry = input->entry;
    jobq__timer timer;

    if (input->timer.key.p) {
        if (jobq__timer_decode(input->timer, &timer) && timer.owner == JOBQ__OWNER_LIMITS)
            return timer.subject;
        return jobq__slice(NULL, 0);
    }
    if (entry.kind != JOBQ_JOURNAL_MESSAGE)
        return entry.group;

    /* A message is not a job's event. Its data may name a group whose limits have changed. */
    entry.data.n = jobq__record_open(entry.data).n; /* without the checksum */
    return jobq__limits_announced_group(&entry);
}

static void set_aside(jobq__txn *txn, jobq__input *input, const char *damaged_record)
{
    jobq_journal_entry *entry = &input->entry;

    jobq__buf_addf(jobq__txn_encoder(txn), "%s " JOBQ__IS_UNREADABLE, damaged_record);
    input->problem = jobq__txn_encoded(txn);

    /* Remove the part for the flow (update 3), or it would count the job twice. */
    entry->event = JOBQ_JOB_EVENT_NONE;
    entry->id = entry->header = jobq__slice(NULL, 0);
    if (entry->kind != JOBQ_JOURNAL_MESSAGE)
        entry->data = jobq__slice(NULL, 0);
}

void jobq__limits_set_aside_inputs(const jobq__round *round, const jobq__queue_state *queue,
                                   const jobq__loaded_groups *groups)
{
    for (jobq__input *input = round->inputs; input < round->inputs + round->input_count; input++) {
        const jobq__group_state *group;
        jobq_slice name;

        if (input->problem.p) /* already set aside */
            continue;
        name = group_of_input(input);
        if (!name.p)
            continue;

        group = groups->items ? jobq__groups_find(groups, name) : NULL;
        if (group && group->unreadable) {
            set_aside(round->txn, input, group->unreadable);
            /* Keep the retry from repeating update 1. */
            input->entry.reason = JOBQ__ALREADY_APPLIED_TO_QUEUE;
        } else if (!group && queue->unreadable) {
            set_aside(round->txn, input, queue->unreadable);
        }
    }
}

void jobq__limits_examine_later(jobq__txn *txn, jobq_slice group)
{
    jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_LIMITS, group});
}
