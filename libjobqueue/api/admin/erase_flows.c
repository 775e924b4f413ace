/* SPDX-License-Identifier: MIT
 *
 * Removes one person's data from flows, as part of an erasure (erase.c). A flow is a chain, batch
 * or graph of jobs, its "members". It keeps copies of their data: the payloads of members that have
 * not been enqueued yet, the results, and the first error. The steps are:
 *
 * 1. Remove those copies for each matching member, and mark the member as erased.
 * 2. Discard each flow that has no other members. A discarded flow starts nothing more, and its
 *    callbacks are erased too. The child jobs that one parent job starts also form a flow. If the
 *    parent is erased, that flow is discarded and all its members are erased.
 * 3. After erase.c has deleted the jobs, delete the discarded flows. For the other flows, report to
 *    the operator which jobs depended on an erased one.
 *
 * For example, erasing Ann deletes a chain that only processes her order. A batch that mails all
 * customers remains, and loses only the payload or result of the job for Ann.
 *
 * A flow is stored in the key-value map of one queue, its `home` (orchestration/flows/format.h):
 *
 *   summary  the flow's state, counters and first error
 *   nodes    for each member or callback, the job to enqueue and the members that wait for it
 *   results  for each member that has ended, its result
 *   outline  for each member, its queue and the members that it waits for
 */
#include "api/admin/erase_flows.h"

#include "api/admin/erase_undos.h"
#include "core/job/info.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/flows/format.h"
#include "util/error.h"

enum { MEMBERS_PER_COMMIT = 100, KEYS_PER_COMMIT = 500 };

/* A member to erase. New ones are added at the front, so the uncommitted ones come first. */
typedef struct jobq__erased_member {
    struct jobq__erased_member *next;
    jobq_slice job_id;
    jobq__flow_link flow;
    int64_t index;     /* its number in the flow; callbacks start at JOBQ__FIRST_CALLBACK_INDEX */
    bool is_committed; /* its erasure has been written to its flow */
    /* Set by erase_member: */
    bool is_first_failure;   /* the flow passes this member's error to its `catch` callback */
    bool parent_has_outcome; /* the parent job has received its result or error */
    bool has_dependents;     /* other members still wait for it */
} erased_member;

/* A flow that has an erased member or a parent, or that an earlier erasure has discarded. */
typedef struct jobq__examined_flow {
    struct jobq__examined_flow *next;
    jobq_slice home;
    jobq__flow_summary summary;
    bool must_discard, is_discarded, is_deleted; /* set in this order as the erasure proceeds */
} examined_flow;

/* Makes the slice point to a copy, unless it is absent. Returns false if out of memory. */
static bool copy_to_arena(jobq__erasure *erasure, jobq_slice *bytes)
{
    if (!bytes->p)
        return true;
    *bytes = jobq__arena_slice(&erasure->arena, bytes->p, bytes->n);
    return bytes->p != NULL;
}

/* A node keeps its encoded job, including the payload, only until the job is enqueued. */
static bool has_unqueued_job(jobq__node node)
{
    return node.push.n > 0;
}

static bool has_parent_job(const jobq__flow_summary *summary)
{
    return summary->parent.p != NULL;
}

/* Counts the members that the flow was created with, and those that its jobs have added. */
static int64_t member_count(const jobq__flow_summary *summary)
{
    return summary->created + summary->added;
}

/* Makes erase.c delete this job, if it exists, even though it does not match the filter. */
static int add_job_to_erase(jobq__erasure *erasure, const char *id)
{
    return jobq__id_set_add(&erasure->derived, jobq__slice_text(id));
}

/* ---- members --------------------------------------------------------------------------------- */

/* Adds a matching job to erasure->members if it belongs to a flow. A job is exempt while a
 * compensation (an undo, such as a refund) may still need its data. */
int jobq__erasure_add_member(jobq__erasure *erasure, const jobq_info *job)
{
    const char *flow = jobq_info_text(job, JOBQ_INFO_FLOW_ID, NULL);
    const int64_t index = flow ? jobq__member_index(jobq__slice_text(flow), job->record->id) : -1;
    const int exempt = jobq__erasure_keep_for_undos(erasure, job);
    erased_member *member;

    if (exempt < 0)
        return exempt;
    if (exempt || index < 0 || erasure->run->action->dry_run)
        return 0;

    member = jobq__arena_alloc(&erasure->arena, sizeof(*member));
    if (!member)
        return jobq__error_nomem();
    *member = (erased_member){.next = erasure->members,
                              .job_id = job->record->id,
                              .flow = job->header.flow,
                              .index = index};
    if (!copy_to_arena(erasure, &member->job_id) || !copy_to_arena(erasure, &member->flow.id) ||
        !copy_to_arena(erasure, &member->flow.home) || !copy_to_arena(erasure, &member->flow.key))
        return jobq__error_nomem();
    erasure->members = member;
    return jobq__id_set_add(&erasure->changed_flows, member->flow.id);
}

