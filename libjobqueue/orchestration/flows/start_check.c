/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/start_check.h"

#include "orchestration/flows/parent.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"

enum { RECHECK_MS = 1000, UNREADABLE_RECHECK_MS = 30000 };
enum { NO_VERDICT = 0 }; /* the flow_check of a job that is not a member */

typedef struct fetched_member {
    struct fetched_member *next;
    jobq_record *record;
    jobq_slice flow; /* its id */
    jobq_slice home;
} fetched_member;

static bool prevents_start(uint8_t flow_check)
{
    return flow_check != NO_VERDICT && flow_check != JOBQ__FLOW_CHECK_PASSED;
}

/* Callbacks are not checked, because they also run for a stopped flow. */
static bool is_member(jobq_slice flow, jobq_slice job_id)
{
    const int64_t index = jobq__member_index(flow, job_id);

    return index >= 0 && index < JOBQ__FIRST_CALLBACK_INDEX;
}

/* Every member is journaled, so other jobs' headers need no decoding. A verdict of STOPPED from an
 * earlier check is final. */
static bool needs_check(const jobq_record *record)
{
    return record->journaled && record->flow_check != JOBQ__FLOW_CHECK_STOPPED;
}

/* Prepends the job to the list if it is a member. Returns 0 or JOBQ_ENOMEM. */
static int collect_member(jobq_batch *fetched, jobq_record *record, fetched_member **list)
{
    jobq__header header = {0};
    const int rc = jobq__header_read(record->header, &fetched->arena, &header);
    fetched_member *member;

    if (rc == JOBQ_ENOMEM) {
        record->flow_check = JOBQ__FLOW_CHECK_FAILED;
        return jobq__error_nomem();
    }
    if (rc < 0) /* an unreadable header is reported when the job is decoded */
        return 0;
    if (!is_member(header.flow.id, record->id))
        return 0;

    record->flow_check = JOBQ__FLOW_CHECK_FAILED; /* until the flow has been read */
    member = jobq_batch_alloc(fetched, sizeof(*member));
    if (!member)
        return jobq__error_nomem();
    *member = (fetched_member){
        .next = *list, .record = record, .flow = header.flow.id, .home = header.flow.home};
    *list = member;
    return 0;
}

/* Withdraws a flow whose parent no longer waits. The verdict is then UNWANTED rather than STOPPED,
 * because retrying the parent reopens the flow. */
static uint8_t check_parent_or_cancel_flow(jobq__txn *txn, const jobq__flow_summary *summary)
{
    int is_waiting, rc;

    if (summary->is_reported || jobq__flow_is_stopped(summary))
        return JOBQ__FLOW_CHECK_UNWANTED;
    is_waiting = jobq__parent_is_waiting(txn->store, txn->queue, summary);
    if (is_waiting < 0) {
        jobq__txn_fail(txn, is_waiting);
        return JOBQ__FLOW_CHECK_FAILED;
    }
    if (is_waiting)
        return JOBQ__FLOW_CHECK_PASSED;

    rc = jobq__call_withdraw(txn->store, txn->queue, summary->id, summary->generation,
                             /* hard */ false);
    if (rc < 0) {
        jobq__txn_fail(txn, rc);
        return JOBQ__FLOW_CHECK_FAILED;
    }
    return JOBQ__FLOW_CHECK_UNWANTED;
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

/* Removes the members with this home queue from the list, and returns them in the same order. */
static fetched_member *take_members_of_home(fetched_member **list, jobq_slice home)
{
    fetched_member *taken = NULL, **taken_end = &taken;

    for (fetched_member **link = list; *link;) {
        fetched_member *member = *link;

        if (jobq__slice_equal(member->home, home)) {
            *link = member->next;
            *taken_end = member;
            taken_end = &member->next;
        } else {
            link = &member->next;
        }
    }
    *taken_end = NULL;
    return taken;
}

/* Sets the verdicts of members that share a home queue, whose flows one store call can read. */
static int check_members(jobq__store *store, jobq_slice home, const fetched_member *members)
{
    const fetched_member *previous = NULL;
    jobq__txn txn;
    int rc = 0;

    jobq__txn_init(&txn, store, home);
    for (const fetched_member *member = members; member; member = member->next)
        jobq__txn_prefetch(&txn, jobq__flow_summary_key(&txn, member->flow));
    for (const fetched_member *member = members; member; member = member->next) {
        if (previous && jobq__slice_equal(previous->flow, member->flow))
            member->record->flow_check = previous->record->flow_check;
        else
            member->record->flow_check = check_flow(&txn, member->flow);
        previous = member;
        if (member->record->flow_check == JOBQ__FLOW_CHECK_UNREADABLE)
            rc = jobq__flow_unreadable(member->flow);
    }

    if (txn.error)
        rc = txn.error;
    jobq__txn_free(&txn);
    return rc;
}

/* Changes the verdict to PASSED for two kinds of job that must not be held back. */
static int apply_exemptions(jobq__store *store, jobq_record *record)
{
    int is_being_undone;

    if (!prevents_start(record->flow_check))
        return 0;

    /* A job that is being undone must get to finish. */
    is_being_undone = jobq__job_is_being_undone(store, record);
    if (is_being_undone < 0) {
        record->flow_check = JOBQ__FLOW_CHECK_FAILED;
        return is_being_undone;
    }
    if (is_being_undone)
        record->flow_check = JOBQ__FLOW_CHECK_PASSED;

    /* A child job with its own cancel request is not postponed, but ends like any cancelled job. */
    if (record->cancel && record->flow_check == JOBQ__FLOW_CHECK_UNWANTED)
        record->flow_check = JOBQ__FLOW_CHECK_PASSED;
    return 0;
}

int jobq__members_check_flows(jobq__store *store, jobq_batch *fetched)
{
    fetched_member *list = NULL;
    int result = 0;

    for (jobq_record *record = fetched->first; record; record = record->next)
        if (needs_check(record) && collect_member(fetched, record, &list) < 0)
            result = JOBQ_ENOMEM;
    while (list) {
        const jobq_slice home = list->home;
        const int rc = check_members(store, home, take_members_of_home(&list, home));

        if (rc < 0)
            result = rc;
    }
    for (jobq_record *record = fetched->first; record; record = record->next) {
        const int rc = apply_exemptions(store, record);

        if (rc < 0)
            result = rc;
    }
    return result;
}

/* `decided` keeps the retry policy from choosing another disposition. */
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
