/* SPDX-License-Identifier: MIT
 *
 * Cancels or deletes jobs that a scan has found, many per store call. jobq__removal_batch_add
 * collects the jobs, and flush_batch sends them when the batch is full or the scan ends.
 *
 * A deletion needs only the job's id. A cancellation depends on how far the job has got. A handler
 * can store its completed steps with its job, as "attachments". For a job Order:
 *
 *     Order has                           cancel_job
 *     no attachments                      adds it to the batch
 *     a step that started child jobs      cancels the children first
 *     a step with an "undo" (a refund)    bypasses the batch, and asks a worker to run the undo
 *
 * If a worker has fetched ("reserved") Order, the store saves a "cancel request" for that worker.
 *
 * Workers keep running while the batch fills, so Order may be reserved, locked or have new
 * attachments by the time it is sent. A job that the store skips for such a reason is counted as
 * `held`, and the caller (remove.c) scans again.
 */
#include "api/admin/removal_batch.h"

#include <string.h>

#include "api/admin/delete.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/withdraw.h"
#include "orchestration/steps/request_undo.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

enum { BATCH_BYTES = 4 << 20 }; /* of payloads, which a store may have to copy */

struct jobq__removal_batch {
    jobq__action_run *run; /* the operator's request */
    bool is_cancel;        /* false: it deletes */
    unsigned deletable_states;
    jobq__removal_counts *counts; /* receives the results */

    /* The jobs for the next store call. A deletion fills only the first of the three arrays. */
    const char *ids[JOBQ__ACTION_BATCH];
    jobq_cancel_params cancellations[JOBQ__ACTION_BATCH];
    bool was_requested[JOBQ__ACTION_BATCH]; /* the job has this cancel request already */
    size_t count, bytes;
    jobq__buf flow_queues; /* queue names for catch_up_flows, one per line */
    jobq__arena arena;
};

/* Whether the filter includes the jobs that workers have fetched. */
static bool selects_reserved(const jobq__action_run *run)
{
    return run->selection.states & JOBQ__ONLY_RESERVED;
}

/* ---- sending a batch to the store ------------------------------------------------------------ */

/* Makes the flows (chains, batches and graphs) of these queues react to the cancellations, for
 * example by cancelling child jobs, and empties the list. Workers normally do this, but the queues
 * may have no worker. */
static void catch_up_flows(jobq__store *store, jobq__buf *queues)
{
    for (const char *line = jobq__buf_text(queues); *line; line = strchr(line, '\n') + 1)
        jobq__coordinator_catch_up(store, jobq__slice(line, strcspn(line, "\n")),
                                   JOBQ__CATCH_UP_MS);
    jobq__buf_reset(queues);
}

/* This and the next function return the number of affected jobs or an error code. */
static int64_t cancel_batch(jobq__removal_batch *batch)
{
    const int rc =
        jobq__cancel_execute(batch->run->queue->store, batch->cancellations, batch->count);
    int64_t affected = 0;

    if (rc < 0)
        return jobq__count_if_failed(batch->run->queue, rc);
    for (size_t i = 0; i < batch->count; i++) {
        const int result = batch->cancellations[i].result;
        const bool is_locked_or_changed = result == JOBQ_ENOTFOUND;
        const bool is_reserved = result == JOBQ_EEXISTS;

        /* If the filter selects only waiting jobs, a reserved one was given no cancel request. */
        if (is_locked_or_changed || (is_reserved && !selects_reserved(batch->run)))
            batch->counts->held++;
        else if (!batch->was_requested[i]) /* a repeated request does not count again */
            affected++;
    }
    catch_up_flows(batch->run->queue->store, &batch->flow_queues);
    return affected;
}

static int64_t delete_jobs(jobq__removal_batch *batch, const char *const *ids, size_t n,
                           unsigned states)
{
    int results[JOBQ__ACTION_BATCH];
    const jobq_action deletion = {.ids = ids,
                                  .id_count = n,
                                  .results = results,
                                  .without_undo = batch->run->action->without_undo};
    const int64_t affected = jobq__delete_stored(batch->run->queue, &deletion, states);
    int64_t deletable = (int64_t)n;

    if (affected < 0)
        return affected;
    for (size_t i = 0; i < n; i++)
        if (results[i] == JOBQ_EINCOMPLETE) { /* the job has pending undos */
            deletable--;
            batch->counts->with_undos++;
            jobq__format(batch->counts->with_undos_id, JOBQ_ID_SIZE, "%s", ids[i]);
        }
    batch->counts->held += deletable - affected; /* reserved or locked since the scan */
    return affected;
}