/* Removes the member's payload and error from its flow, and replaces its result with "erased". */
static void erase_member(jobq__txn *txn, erased_member *member)
{
    const jobq_slice flow = member->flow.id;
    const jobq__node node = jobq__node_get(txn, flow, member->index);
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow, &summary))
        return;
    member->has_dependents = node.dependents.n > 0;
    member->parent_has_outcome = summary.is_reported;
    member->is_first_failure = jobq__slice_equal(summary.failure.job_id, member->job_id);

    if (has_unqueued_job(node))
        jobq__node_put(txn, flow, member->index, (jobq__node){.dependents = node.dependents});
    if (member->index < JOBQ__FIRST_CALLBACK_INDEX)
        jobq__member_result_put(txn,
                                jobq__member_result_key(txn, flow, member->flow.key, member->index),
                                jobq__slice_text(JOBQ__RESULT_OF_ERASED));
    if (has_parent_job(&summary)) /* such a flow keeps each member's error for the parent */
        jobq__txn_delete(txn, jobq__member_failure_key(txn, flow, member->index));
    if (member->is_first_failure) {
        summary.failure.error = jobq__slice_text("the job was deleted");
        jobq__flow_summary_put(txn, &summary);
        jobq__txn_delete(txn, jobq__flow_first_failed_key(txn, flow));
    }
}

/* Returns the first member that cannot share a commit with `first`, or NULL. A commit covers up to
 * MEMBERS_PER_COMMIT consecutive members whose flows have the same home queue. */
static const erased_member *find_end_of_commit(const erased_member *first)
{
    const erased_member *member = first;

    for (int i = 0; member && !member->is_committed && i < MEMBERS_PER_COMMIT;
         i++, member = member->next)
        if (!jobq__slice_equal(member->flow.home, first->flow.home))
            break;
    return member;
}

static void erase_members(jobq__txn *txn, void *first)
{
    const erased_member *end = find_end_of_commit(first);

    for (const erased_member *member = first; member != end; member = member->next) {
        jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, member->flow.id));
        jobq__txn_prefetch(txn, jobq__member_node_key(txn, member->flow.id, member->index));
    }
    for (erased_member *member = first; member != end; member = member->next)
        erase_member(txn, member);
}

/* Adds a callback to the jobs to erase. Its id depends on its queue, which the flow does not
 * record, so this adds the id that it would have in each queue. */
static int add_callback_ids(jobq__erasure *erasure, jobq_slice flow, int callback)
{
    char id[JOBQ__MEMBER_ID_SIZE];
    int rc = 0;

    for (const jobq_record *listed = erasure->queues.first; listed && rc == 0;
         listed = listed->next) {
        jobq__member_id(flow, JOBQ__FIRST_CALLBACK_INDEX + callback, listed->queue, id);
        rc = add_job_to_erase(erasure, id);
    }
    return rc;
}

/* Writes the erasure of the newly found members to their flows. */
static int commit_new_members(jobq__erasure *erasure)
{
    int rc = 0;

    for (erased_member *member = erasure->members; member && !member->is_committed && rc == 0;) {
        const erased_member *end = find_end_of_commit(member);

        rc = jobq__txn_run(erasure->store, member->flow.home, erase_members, member);
        for (; member != end && rc == 0; member = member->next) {
            member->is_committed = true;
            if (member->is_first_failure)
                rc = add_callback_ids(erasure, member->flow.id, JOBQ_FLOW_CATCH);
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
    rc = jobq__selection_matches(&erasure->selection, job, NULL);
    if (rc > 0) {
        rc = jobq__id_set_add(&erasure->in_flows, record.id);
        if (rc == 0)
            rc = jobq__erasure_add_member(erasure, job);
    }
    jobq_info_free(job);
    return rc;
}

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
    const int rc = jobq__index_each_key(erasure->store, JOBQ__KEY_FLOW, JOBQ__KEY_FLOW_DATA,
                                        search_key, erasure);

    return rc < 0 ? rc : commit_new_members(erasure);
}

/* ---- discarding flows ------------------------------------------------------------------------ */

/* Tests a member's stored result. A skipped member is treated like an erased one, because it has
 * left nothing that could belong to someone else. */
static bool is_erased_or_skipped(jobq_slice result)
{
    return jobq__slice_equal(result, jobq__slice_text(JOBQ__RESULT_OF_ERASED)) ||
           jobq__slice_equal(result, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED));
}

