/* SPDX-License-Identifier: MIT
 *
 * Finds a flow by its id, and reports its progress.
 */
#include "api/flows/flows.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"
#include "util/str.h"

const char *jobq_flow_kind_name(jobq_flow_kind kind)
{
    static const char *const names[] = {"chain", "batch", "graph"};

    return (unsigned)kind <= JOBQ_FLOW_GRAPH ? names[kind] : "unknown";
}

const char *jobq_flow_state_name(jobq_flow_state state)
{
    static const char *const names[] = {"running",   "done",      "failed",
                                        "cancelled", "abandoned", "unreadable"};

    return (unsigned)state <= JOBQ_FLOW_UNREADABLE ? names[state] : "unknown";
}

static void copy_string(char *out, size_t size, jobq_slice from)
{
    jobq__format(out, size, "%.*s", (int)from.n, from.p ? (const char *)from.p : "");
}

/* A member counts as `failed` even after its job was deleted, whereas `dead` counts the dead jobs
 * that exist now. The store also keeps cancelled jobs as dead, but the status leaves them out. */
static jobq_flow_status status_from_summary(const jobq__flow_summary *summary, jobq_slice home)
{
    jobq_flow_status status = {.kind = (jobq_flow_kind)summary->kind,
                               .state = (jobq_flow_state)summary->state,
                               .total = summary->created + summary->added,
                               .done = summary->done,
                               .failed = summary->failed - jobq__flow_pending_cancelled(summary),
                               .dead = summary->dead - summary->cancelled,
                               .created_at_ms = summary->created_at_ms,
                               .finished_at_ms = summary->finished_at_ms};

    copy_string(status.id, sizeof(status.id), summary->id);
    copy_string(status.queue, sizeof(status.queue), home);
    copy_string(status.name, sizeof(status.name), summary->name);
    copy_string(status.parent_id, sizeof(status.parent_id), summary->parent);
    if (summary->has_failure) {
        copy_string(status.failed_job_id, sizeof(status.failed_job_id), summary->failure.job_id);
        copy_string(status.failed_key, sizeof(status.failed_key), summary->failure.key);
        copy_string(status.failed_name, sizeof(status.failed_name), summary->failure.name);
        copy_string(status.failed_error, sizeof(status.failed_error), summary->failure.error);
    }
    /* Once the flow is no longer running, the members that it never enqueued count as skipped. */
    if (status.state != JOBQ_FLOW_RUNNING)
        status.skipped = (status.total - summary->started) + summary->skipped;
    status.pending = status.total - status.done - status.failed - status.skipped;
    return status;
}

jobq_flow_status jobq__flow_status_decode(jobq_slice id, jobq_slice value, jobq_slice home)
{
    jobq__flow_summary summary;

    if (!jobq__flow_summary_decode(id, value, &summary))
        summary = (jobq__flow_summary){.id = id,
                                       .kind = JOBQ_FLOW_UNKNOWN,
                                       .state = JOBQ_FLOW_UNREADABLE,
                                       .created_at_ms = jobq__flow_id_time_ms(id)};
    return status_from_summary(&summary, home);
}

int jobq__flow_not_found(jobq_slice id)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id.p, id.n,
                                   "no flow has the id \"%.*s\"; a finished flow is deleted after "
                                   "keep_for, which is a day by default",
                                   (int)(id.n < 128 ? id.n : 128), (const char *)id.p);
}

int jobq__flow_load(jobq__txn *txn, jobq_slice id, jobq__flow_summary *out)
{
    if (jobq__flow_summary_get(txn, id, out))
        return 0;
    if (jobq__flow_exists(txn, id))
        return jobq__flow_unreadable(id);
    return txn->error ? txn->error : jobq__flow_not_found(id);
}

int jobq__flow_status_read(jobq__store *store, jobq_slice home, jobq_slice id,
                           jobq_flow_status *out)
{
    jobq_slice value;
    jobq__txn txn;
    int rc = 0;

    jobq__txn_init(&txn, store, home);
    value = jobq__txn_get(&txn, jobq__flow_summary_key(&txn, id));
    if (value.p)
        *out = jobq__flow_status_decode(id, value, home);
    else
        rc = txn.error ? txn.error : jobq__flow_not_found(id);
    jobq__txn_free(&txn);
    return rc;
}

/* Looks for the flow in every queue that has flows and whose name matches the hash in the id. */
static int search_queues(jobq__store *store, jobq_slice id, jobq_flow_status *out)
{
    jobq_batch queues = {0};
    int rc = jobq__index_queues(store, JOBQ__KEY_FLOW, &queues);

    if (rc >= 0)
        rc = jobq__flow_not_found(id); /* the result unless one of the queues has the flow */
    for (const jobq_record *listed = queues.first; listed && rc == JOBQ_ENOTFOUND;
         listed = listed->next)
        if (jobq__flow_may_be_in(id, listed->queue))
            rc = jobq__flow_status_read(store, listed->queue, id, out);
    jobq__batch_free(&queues);
    return rc;
}

int jobq__flow_find(jobq_queue *queue, jobq_slice id, jobq_flow_status *out)
{
    const jobq_slice default_queue = jobq__slice_text(jobq_queue_default(queue));
    int rc = JOBQ_ENOTFOUND;

    if (!jobq_id_is_flow(id.p, id.n))
        return jobq__flow_not_found(id.p ? id : jobq__slice_text(""));
    if (jobq__flow_may_be_in(id, default_queue))
        rc = jobq__flow_status_read(queue->store, default_queue, id, out);
    if (rc == JOBQ_ENOTFOUND)
        rc = search_queues(queue->store, id, out);
    if (rc == 0)
        jobq__error_clear();
    return jobq__count_if_failed(queue, rc);
}

int jobq_queue_find_flow(jobq_queue *queue, const char *id, size_t n, jobq_flow_status *status_out)
{
    jobq__error_clear();
    if (!queue || !status_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and status_out must not be NULL");
    return jobq__flow_find(queue, jobq__slice(id, n), status_out);
}
