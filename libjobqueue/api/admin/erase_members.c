/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This file removes
 * the copies of their data from flows. A flow is a chain, batch or graph of jobs, its "members". It
 * numbers them with an `index`, and its callbacks, such as `catch`, come after them.
 *
 * A flow's records are in the key-value map of one queue, its `home`. Erasing Mail(42) from the
 * chain Mail(41), Mail(42), Mail(43) changes these:
 *
 *   record                what it holds                                  after the erasure
 *   the member's node     its job, until that is enqueued                removed
 *                         its dependents: Mail(43) waits for it          kept
 *   the member's result   what the job returned                          marked as erased
 *   the flow's summary    the job's error, if it was the first to fail   "the job was deleted"
 *
 * erase.c finds the members that are in a queue, and jobq__erasure_search_flows finds the others.
 * Both add them to the front of erasure->members. jobq__erasure_commit_members then erases them,
 * many per transaction, and stops at the first one that an earlier call has committed.
 */
#include "api/admin/erase_members.h"

#include "api/admin/erase_undos.h"
#include "core/job/info.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

enum { MEMBERS_PER_COMMIT = 100 };

/* Adds a matching job to erasure->members if it belongs to a flow. A job is exempt while a
 * compensation (an undo, such as a refund) may still need its data. */
int jobq__erasure_add_member(jobq__erasure *erasure, const jobq_info *job)
{
    const char *flow = jobq_info_text(job, JOBQ_INFO_FLOW_ID, NULL);
    const int64_t index = flow ? jobq__member_index(jobq__slice_text(flow), job->record->id) : -1;
    const int exempt = jobq__erasure_keep_for_undos(erasure, job);
    jobq__erased_member *member;

    if (exempt < 0)
        return exempt;
    if (exempt || index < 0 || erasure->run->action->dry_run)
        return 0;

    member = jobq__arena_alloc(&erasure->arena, sizeof(*member));
    if (!member)
        return jobq__error_nomem();
    *member = (jobq__erased_member){.next = erasure->members,
                                    .job_id = job->record->id,
                                    .flow = job->header.flow,
                                    .index = index};
    if (!jobq__erasure_copy_slice(erasure, &member->job_id) ||
        !jobq__erasure_copy_slice(erasure, &member->flow.id) ||
        !jobq__erasure_copy_slice(erasure, &member->flow.home) ||
        !jobq__erasure_copy_slice(erasure, &member->flow.key))
        return jobq__error_nomem();
    erasure->members = member;
    return jobq__id_set_add(&erasure->changed_flows, member->flow.id);
}

/* Removes the member's payload and error from its flow, and replaces its result with "erased". */
static void erase_member(jobq__txn *txn, jobq__erased_member *member)
{
    const jobq_slice flow = member->flow.id;
    const jobq__node node = jobq__node_get(txn, flow, member->index);
    const bool is_callback = member->index >= JOBQ__FIRST_CALLBACK_INDEX;
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow, &summary))
        return;

    /* The erasure later uses these facts to find the jobs that depended on this one. */
    member->has_dependents = node.dependents.n > 0;
    member->parent_has_outcome = summary.is_reported;
    member->is_first_failure = jobq__slice_equal(summary.failure.job_id, member->job_id);

    if (jobq__node_has_unqueued_job(node)) /* rewrite the node without the job */
        jobq__node_put(txn, flow, member->index, (jobq__node){.dependents = node.dependents});
    if (!is_callback)
        jobq__member_result_put(txn,
                                jobq__member_result_key(txn, flow, member->flow.key, member->index),
                                jobq__slice_text(JOBQ__RESULT_OF_ERASED));
    if (summary.parent.p) /* a flow of child jobs keeps each one's error for their parent job */
        jobq__txn_delete(txn, jobq__member_failure_key(txn, flow, member->index));
    if (member->is_first_failure) {
        summary.failure.error = jobq__slice_text("the job was deleted");
        jobq__flow_summary_put(txn, &summary);
        jobq__txn_delete(txn, jobq__flow_first_failed_key(txn, flow));
    }
}

/* Returns the first member that cannot share a commit with `first`, or NULL. A commit covers up to
 * MEMBERS_PER_COMMIT consecutive members whose flows have the same home queue. */