/* Cancels or deletes the jobs in the batch, counts them and empties it. A dry run only counts. */
static int flush_batch(jobq__removal_batch *batch)
{
    int64_t affected = (int64_t)batch->count;

    if (affected == 0)
        return 0;
    if (!batch->run->action->dry_run)
        affected = batch->is_cancel
                       ? cancel_batch(batch)
                       : delete_jobs(batch, batch->ids, batch->count, batch->deletable_states);
    batch->count = batch->bytes = 0;
    jobq__arena_reset(&batch->arena);
    if (affected < 0)
        return (int)affected;
    batch->counts->changed += affected;
    return jobq__action_add_affected(batch->run, affected);
}

/* Adds the job to the batch, and flushes that if it is full. To cancel the job, call
 * prepare_cancellation first. */
static int append_id(jobq__removal_batch *batch, const jobq_record *job)
{
    batch->ids[batch->count] = jobq__arena_copy(&batch->arena, job->id.p, job->id.n);
    if (!batch->ids[batch->count])
        return jobq__error_nomem();
    batch->bytes += job->body.n + job->omitted_bytes;
    batch->count++;
    if (batch->count == JOBQ__ACTION_BATCH || batch->bytes >= BATCH_BYTES)
        return flush_batch(batch);
    return 0;
}

/* ---- preparing a cancellation ---------------------------------------------------------------- */

/* Whether the job already has the request that this action would store, or a stronger one. A soft
 * request asks the handler to stop, and a hard one forces it to. */
