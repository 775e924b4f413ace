/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. This file removes
 * the flows that were only about that person, such as a chain that processes their order. A flow is
 * a chain, batch or graph of jobs, its "members". The child jobs that one parent job starts also
 * form a flow.
 *
 * Take the chain [Charge(42), Ship(42)] with a `catch` callback. Charge has started child jobs.
 * erase_members.c has already stored "erased" as the result of both members, and has added the
 * chain to erasure->changed_flows. Two steps remain:
 *
 * 1. jobq__erasure_discard_flows finds that 2 of 2 members are erased, and "discards" the chain:
 *    it stays in the store, but starts no more jobs. The flow of Charge's children is discarded
 *    because its parent is erased. The callback and the children may hold the person's data without
 *    matching user_id=42, so their ids go into erasure->derived, to be erased too.
 * 2. Once erase.c has deleted all these jobs, jobq__erasure_finish_flows deletes both flows. If the
 *    erasure is interrupted before that, the next one finds the discarded flows and continues.
 *
 * The batch [Mail(41), Mail(42)] would stay, because only 1 of its 2 members is erased.
 *
 * A flow is stored in the key-value map of one queue, its `home`. Its "summary" is the record with
 * its state and counters.
 */
#include "api/admin/erase_flows.h"

#include "api/admin/erase_dependents.h"
#include "api/admin/erase_members.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

enum { KEYS_PER_COMMIT = 500 };

/* A flow that has an erased member or a parent, or that an earlier erasure has discarded. */
typedef struct jobq__examined_flow {
    struct jobq__examined_flow *next;
    jobq_slice home;
    jobq__flow_summary summary; /* as it was read, before step 1 changed it */

    bool must_discard; /* step 1 has chosen it */
    bool is_discarded; /* by this erasure, whereas summary.is_discarded predates it */
    bool is_deleted;   /* step 2 has deleted its last key */
} examined_flow;

static bool has_parent_job(const jobq__flow_summary *summary)
{
    return summary->parent.p != NULL;
}

/* Counts the members that the flow was created with, and those that its jobs have added. */
static int64_t member_count(const jobq__flow_summary *summary)
{
    return summary->created + summary->added;
}

static int count_if_erased_or_skipped(void *count, jobq_slice home, jobq_kv item)
{
    jobq__decoder in = jobq__record_open(item.value);

    (void)home;
    *(int64_t *)count += jobq__result_is_erased_or_skipped(jobq__decode_rest(&in));
    return 0;
}

/* Sets `must_discard` if all members are erased. One that a stopped flow has skipped counts too,
 * because it has left no data. A flow that is not yet "sealed" stays, because the application is
 * still storing its members. */
static int decide_whether_to_discard(jobq__erasure *erasure, examined_flow *flow)
{
    const jobq__flow_summary *summary = &flow->summary;
    int64_t erased_or_skipped = 0;
    jobq_slice prefix;
    jobq__txn txn; /* only provides the memory of `prefix` */
    int rc;

    jobq__txn_init(&txn, erasure->store, flow->home);
    /* An empty member key gives the common prefix of the keys of all results. */
    prefix = jobq__member_result_key(&txn, summary->id, jobq__slice_text(""), 0);
    rc = txn.error ? txn.error
                   : jobq__each_key(erasure->store, flow->home, prefix, count_if_erased_or_skipped,
                                    &erased_or_skipped);
    flow->must_discard = summary->is_sealed && erased_or_skipped >= member_count(summary);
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
    if (!flow || !jobq__erasure_copy_slice(erasure, &home) ||
        !jobq__erasure_copy_slice(erasure, &item.value))
        return jobq__error_nomem();
    *flow =
        (examined_flow){.next = erasure->flows, .home = home, .must_discard = summary.is_discarded};
    /* Decode it again, so that the summary points into the lasting copy. */
    jobq__flow_summary_decode(summary.id, item.value, &flow->summary);
    erasure->flows = flow;
    if (has_parent_job(&summary) || summary.is_discarded)
        return 0; /* the results of its members make no difference */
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

    /* The new summary drops all other fields, including the first error. */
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
            rc = jobq__id_set_add(&erasure->derived, jobq__slice_text(id));
        }
    }
    return rc;
}

static int add_callback_ids(jobq__erasure *erasure, const jobq__flow_summary *summary)
{
    int rc = 0;

    for (int callback = 0; callback < JOBQ_FLOW_CALLBACKS && rc == 0; callback++)
        rc = jobq__erasure_add_callback(erasure, summary->id, callback);
    return rc;
}

static int discard_flow(jobq__erasure *erasure, examined_flow *flow)
{
    int rc = 0;

    if (!erasure->run->action->dry_run)
        rc = jobq__txn_run(erasure->store, flow->home, store_discarded, flow);
    flow->is_discarded = true;
    if (rc != 0)
        return rc;
    if (has_parent_job(&flow->summary))
        return add_child_ids(erasure, &flow->summary);
    return add_callback_ids(erasure, &flow->summary);
}

/* Discards the flows that have `must_discard` or an erased parent. */
static int discard_next_level(jobq__erasure *erasure, bool *found_any_out)
{
    int rc = 0;

    for (examined_flow *flow = erasure->flows; flow; flow = flow->next)
        if (has_parent_job(&flow->summary) &&
            jobq__erasure_erases_job(erasure, flow->summary.parent))
            flow->must_discard = true;

    *found_any_out = false;
    for (examined_flow *flow = erasure->flows; flow && rc >= 0; flow = flow->next) {
        if (flow->must_discard && !flow->is_discarded) {
            rc = discard_flow(erasure, flow);
            *found_any_out = true;
        }
    }
    return rc;
}

int jobq__erasure_discard_flows(jobq__erasure *erasure)
{
    bool found_any = true;
    int rc = jobq__index_each_key(erasure->store, /* in the queues with */ JOBQ__KEY_FLOW,
                                  /* visit each */ JOBQ__KEY_FLOW, examine_flow, erasure);

    /* The jobs of a discarded flow may be the parents of further flows. */
    while (rc >= 0 && found_any)
        rc = discard_next_level(erasure, &found_any);
    return rc;
}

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

/* If some jobs could not be deleted (`has_remaining_jobs`), the discarded flows are left for the
 * next erasure. For a flow that stays, the operator is told which jobs depended on erased ones. */
int jobq__erasure_finish_flows(jobq__erasure *erasure, bool has_remaining_jobs)
{
    int rc = 0;

    for (examined_flow *flow = erasure->flows; flow && rc == 0; flow = flow->next) {
        if (flow->is_discarded)
            rc = has_remaining_jobs ? 0 : delete_flow(erasure, flow);
        else if (jobq__id_set_has(&erasure->changed_flows, flow->summary.id))
            rc = jobq__erasure_report_dependents(erasure, flow->home, &flow->summary);
    }
    return rc;
}