static const jobq__erased_member *find_end_of_commit(const jobq__erased_member *first)
{
    const jobq__erased_member *member = first;

    for (int count = 0; member && count < MEMBERS_PER_COMMIT; count++) {
        if (member->is_committed || !jobq__slice_equal(member->flow.home, first->flow.home))
            break;
        member = member->next;
    }
    return member;
}

static void erase_members_of_commit(jobq__txn *txn, void *first)
{
    const jobq__erased_member *end = find_end_of_commit(first);

    for (const jobq__erased_member *member = first; member != end; member = member->next) {
        jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, member->flow.id));
        jobq__txn_prefetch(txn, jobq__member_node_key(txn, member->flow.id, member->index));
    }
    for (jobq__erased_member *member = first; member != end; member = member->next)
        erase_member(txn, member);
}

/* Adds a callback to the jobs to erase. Its id depends on its queue, which the flow does not
 * record, so this adds the id that it would have in each queue. */
int jobq__erasure_add_callback(jobq__erasure *erasure, jobq_slice flow, int callback)
{
    char id[JOBQ__MEMBER_ID_SIZE];
    int rc = 0;

    for (const jobq_record *listed = erasure->queues.first; listed && rc == 0;
         listed = listed->next) {
        jobq__member_id(flow, JOBQ__FIRST_CALLBACK_INDEX + callback, listed->queue, id);
        rc = jobq__id_set_add(&erasure->derived, jobq__slice_text(id));
    }
    return rc;
}

/* Writes the erasure of the newly found members to their flows. */
int jobq__erasure_commit_members(jobq__erasure *erasure)
{
    jobq__erased_member *member = erasure->members;
    int rc = 0;

    while (member && !member->is_committed && rc == 0) {
        const jobq__erased_member *end = find_end_of_commit(member);

        rc = jobq__txn_run(erasure->store, member->flow.home, erase_members_of_commit, member);
        for (; member != end && rc == 0; member = member->next) {
            member->is_committed = true;
            if (member->is_first_failure) /* the `catch` callback is given its error */
                rc = jobq__erasure_add_callback(erasure, member->flow.id, JOBQ_FLOW_CATCH);
        }
    }
    return rc;
}

/* Compares a flow's copy of a job with the filter. A match is added to erasure->in_flows, the ids
 * of the jobs found in this way, and to the members to erase. */
static int search_job(jobq__erasure *erasure, const jobq__flow_job *found)
{
    const char *queue = erasure->selection.filter.queue;
    jobq_record record;
    jobq_info *job;
    int rc;

    if (queue && !jobq__slice_equal(found->push.queue, jobq__slice_text(queue)))
        return 0;
    job = jobq__info_from_push(&found->push, JOBQ_DONE);
    if (!job)
        return jobq__error_nomem();

    /* The filter can also test a job's age and result, which the flow stores apart from the job. */
    record = *job->record;
    record.enqueued_at_ms = found->created_at_ms;
    record.stored_result = found->stored_result;
    job->record = &record;
    rc = jobq__selection_matches(&erasure->selection, job, /* store */ NULL);
    if (rc > 0) {
        rc = jobq__id_set_add(&erasure->in_flows, record.id);
        if (rc == 0)
            rc = jobq__erasure_add_member(erasure, job);
    }
    jobq_info_free(job);
    return rc;
}

/* Visits one record of a flow. The decoder returns a positive number if that describes a job. */
static int search_key(void *context, jobq_slice home, jobq_kv item)
{
    jobq__arena arena = {0};
    jobq__flow_job found;
    int rc = jobq__flow_job_decode(item, &arena, &found);

    (void)home;
    if (rc > 0)
        rc = search_job(context, &found);
    jobq__arena_free(&arena);
    return rc;
}

/* Searches the nodes and results of all flows, and erases those that match. This finds the members
 * that are in no queue, because they are not enqueued yet or have ended. */
int jobq__erasure_search_flows(jobq__erasure *erasure)
{
    const int rc = jobq__index_each_key(erasure->store, /* in the queues with */ JOBQ__KEY_FLOW,
                                        /* visit each */ JOBQ__KEY_FLOW_DATA, search_key, erasure);

    return rc < 0 ? rc : jobq__erasure_commit_members(erasure);
}