bool jobq__has_cancel_request(const jobq__action_run *run, const jobq_record *job)
{
    return run->action->kind == JOBQ_ACTION_CANCEL && selects_reserved(run) &&
           job->cancel >= (run->action->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
}

/* Cancels the jobs that this job has started and waits for. Returns whether there were any. */
static bool cancel_children(const jobq__removal_batch *batch, const jobq_record *job)
{
    const jobq__cancelled_job parent = jobq__cancelled_job_of(job);

    return job->has_attachments && jobq__withdraw_all_calls(batch->run->queue->store, &parent,
                                                            job->id, batch->run->action->hard);
}

static void add_flow_queue(jobq__buf *queues, jobq_slice queue)
{
    if (!jobq__lines_contain(jobq__slice(queues->p, queues->n), queue.p, queue.n))
        jobq__buf_addf(queues, "%.*s\n", (int)queue.n, (const char *)queue.p);
}

/* Fills in the batch's next cancellation. It takes effect only if append_id follows. */
static int prepare_cancellation(jobq__removal_batch *batch, const jobq_record *job)
{
    batch->was_requested[batch->count] = jobq__has_cancel_request(batch->run, job);
    batch->cancellations[batch->count] =
        (jobq_cancel_params){.hard = batch->run->action->hard,
                             .skip_locked = true,
                             .only_waiting = !selects_reserved(batch->run)};
    return jobq__cancel_prepare(job, batch->run->queue->conf->s.keep_dead_ms, &batch->arena,
                                &batch->cancellations[batch->count]);
}

/* If the job has pending undos, asks a worker to run them. Otherwise it sets *needs_batch_out,
 * because the job must be cancelled in the ordinary way. */
static int cancel_by_undoing(jobq__removal_batch *batch, const jobq_record *job,
                             bool *needs_batch_out)
{
    const int rc = jobq__cancel_by_undoing(batch->run->queue->store, job, batch->run->action->hard,
                                           /* no_wait */ true);

    *needs_batch_out = rc == JOBQ__UNDO_NOT_NEEDED;
    if (rc == JOBQ_EBUSY) { /* a transaction has locked the job; the next scan tries again */
        jobq__error_clear();
        batch->counts->held++;
        return 0;
    }
    if (rc < 0)
        return jobq__count_if_failed(batch->run->queue, rc);
    if (rc != JOBQ__UNDO_REQUESTED)
        return 0;

    catch_up_flows(batch->run->queue->store, &batch->flow_queues);
    batch->counts->changed++;
    return jobq__action_add_affected(batch->run, 1);
}

/* If Order charges a card after the scan has seen it, the batch would cancel it without the refund.
 * As a guard, a job that had no attachments is sent with `skip_with_attachments`. That flag must be
 * the same throughout a store call, so a batch cannot mix jobs with and without attachments. */
static bool can_join_batch(const jobq__removal_batch *batch, const jobq_record *job)
{
    const bool needs_guard = !job->has_attachments;

    return batch->count == 0 || batch->cancellations[0].skip_with_attachments == needs_guard;
}

/* Cancels the job's children, and then the job itself, either through its undos or with the
 * batch. */
static int cancel_job(jobq__removal_batch *batch, const jobq_record *job)
{
    const bool is_in_flow = job->journaled;
    /* The guard above cannot protect a job that already has attachments. Unless it is delayed, it
     * could run and gain an undo while the batch fills. */
    const bool must_flush_now = job->has_attachments && job->state != JOBQ_DELAYED;
    bool has_children, needs_batch;
    int rc = can_join_batch(batch, job) ? 0 : flush_batch(batch);

    if (rc < 0)
        return rc;

    /* The children go first, so that a child in the same batch counts as cancelled with its parent.
     * If a worker starts the parent in between, the parent restarts its children. */
    has_children = cancel_children(batch, job);
    if (has_children || is_in_flow)
        add_flow_queue(&batch->flow_queues, job->queue);

    rc = prepare_cancellation(batch, job);
    if (rc < 0)
        return rc;
    rc = cancel_by_undoing(batch, job, &needs_batch);
    if (rc < 0 || !needs_batch)
        return rc;
    rc = append_id(batch, job);
    return rc == 0 && must_flush_now ? flush_batch(batch) : rc;
}

/* ---- entry points ---------------------------------------------------------------------------- */

int jobq__removal_batch_add(jobq__removal_batch *batch, const jobq_record *job)
{
    for (size_t i = 0; i < batch->count; i++) /* a job that moves can be listed twice */
        if (strcmp(batch->ids[i], job->id.p) == 0)
            return 0;
    if (batch->is_cancel && !batch->run->action->dry_run)
        return cancel_job(batch, job);
    return append_id(batch, job);
}

int jobq__removal_batch_scan(jobq__removal_batch *batch, unsigned states,
                             char cursor[JOBQ_SCAN_CURSOR_SIZE],
                             int (*visit)(void *, const jobq_info *), void *context)
{
    const bool will_cancel = batch->is_cancel && !batch->run->action->dry_run;
    jobq__selection selection = batch->run->selection;
    int rc;

    selection.states = states;
    /* With includes_late_members, a job counts as pushed when its flow was. Finding that flow needs
     * the whole job, as do a custom test and a cancellation. */
    selection.needs_only_ids =
        !(selection.includes_late_members || selection.custom_test || will_cancel);
    /* A dry run also counts the history of done jobs, which remove_done.c would delete. */
    selection.omits_summaries = !batch->run->action->dry_run;
    rc = jobq__action_scan(batch->run, &selection, /* has_budget */ true, cursor, visit, context);
    rc = rc < 0 ? rc : flush_batch(batch);
    if (rc < 0)
        return rc;
    return *cursor ? JOBQ__REMOVAL_OUT_OF_TIME : 0;
}

int jobq__removal_batch_delete_now(jobq__removal_batch *batch, const jobq_record *job)
{
    const char *id = job->id.p;
    const unsigned states = job->state == JOBQ_DEAD ? JOBQ__ONLY_DEAD : JOBQ__ANY_WAITING;

    return (int)delete_jobs(batch, &id, 1, states);
}

int jobq__removal_batch_request_undos(jobq__removal_batch *batch, const jobq_record *job)
{
    bool ignored;

    return cancel_by_undoing(batch, job, &ignored);
}

jobq__removal_batch *jobq__removal_batch_new(jobq__action_run *run, unsigned deletable_states,
                                             jobq__removal_counts *counts)
{
    jobq__removal_batch *batch = jobq__zalloc(sizeof(*batch));

    if (!batch)
        return NULL;
    batch->run = run;
    batch->is_cancel = run->action->kind == JOBQ_ACTION_CANCEL;
    batch->deletable_states = deletable_states;
    batch->counts = counts;
    return batch;
}

void jobq__removal_batch_free(jobq__removal_batch *batch)
{
    jobq__buf_free(&batch->flow_queues);
    jobq__arena_free(&batch->arena);
    jobq__free(batch);
}