static int count_if_erased_or_skipped(void *count, jobq_slice home, jobq_kv item)
{
    jobq__decoder in = jobq__record_open(item.value);

    (void)home;
    *(int64_t *)count += is_erased_or_skipped(jobq__decode_rest(&in));
    return 0;
}

/* Sets `must_discard` if all members are erased or skipped. The flow must also be sealed, which
 * means that the application has finished storing its members. */
static int decide_whether_to_discard(jobq__erasure *erasure, examined_flow *flow)
{
    const jobq__flow_summary *summary = &flow->summary;
    int64_t gone = 0;
    jobq_slice results;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, erasure->store, flow->home);
    /* An empty member key gives the common prefix of the keys of all results. */
    results = jobq__member_result_key(&txn, summary->id, jobq__slice_text(""), 0);
    rc = txn.error ? txn.error
                   : jobq__each_key(erasure->store, flow->home, results, count_if_erased_or_skipped,
                                    &gone);
    flow->must_discard = summary->is_sealed && gone >= member_count(summary);
    jobq__txn_free(&txn);
    return rc;
}

/* Any flow of child jobs may be affected, because its parent may yet turn out to be erased. A flow
 * that is already discarded was left behind by an earlier erasure. */
static bool may_be_affected(jobq__erasure *erasure, const jobq__flow_summary *summary)
{
    return has_parent_job(summary) || summary->is_discarded ||
           jobq__id_set_has(&erasure->changed_flows, summary->id);
}

/* Called for each flow's summary. Adds the flow to erasure->flows if the erasure may affect it. */
static int examine_flow(void *context, jobq_slice home, jobq_kv item)
{
    jobq__erasure *erasure = context;
    char id[JOBQ_FLOW_ID_SIZE];
    jobq__flow_summary summary;
    examined_flow *flow;

    if (!jobq__flow_id_of_summary_key(item.key, id) ||
        !jobq__flow_summary_decode(jobq__slice_text(id), item.value, &summary) ||
        summary.kind == JOBQ_FLOW_UNKNOWN)
        return 0;
    if (!may_be_affected(erasure, &summary))
        return 0;

    flow = jobq__arena_alloc(&erasure->arena, sizeof(*flow));
    if (!flow || !copy_to_arena(erasure, &home) || !copy_to_arena(erasure, &item.value))
        return jobq__error_nomem();
    *flow =
        (examined_flow){.next = erasure->flows, .home = home, .must_discard = summary.is_discarded};
    /* Decode it again, so that the summary points into the lasting copy. */
    jobq__flow_summary_decode(summary.id, item.value, &flow->summary);
    erasure->flows = flow;
    if (has_parent_job(&summary) || summary.is_discarded)
        return 0; /* discard_flows handles these, whatever their members' results */
    return decide_whether_to_discard(erasure, flow);
}

/* Marks the flow as cancelled and finished, so that no further member starts (flows/start_check.h).
 * `is_reported` pretends that a parent job has already received the outcomes. An ordinary
 * cancellation is unsuitable, because it would trigger the flow's callbacks, wake the parent, and
 * run the members' `failed` callbacks. */
static void store_discarded(jobq__txn *txn, void *user_data)
{
    const examined_flow *flow = user_data;
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow->summary.id, &summary))
        return;
    jobq__flow_alias_release(txn, &summary); /* frees the id that the application chose */
    jobq__txn_delete(txn, jobq__flow_unfinished_key(txn, summary.id));
    jobq__flow_summary_put(txn, &(jobq__flow_summary){.id = summary.id,
                                                      .name = summary.name,
                                                      .queues = summary.queues,
                                                      .parent = summary.parent,
                                                      .kind = summary.kind,
                                                      .state = JOBQ_FLOW_CANCELLED,
                                                      .keep_for_ms = JOBQ__KEEP_DISCARDED_MS,
                                                      .is_discarded = true,
                                                      .is_sealed = true,
                                                      .is_reported = true,
                                                      .created = summary.created,
                                                      .added = summary.added,
                                                      .created_at_ms = summary.created_at_ms,
                                                      .finished_at_ms = txn->now_ms});
}

