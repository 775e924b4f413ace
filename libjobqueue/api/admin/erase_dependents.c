/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This file warns
 * about the remaining jobs that depended on them, because only the operator can know whether those
 * belong to the same person. It deletes nothing: jobq__action_skip adds a message to the report.
 *
 * Dependencies exist within a "flow", a chain, batch or graph. Its jobs ("members") and callbacks
 * are numbered by an index, and its records are stored with one queue, its `home`. Suppose that
 * Export is erased from the chain Export(user_id=42), Send(file=7):
 *
 * - If Export had not completed, Send is "stuck": it will never be enqueued. It is found through
 *   Export's "node", the record that lists the members that wait for Export.
 * - If Export had completed, Send may have received its result. The node is gone by then, so Send
 *   is found through the flow's "outline", which keeps the dependencies of every member.
 *
 * A flow can also be a batch of child jobs. Their parent is reported if it has stored the outcome
 * of an erased child.
 */
#include "api/admin/erase_dependents.h"

#include "api/admin/erase_members.h"

/* Whether the member or callback with this index still waits to be enqueued. */
static bool is_unqueued(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    return jobq__node_has_unqueued_job(jobq__node_get(txn, flow, index));
}

/* Whether a callback is stuck: it is due, but was never enqueued. That happens if erasing a member
 * ends the flow, because an erasure runs no callbacks. */
static bool has_withheld_callback(jobq__txn *txn, jobq_slice flow)
{
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow, &summary))
        return false;
    for (int callback = 0; callback < JOBQ_FLOW_CALLBACKS; callback++) {
        const bool is_due = summary.triggered_callbacks & (1 << callback);

        if (is_due && is_unqueued(txn, flow, JOBQ__FIRST_CALLBACK_INDEX + callback))
            return true;
    }
    return false;
}

/* Whether another member is stuck behind this erased one. */
static bool has_waiting_dependent(jobq__txn *txn, const jobq__erased_member *member)
{
    const jobq_slice dependents = jobq__node_get(txn, member->flow.id, member->index).dependents;
    const int64_t count = (int64_t)(dependents.n / JOBQ__DEPENDENT_SIZE);

    for (int64_t i = 0; i < count; i++)
        if (is_unqueued(txn, member->flow.id, jobq__dependent_at(dependents, i).index))
            return true;
    return false;
}

/* Reports a parent job that has already stored the outcome of an erased child job. */
static int report_parent(jobq__erasure *erasure, jobq_slice queue, jobq_slice parent_id)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(erasure->store, queue, parent_id, &found);

    if (rc == 0 && found.first && found.first->has_attachments /* such as stored outcomes */)
        jobq__action_skip(erasure->run,
                          "job \"%s\" does not match, but its steps have the outcome of a deleted "
                          "child job; forget it by its id, or let it finish",
                          (const char *)found.first->id.p);
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Whether the member that `entry` describes depends directly on an erased one. */
static bool follows_erased_member(jobq__erasure *erasure, jobq__txn *txn, jobq_slice flow,
                                  jobq__outline_entry entry)
{
    jobq__decoder indexes = jobq__decoder_of(entry.dependencies);
    char id[JOBQ__MEMBER_ID_SIZE];

    while (indexes.n >= sizeof(int64_t)) {
        const int64_t index = jobq__decode_int(&indexes);

        jobq__member_id(flow, index, jobq__outline_get(txn, flow, index).queue, id);
        if (jobq__erasure_erases_job(erasure, jobq__slice_text(id)))
            return true;
    }
    return false;
}

/* Reports the members that ran after an erased member, as Send did after Export.
 *
 * An erasure by tag needs no report: Send has inherited the tag of Export unless it belongs to
 * someone else. Nor does a batch, whose members do not depend on each other. */
static void report_enqueued_dependents(jobq__erasure *erasure, jobq__txn *txn,
                                       const jobq__flow_summary *summary)
{
    const jobq_slice flow = summary->id;
    const int64_t initial_member_count = summary->created;
    char id[JOBQ__MEMBER_ID_SIZE];

    if (erasure->selection.filter.tag || summary->kind == JOBQ_FLOW_BATCH)
        return;
    for (int64_t i = 0; i < initial_member_count && !txn->error; i++) {
        const jobq__outline_entry entry = jobq__outline_get(txn, flow, i);
        jobq_slice result;

        if (!follows_erased_member(erasure, txn, flow, entry))
            continue;
        result = jobq__member_result_get(txn, jobq__member_result_key(txn, flow, entry.key, i));
        if (jobq__result_is_erased_or_skipped(result))
            continue; /* this member was erased too, or never ran */
        jobq__member_id(flow, i, entry.queue, id);
        jobq__action_skip(
            erasure->run,
            "job \"%s\" of flow \"%.*s\" does not match, but followed a deleted job; if it "
            "belongs to the same person, cancel and forget the flow and its jobs by their ids",
            id, (int)flow.n, (const char *)flow.p);
    }
}

/* Reports the dependents in one flow. The search ends at the first stuck job, because the operator
 * is then told to delete the whole flow. */
int jobq__erasure_report_dependents(jobq__erasure *erasure, jobq_slice home,
                                    const jobq__flow_summary *summary)
{
    const jobq_slice id = summary->id;
    bool has_stuck_jobs, parent_has_outcome = false;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, erasure->store, home);
    has_stuck_jobs = has_withheld_callback(&txn, id);
    for (const jobq__erased_member *member = erasure->members; member && !has_stuck_jobs;
         member = member->next) {
        if (jobq__slice_equal(member->flow.id, id)) {
            parent_has_outcome |= member->parent_has_outcome;
            has_stuck_jobs = member->has_dependents && has_waiting_dependent(&txn, member);
        }
    }

    if (!has_stuck_jobs)
        report_enqueued_dependents(erasure, &txn, summary);
    rc = txn.error;
    jobq__txn_free(&txn);
    if (has_stuck_jobs)
        jobq__action_skip(erasure->run,
                          "flow \"%.*s\" keeps members or callbacks that do not match, but waited "
                          "for a deleted job and will not run; forget the flow by its id when it "
                          "has ended",
                          (int)id.n, (const char *)id.p);
    return rc == 0 && parent_has_outcome ? report_parent(erasure, home, summary->parent) : rc;
}
