/* SPDX-License-Identifier: MIT
 *
 * A listing of all queues reads a page of summaries from each, and keeps the newest.
 */
#include <string.h>

#include "api/flows/flows.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"

enum { MAX_LIST = 1000 };

typedef struct {
    jobq_flow_status *items; /* newest first */
    size_t count, limit;
    const char *after; /* the last id of the previous page, or NULL */
} flow_list;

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
                jobq__flow_status_decode(jobq__slice_text(id), range.items[i].value, name);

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
