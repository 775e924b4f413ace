/* SPDX-License-Identifier: MIT
 *
 * Keeps the jobs ("members") of a cancelled chain, batch or graph from starting. Removing them from
 * their queues takes time (cancel_members.c), so a worker may still fetch some.
 *
 * After each fetch, jobq__members_check_flows reads the state of the members' flows, with one read
 * for each "home" queue in which flows are stored, and notes a verdict in each job's record. Before
 * a job starts, jobq__member_may_start acts on that verdict: the job runs, is dropped, or is
 * postponed.
 */
#include "orchestration/flows/start_check.h"

#include "orchestration/flows/parent.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"

enum { RECHECK_MS = 1000, UNREADABLE_RECHECK_MS = 30000 };

typedef struct fetched_member {
    struct fetched_member *next;
    jobq_record *record;
    jobq_slice flow, home;
} fetched_member;

/* A job may start if it has passed, or has no verdict (0) because it is not a member. */
static bool prevents_start(uint8_t flow_check)
{
    return flow_check > JOBQ__FLOW_CHECK_PASSED;
}

/* Prepends the job to the list if it is a member. Returns 0 or JOBQ_ENOMEM. */
static int collect_member(jobq_batch *fetched, jobq_record *record, fetched_member **list)
{
    jobq__header header = {0};
    const int rc = jobq__header_read(record->header, &fetched->arena, &header);
    const int64_t index = rc < 0 ? -1 : jobq__member_index(header.flow.id, record->id);
    const bool is_member = index >= 0 && index < JOBQ__FIRST_CALLBACK_INDEX; /* not a callback */
    fetched_member *member;

    /* An unreadable header is reported when the job is decoded. */
    if (rc != JOBQ_ENOMEM && !is_member)
        return 0;
    record->flow_check = JOBQ__FLOW_CHECK_FAILED; /* until the flow has been read */
    member = rc < 0 ? NULL : jobq_batch_alloc(fetched, sizeof(*member));
    if (!member)
        return jobq__error_nomem();
    *member = (fetched_member){*list, record, header.flow.id, header.flow.home};
    *list = member;
    return 0;
}

/* Returns the verdict for child jobs, which run only while the job that started them waits for
 * them. If that parent no longer waits, this also cancels ("withdraws") their flow. The verdict
 * UNWANTED only postpones the fetched job, because a retried parent may want it again at any
 * moment. */
static uint8_t check_parent_or_cancel_flow(jobq__txn *txn, const jobq__flow_summary *summary)
{
    int is_waiting, rc;

    /* `is_reported` means that the parent already has the outcomes of its children. */
    if (summary->is_reported || jobq__flow_is_stopped(summary))
        return JOBQ__FLOW_CHECK_UNWANTED;
    is_waiting = jobq__parent_is_waiting(txn->store, txn->queue, summary);
    jobq__txn_fail(txn, is_waiting);
    if (is_waiting != 0)
        return is_waiting > 0 ? JOBQ__FLOW_CHECK_PASSED : JOBQ__FLOW_CHECK_FAILED;

    rc = jobq__call_withdraw(txn->store, txn->queue, summary->id, summary->generation,
                             /* hard */ false);
    jobq__txn_fail(txn, rc);
    return rc < 0 ? JOBQ__FLOW_CHECK_FAILED : JOBQ__FLOW_CHECK_UNWANTED;
}

/* Returns the verdict for the members of a flow. They may run if the flow no longer exists. */
static uint8_t check_flow(jobq__txn *txn, jobq_slice flow)
{
    jobq__flow_summary summary;

    if (jobq__flow_summary_get(txn, flow, &summary)) {
        if (summary.parent.p)
            return check_parent_or_cancel_flow(txn, &summary);
        return jobq__flow_is_stopped(&summary) ? JOBQ__FLOW_CHECK_STOPPED : JOBQ__FLOW_CHECK_PASSED;
    }
    if (jobq__flow_exists(txn, flow)) /* its state is unknown, and may be "cancelled" */
        return JOBQ__FLOW_CHECK_UNREADABLE;
    return txn->error ? JOBQ__FLOW_CHECK_FAILED : JOBQ__FLOW_CHECK_PASSED;
}

