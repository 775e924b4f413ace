/* SPDX-License-Identifier: MIT
 *
 * Predicts whether a worker would start a job if it were retried, so that "jobqueue retry" does not
 * count a job that would not run. It mirrors core/job/retry.c and
 * orchestration/flows/start_check.c.
 *
 * A job is refused if its deadline has passed, if its flow (a chain, batch or graph) was cancelled,
 * if it is a child job whose parent no longer waits for it, or if it would only replay the stored
 * failure of a step (retry_steps.h). Each check_* function returns 0, JOBQ_EINVAL for a refusal, or
 * another error code.
 *
 * A "call" is the step in which a parent waits for child jobs. Those children are stored as a flow.
 * A flow's "home" is the queue that has its state. A "fresh" retry discards the job's steps.
 */
#include "api/admin/retry_check.h"

#include "api/admin/list.h"
#include "api/admin/retry_steps.h"
#include "core/job/retry.h"
#include "orchestration/flows/parent.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_ANCESTORS = 32 }; /* bounds the recursion; further ancestors are assumed to run */

static int check_deadlines(jobq__retry_checker *checker, const jobq_record *job,
                           const jobq__header *header)
{
    /* The retry of a dead job resets its counters and its relative deadlines. */
    const bool is_dead = job->state == JOBQ_DEAD;
    const jobq_counters counters = is_dead ? (jobq_counters){0} : job->counters;
    jobq__policy policy = {0};
    int rc, reason = JOBQ__REASON_NONE;

    if (!header->has_expires && !header->has_retry_until)
        return 0;
    if (!checker->now_ms) {
        rc = jobq__store_now(checker->queue->store, &checker->now_ms);
        if (rc < 0)
            return rc;
    }

    jobq__policy_apply_header(&policy, header, is_dead ? checker->now_ms : job->deadline_base_ms);
    jobq__retry_may_start(&policy, &counters, checker->now_ms, &reason);
    if (reason != JOBQ__REASON_EXPIRED && reason != JOBQ__REASON_DEADLINE_PASSED)
        return 0;

    return jobq__error_set(JOBQ_EINVAL,
                           "cannot retry job \"%s\": the time in its option %s has passed; push a "
                           "new job instead",
                           (const char *)job->id.p,
                           reason == JOBQ__REASON_EXPIRED ? "expires" : "retry_until");
}

/* Returns 1 if the parent will wait for its child jobs again, because it has just been retried or
 * is retried by the same command. Returns 0 if not, or an error code. */
static int will_reopen_call(jobq__retry_checker *checker, const jobq_info *parent,
                            const jobq__flow_summary *call)
{
    const jobq_record *record = parent->record;
    /* Deadlines count from the push, until a manual retry restarts them. */
    const bool was_retried = record->deadline_base_ms != record->enqueued_at_ms;
    int rc = 0;

    if (record->state == JOBQ_DONE || record->cancel)
        return 0;
    if (record->state != JOBQ_DEAD) {
        if (!was_retried)
            return 0;
    } else if (checker->flags & JOBQ_RETRY_FRESH ||
               !checker->is_selected(checker->context, parent)) {
        return 0; /* the parent forgets these children, or stays dead */
    } else if (checker->depth < MAX_ANCESTORS) {
        /* This command also retries the parent, provided that it passes the same checks. */
        checker->depth++;
        rc = jobq__retry_check(checker, parent);
        checker->depth--;
        if (record->unique.p) /* the store may yet refuse the parent, if its key is in use */
            jobq__format(checker->keyed_ancestor, JOBQ_ID_SIZE, "%s", (const char *)record->id.p);
    }
    if (rc < 0)
        return rc == JOBQ_EINVAL ? 0 : rc;
    return jobq__steps_will_continue_call(checker->queue->store, record, call->id,
                                          call->generation);
}

