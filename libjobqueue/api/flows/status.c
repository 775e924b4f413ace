/* SPDX-License-Identifier: MIT
 *
 * Finds and lists flows, reports their progress, and waits for their end.
 */
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"
#include "util/str.h"

#include <string.h>

enum { MAX_LIST = 1000 };

typedef struct {
    jobq_flow_status *items; /* newest first */
    size_t count, limit;
    const char *after; /* the last id of the previous page, or NULL */
} flow_list;

enum { MIN_POLL_MS = 5, MAX_POLL_MS = 250 };

/* ---- one flow -------------------------------------------------------------------------------- */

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
    status.is_single_child_job = *status.parent_id && status.total == 1;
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

static jobq_flow_status decode_status(jobq_slice id, jobq_slice value, jobq_slice home)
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

static int read_status(jobq__store *store, jobq_slice home, jobq_slice id, jobq_flow_status *out)
{
    jobq_slice value;
    jobq__txn txn;
    int rc = 0;

    jobq__txn_init(&txn, store, home);
    value = jobq__txn_get(&txn, jobq__flow_summary_key(&txn, id));
    if (value.p)
        *out = decode_status(id, value, home);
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
            rc = read_status(store, listed->queue, id, out);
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
        rc = read_status(queue->store, default_queue, id, out);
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

/* ---- listing --------------------------------------------------------------------------------- */

/* A listing of all queues reads a page of summaries from each, and keeps the newest. */

/* Inserts a flow by its id, which sorts by creation time. A full list drops its oldest flow. */
static void insert_sorted(flow_list *list, const jobq_flow_status *status)
{
    size_t i = list->count;

    while (i > 0 && strcmp(list->items[i - 1].id, status->id) < 0)
        i--;
    if (i == list->limit)
        return;
    if (list->count < list->limit)
        list->count++;
    memmove(&list->items[i + 1], &list->items[i], (list->count - i - 1) * sizeof(*status));
    list->items[i] = *status;
}

/* Merges one page of the queue's flows into the list. Their keys sort newest first. */
static int list_queue(jobq__store *store, jobq_slice name, flow_list *list)
{
    char id[JOBQ_FLOW_ID_SIZE];
    jobq_kv_range range;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, name);
    range = jobq__txn_prefix_range(&txn, jobq__txn_key(&txn, JOBQ__KEY_FLOW, jobq__slice(NULL, 0)),
                                   list->limit);
    if (list->after)
        range.from =
            jobq__txn_key_after(&txn, jobq__flow_summary_key(&txn, jobq__slice_text(list->after)));
    jobq__txn_prefetch_range(&txn, &range);
    rc = jobq__txn_fetch(&txn);
    for (size_t i = 0; i < range.count; i++) {
        if (jobq__flow_id_of_summary_key(range.items[i].key, id)) {
            const jobq_flow_status status =
                decode_status(jobq__slice_text(id), range.items[i].value, name);

            insert_sorted(list, &status);
        }
    }
    jobq__txn_free(&txn);
    return rc;
}

static int list_all_queues(jobq__store *store, flow_list *list)
{
    jobq_batch queues = {0};
    int rc = jobq__index_queues(store, JOBQ__KEY_FLOW, &queues);

    for (const jobq_record *listed = queues.first; listed && rc == 0; listed = listed->next)
        rc = list_queue(store, listed->queue, list);
    jobq__batch_free(&queues);
    return rc;
}

int jobq_queue_flows(jobq_queue *queue, const char *name, const char *after, size_t limit,
                     jobq_flow_status *list_out)
{
    flow_list list = {.items = list_out, .limit = limit, .after = after};
    int rc;

    jobq__error_clear();
    if (!queue || !list_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and list_out must not be NULL");
    if (limit < 1 || limit > MAX_LIST)
        return jobq__error_invalid("limit", "limit must be 1 to %d, got %td", MAX_LIST,
                                   (ptrdiff_t)limit);
    if (after && !jobq_id_is_flow(after, strlen(after)))
        return jobq__error_invalid("after", "after must be the id of a flow, got \"%.128s\"",
                                   after);
    if (name) {
        rc = jobq__check_queue(name, strlen(name));
        if (rc < 0)
            return rc;
    }

    rc = name ? list_queue(queue->store, jobq__slice_text(name), &list)
              : list_all_queues(queue->store, &list);
    return rc < 0 ? jobq__count_if_failed(queue, rc) : (int)list.count;
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Refreshes *status until the flow has finished. It polls, because the store does not announce such
 * changes. Returns 0, an error code, or JOBQ_EPENDING at `until_ms` on the monotonic clock. */
static int poll_flow(jobq__store *store, int64_t until_ms, jobq_flow_status *status)
{
    const jobq_flow_status found = *status; /* a copy, because each read overwrites *status */
    const jobq_slice home = jobq__slice_text(found.queue), id = jobq__slice_text(found.id);
    int64_t pause_ms = MIN_POLL_MS;
    int rc = 0;

    /* The caller may have just retried the failed job. The stored state still says "failed" until
     * the queue's pending flow events have been applied, so apply them and read it again. */
    if (status->state == JOBQ_FLOW_FAILED) {
        jobq__coordinator_catch_up(store, home, /* timeout_ms */ 0);
        rc = read_status(store, home, id, status);
    }
    while (rc == 0 && status->finished_at_ms == 0) {
        const int64_t left_ms = until_ms - jobq__clock_mono_ms();

        if (left_ms <= 0)
            return JOBQ_EPENDING;
        if (jobq__fd_wait(/* only sleep */ -1, pause_ms < left_ms ? pause_ms : left_ms) < 0)
            return jobq__error_set(JOBQ_EINTR, "the wait for flow \"%s\" was interrupted",
                                   found.id);
        pause_ms = 2 * pause_ms < MAX_POLL_MS ? 2 * pause_ms : MAX_POLL_MS;
        rc = read_status(store, home, id, status);
    }
    return rc;
}

int jobq_queue_wait_flow(jobq_queue *queue, const char *id, size_t n, int64_t timeout_ms,
                         jobq_flow_status *status_out)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    jobq_flow_status status = {0};
    int rc;

    jobq__error_clear();
    if (!queue || !status_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and status_out must not be NULL");
    if (timeout_ms < 0 || timeout_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("timeout", "timeout must be 0 to 315619200 seconds, got %lld ms",
                                   (long long)timeout_ms);
    rc = jobq__flow_find(queue, jobq__slice(id, n), &status);
    rc = rc < 0 ? rc : poll_flow(queue->store, started_ms + timeout_ms, &status);
    if (rc == JOBQ_EPENDING) {
        jobq__error_set_subject(rc, id, n, "flow \"%s\" did not finish within %.10g s", status.id,
                                (double)timeout_ms / 1000);
        return jobq__error_mark_retryable(/* native code */ 0);
    }
    if (rc < 0)
        return rc;

    *status_out = status;
    if (status.state == JOBQ_FLOW_DONE)
        return 0;
    return jobq__error_set_subject(
        JOBQ_EDEAD, id, n, "flow \"%s\" %s%s: %lld done, %lld failed, %lld skipped", status.id,
        status.state == JOBQ_FLOW_FAILED ? "" : "was ", jobq_flow_state_name(status.state),
        (long long)status.done, (long long)status.failed, (long long)status.skipped);
}