/* Checks the members that have the same home queue as the first, and removes them from the list.
 * Returns 0 or an error code. */
static int check_and_remove_same_home(jobq__store *store, fetched_member **list)
{
    const jobq_slice home = (*list)->home;
    const fetched_member *previous = NULL;
    jobq__txn txn;
    int rc = 0;

    jobq__txn_init(&txn, store, home);
    for (const fetched_member *member = *list; member; member = member->next)
        if (jobq__slice_equal(member->home, home))
            jobq__txn_prefetch(&txn, jobq__flow_summary_key(&txn, member->flow));
    while (*list) {
        const fetched_member *member = *list;

        if (!jobq__slice_equal(member->home, home)) {
            list = &(*list)->next;
            continue;
        }
        if (previous && jobq__slice_equal(previous->flow, member->flow))
            member->record->flow_check = previous->record->flow_check;
        else
            member->record->flow_check = check_flow(&txn, member->flow);
        previous = member;
        if (member->record->flow_check == JOBQ__FLOW_CHECK_UNREADABLE)
            rc = jobq__flow_unreadable(member->flow);
        *list = member->next;
    }

    if (txn.error)
        rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* Lets a member run, whatever has become of its flow, if it must compensate the work that it has
 * done, as in a saga. Returns 1 if it changed the verdict to PASSED, 0 if not, or an error code. */
static int pass_if_being_undone(jobq__store *store, jobq_record *record)
{
    const int rc =
        prevents_start(record->flow_check) ? jobq__job_is_being_undone(store, record) : 0;

    if (rc != 0)
        record->flow_check = rc > 0 ? JOBQ__FLOW_CHECK_PASSED : JOBQ__FLOW_CHECK_FAILED;
    return rc;
}

int jobq__members_check_flows(jobq__store *store, jobq_batch *fetched)
{
    fetched_member *list = NULL;
    int result = 0;

    /* Every member is `journaled` (its end is logged), so other jobs' headers need no decoding. */
    for (jobq_record *record = fetched->first; record; record = record->next)
        if (record->journaled && record->flow_check != JOBQ__FLOW_CHECK_STOPPED &&
            collect_member(fetched, record, &list) < 0)
            result = JOBQ_ENOMEM;
    while (list) {
        const int rc = check_and_remove_same_home(store, &list);

        if (rc < 0)
            result = rc;
    }
    for (jobq_record *record = fetched->first; record; record = record->next) {
        const int rc = pass_if_being_undone(store, record);

        if (rc < 0)
            result = rc;
        if (record->cancel && record->flow_check == JOBQ__FLOW_CHECK_UNWANTED)
            record->flow_check = JOBQ__FLOW_CHECK_PASSED; /* it ends like any cancelled job */
    }
    return result;
}

bool jobq__member_may_start(uint8_t flow_check, const jobq__policy *policy,
                            const jobq_counters *counters, jobq__start_rejection *out)
{
    if (!prevents_start(flow_check))
        return true;
    *out = (jobq__start_rejection){
        .outcome = JOBQ_OUTCOME_UNSTARTED, .decided = true, .disposition = {.counters = *counters}};
    if (flow_check != JOBQ__FLOW_CHECK_STOPPED) {
        /* The verdict may change, so the job is postponed. */
        out->disposition.op = JOBQ_OP_RETRY;
        out->disposition.delay_ms =
            flow_check == JOBQ__FLOW_CHECK_UNREADABLE ? UNREADABLE_RECHECK_MS : RECHECK_MS;
    } else if (jobq__job_was_attempted(counters)) {
        /* A job that has run before is kept as a dead job. */
        out->outcome = JOBQ_OUTCOME_STOPPED;
        jobq__retry_reject(policy, counters, JOBQ__START_DEAD, JOBQ__REASON_CANCELLED,
                           &out->disposition);
    } else {
        /* A job that has never run is dropped, and its flow counts it as skipped. */
        out->disposition.op = JOBQ_OP_DONE;
        out->disposition.is_skipped = true;
    }
    return false;
}