/* A child job runs only if its parent waits for it, or is about to do so again. */
static int check_parent(jobq__retry_checker *checker, const jobq_record *job, jobq_slice home,
                        const jobq__flow_summary *call)
{
    jobq_info *parent = NULL;
    int waits = 0; /* 1, 0 or an error code */

    /* The parent cannot be waiting if it has received the children's outcomes, or they were
     * cancelled. */
    if (!call->is_reported && !jobq__flow_is_stopped(call))
        waits = jobq__parent_is_waiting(checker->queue->store, home, call);
    if (waits == 0) {
        const int rc =
            jobq__info_find(checker->queue, home, call->parent.p, call->parent.n, &parent);

        waits = rc < 0 ? rc : will_reopen_call(checker, parent, call);
        jobq_info_free(parent);
    }

    if (waits > 0)
        return 0;
    if (waits < 0 && waits != JOBQ_ENOTFOUND)
        return waits;
    return jobq__error_set(JOBQ_EINVAL,
                           "cannot retry job \"%s\": its parent \"%.*s\" no longer waits for it; "
                           "retry the parent if that is dead, or else delete this job",
                           (const char *)job->id.p, (int)call->parent.n,
                           (const char *)call->parent.p);
}

/* Refuses a member of a cancelled or abandoned flow, and a child job that its parent does not wait
 * for. A flow's callback jobs always run, and so do the members of a flow that has been deleted. */
static int check_flow(jobq__retry_checker *checker, const jobq_record *job,
                      const jobq__flow_link *flow)
{
    const int64_t index = jobq__member_index(flow->id, job->id);
    const bool is_member = index >= 0 && index < JOBQ__FIRST_CALLBACK_INDEX;
    jobq__flow_summary summary;
    jobq__txn txn;
    int rc = 0;

    if (!is_member || jobq__slice_equal(flow->id, jobq__slice_text(checker->runnable_flow)))
        return 0;
    jobq__txn_init(&txn, checker->queue->store, flow->home);
    if (!jobq__flow_summary_get(&txn, flow->id, &summary))
        rc = txn.error;
    else if (summary.parent.p)
        rc = check_parent(checker, job, flow->home, &summary);
    else if (jobq__flow_is_stopped(&summary))
        rc = jobq__error_set(JOBQ_EINVAL,
                             "cannot retry job \"%s\": its flow \"%.*s\" is %s, which is final; "
                             "create a new flow, and delete this job",
                             (const char *)job->id.p, (int)flow->id.n, (const char *)flow->id.p,
                             jobq_flow_state_name((jobq_flow_state)summary.state));
    jobq__txn_free(&txn);

    /* Cache the success for the flow's other members, unless it depends on an ancestor's unique
     * key. */
    if (rc == 0 && !*checker->keyed_ancestor)
        jobq__format(checker->runnable_flow, sizeof(checker->runnable_flow), "%.*s",
                     (int)flow->id.n, (const char *)flow->id.p);
    return rc;
}

/* Checks the job's deadlines, its flow, and the batch that a framework may keep for it. */
static int check_start(jobq__retry_checker *checker, const jobq_info *job)
{
    const jobq_record *record = job->record;
    jobq__header header = {0};
    jobq__arena arena = {0};
    int rc = jobq__header_read(record->header, &arena, &header);

    if (rc == 0) {
        rc = check_deadlines(checker, record, &header);
        rc = rc < 0 ? rc : check_flow(checker, record, &header.flow);
        rc = rc < 0 ? rc : jobq__cancelled_batch_check(checker->queue->store, &checker->batch, job);
    } else { /* a worker of a later version may be able to read the header */
        rc = rc == JOBQ_ENOMEM ? jobq__error_nomem() : 0;
    }
    jobq__arena_free(&arena);
    return rc;
}

int jobq__retry_check(jobq__retry_checker *checker, const jobq_info *job)
{
    jobq__store *store = checker->queue->store;
    const bool is_fresh = checker->flags & JOBQ_RETRY_FRESH;
    jobq_batch batch = {0};
    jobq__undos undos;
    int rc = jobq__undos_read(store, job->record, &batch, &undos);

    checker->keyed_ancestor[0] = '\0';
    /* A job that is compensating ("undoing") its steps continues despite deadlines and flows. */
    if (rc == 0 && !(undos.is_requested && undos.pending > 0)) {
        rc = check_start(checker, job);
        if (rc == 0 && !is_fresh && !(checker->flags & JOBQ_RETRY_FORCE))
            rc = jobq__steps_check_retry(job->record, &undos);
    }
    /* A fresh retry of a job with undos is not always possible. A dry run finds that out. */
    checker->keeps_undos = is_fresh && undos.has_records;
    if (rc == 0 && checker->keeps_undos)
        rc = jobq__steps_discard(store, job->record->id.p, NULL, /* dry_run */ true);
    jobq__batch_free(&batch);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}