/* Adds all members of a flow of child jobs to the jobs to erase. A member's id depends on its
 * queue, so this adds the id that it would have in each of the flow's queues. */
static int add_child_ids(jobq__erasure *erasure, const jobq__flow_summary *summary)
{
    jobq_slice queues = summary->queues, queue;
    char id[JOBQ__MEMBER_ID_SIZE];
    int rc = 0;

    while (jobq__flow_next_queue(&queues, &queue)) {
        for (int64_t i = 0; i < member_count(summary) && rc == 0; i++) {
            jobq__member_id(summary->id, jobq__member_index_at(summary, i), queue, id);
            rc = add_job_to_erase(erasure, id);
        }
    }
    return rc;
}

static int discard_flow(jobq__erasure *erasure, examined_flow *flow)
{
    int rc = erasure->run->action->dry_run
                 ? 0
                 : jobq__txn_run(erasure->store, flow->home, store_discarded, flow);

    flow->is_discarded = true;
    if (rc == 0 && has_parent_job(&flow->summary))
        return add_child_ids(erasure, &flow->summary);
    for (int callback = 0; callback < JOBQ_FLOW_CALLBACKS && rc == 0; callback++)
        rc = add_callback_ids(erasure, flow->summary.id, callback);
    return rc;
}

/* Discards the flows that have `must_discard` or an erased parent. Their members may be parents
 * too, so the caller repeats this. Returns 1 if it has discarded a flow, 0 if not, or an error
 * code. */
static int discard_flows(jobq__erasure *erasure)
{
    int result = 0;

    for (examined_flow *flow = erasure->flows; flow; flow = flow->next)
        flow->must_discard |= has_parent_job(&flow->summary) &&
                              jobq__erasure_erases_job(erasure, flow->summary.parent);
    for (examined_flow *flow = erasure->flows; flow && result >= 0; flow = flow->next) {
        if (flow->must_discard && !flow->is_discarded) {
            const int rc = discard_flow(erasure, flow);

            result = rc < 0 ? rc : 1;
        }
    }
    return result;
}

/* Completes step 1, and performs step 2. */
int jobq__erasure_prepare_flows(jobq__erasure *erasure)
{
    int rc = commit_new_members(erasure);

    if (rc < 0)
        return rc;
    rc =
        jobq__index_each_key(erasure->store, JOBQ__KEY_FLOW, JOBQ__KEY_FLOW, examine_flow, erasure);
    if (rc < 0)
        return rc;
    do {
        rc = discard_flows(erasure);
    } while (rc > 0);
    return rc;
}

/* ---- after the jobs are deleted -------------------------------------------------------------- */

/* Deletes one page of the flow's keys, and sets `is_deleted` after the last. The summary goes last,
 * because after an interruption the next erasure needs it to find the rest. */
static void delete_page(jobq__txn *txn, void *user_data)
{
    examined_flow *flow = user_data;
    const jobq_slice id = flow->summary.id;
    jobq_kv_range page =
        jobq__txn_prefix_range(txn, jobq__flow_data_prefix(txn, id), KEYS_PER_COMMIT);

    jobq__txn_next_page(txn, &page);
    for (size_t i = 0; i < page.count; i++)
        jobq__txn_delete(txn, page.items[i].key);
    flow->is_deleted = !page.more;
    if (flow->is_deleted) {
        jobq__txn_delete(txn, jobq__flow_summary_key(txn, id));
        jobq__txn_delete(txn, jobq__flow_damage_key(txn, id)); /* a note for `jobqueue doctor` */
    }
}

static int delete_flow(jobq__erasure *erasure, examined_flow *flow)
{
    int rc = 0;

    while (rc == 0 && !flow->is_deleted)
        rc = jobq__txn_run(erasure->store, flow->home, delete_page, flow);
    return rc;
}

/* Whether one of the flow's callbacks has become due (its bit is in `triggered_callbacks`) but was
 * never enqueued. That happens if the erasure of a member ends the flow, because an erasure runs no
 * callbacks. */
static bool has_withheld_callback(jobq__txn *txn, jobq_slice flow)
{
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(txn, flow, &summary))
        return false;
    for (int callback = 0; callback < JOBQ_FLOW_CALLBACKS; callback++)
        if ((summary.triggered_callbacks & (1 << callback)) &&
            has_unqueued_job(jobq__node_get(txn, flow, JOBQ__FIRST_CALLBACK_INDEX + callback)))
            return true;
    return false;
}

/* Whether a member that depends on `member` has not been enqueued. */
static bool has_waiting_dependent(jobq__txn *txn, const erased_member *member)
{
    const jobq_slice dependents = jobq__node_get(txn, member->flow.id, member->index).dependents;

    for (int64_t i = 0; (size_t)i < dependents.n / JOBQ__DEPENDENT_SIZE; i++)
        if (has_unqueued_job(
                jobq__node_get(txn, member->flow.id, jobq__dependent_at(dependents, i).index)))
            return true;
    return false;
}

/* Reports a parent job that has already stored the outcome of an erased child job. */
static int report_parent(jobq__erasure *erasure, const examined_flow *flow)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(erasure->store, flow->home, flow->summary.parent, &found);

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
    char id[JOBQ__MEMBER_ID_SIZE];

    for (jobq__decoder in = jobq__decoder_of(entry.dependencies); in.n >= sizeof(int64_t);) {
        const int64_t index = jobq__decode_int(&in);

        jobq__member_id(flow, index, jobq__outline_get(txn, flow, index).queue, id);
        if (jobq__erasure_erases_job(erasure, jobq__slice_text(id)))
            return true;
    }
    return false;
}

/* Reports the members that ran after an erased member. In the chain A, B, the job B may have
 * received the result of A, and so may have the person's data without matching the filter.
 *
 * An erasure by tag needs no report: B has inherited the tag of A unless it belongs to someone
 * else. The members of a batch do not depend on each other. This reads the outline, because a
 * completed member has no node any more. */
static void report_enqueued_dependents(jobq__erasure *erasure, jobq__txn *txn,
                                       const jobq__flow_summary *summary)
{
    const jobq_slice flow = summary->id;
    char id[JOBQ__MEMBER_ID_SIZE];

    if (erasure->selection.filter.tag || summary->kind == JOBQ_FLOW_BATCH)
        return;
    for (int64_t i = 0; i < summary->created && !txn->error; i++) {
        const jobq__outline_entry entry = jobq__outline_get(txn, flow, i);

        if (!follows_erased_member(erasure, txn, flow, entry))
            continue;
        if (is_erased_or_skipped(
                jobq__member_result_get(txn, jobq__member_result_key(txn, flow, entry.key, i))))
            continue;
        jobq__member_id(flow, i, entry.queue, id);
        jobq__action_skip(
            erasure->run,
            "job \"%s\" of flow \"%.*s\" does not match, but followed a deleted job; if it "
            "belongs to the same person, cancel and forget the flow and its jobs by their ids",
            id, (int)flow.n, (const char *)flow.p);
    }
}

/* Reports the jobs of a remaining flow that do not match, but waited for an erased member or may
 * have its data. Only the operator can know whether they belong to the same person. */
static int report_flow(jobq__erasure *erasure, const examined_flow *flow)
{
    const jobq_slice id = flow->summary.id;
    bool has_stuck_jobs, parent_has_outcome = false;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, erasure->store, flow->home);
    has_stuck_jobs = has_withheld_callback(&txn, id);
    for (const erased_member *member = erasure->members; member && !has_stuck_jobs;
         member = member->next) {
        if (jobq__slice_equal(member->flow.id, id)) {
            parent_has_outcome |= member->parent_has_outcome;
            has_stuck_jobs = member->has_dependents && has_waiting_dependent(&txn, member);
        }
    }

    if (!has_stuck_jobs)
        report_enqueued_dependents(erasure, &txn, &flow->summary);
    rc = txn.error;
    jobq__txn_free(&txn);
    if (has_stuck_jobs)
        jobq__action_skip(erasure->run,
                          "flow \"%.*s\" keeps members or callbacks that do not match, but waited "
                          "for a deleted job and will not run; forget the flow by its id when it "
                          "has ended",
                          (int)id.n, (const char *)id.p);
    return rc == 0 && parent_has_outcome ? report_parent(erasure, flow) : rc;
}

/* Performs step 3. If some jobs could not be deleted (`has_remaining_jobs`), the discarded flows
 * are left for the next erasure. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs)
{
    int rc = 0;

    for (examined_flow *flow = erasure->flows; flow && rc == 0; flow = flow->next) {
        if (flow->is_discarded)
            rc = has_remaining_jobs ? 0 : delete_flow(erasure, flow);
        else if (jobq__id_set_has(&erasure->changed_flows, flow->summary.id))
            rc = report_flow(erasure, flow);
    }
    return rc;
}
