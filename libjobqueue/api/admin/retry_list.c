/* SPDX-License-Identifier: MIT
 *
 * A list of jobs to retry, which can be sorted by the order of their pushes. The jobs of a "group",
 * such as one customer's, may have to run in that order, and a worker can start each job as soon as
 * it is retried.
 */
#include "api/admin/retry_list.h"

#include <stdlib.h>
#include <string.h>

#include "util/error.h"

jobq__retry_item jobq__retry_item_of(const jobq_record *job)
{
    return (jobq__retry_item){job->enqueued_at_ms, job->sequence, job->id.p, .state = job->state};
}

int jobq__retry_item_compare(const void *left, const void *right)
{
    const jobq__retry_item *a = left, *b = right;

    if (a->enqueued_at_ms != b->enqueued_at_ms)
        return a->enqueued_at_ms < b->enqueued_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return strcmp(a->id, b->id);
}

int jobq__retry_list_append(jobq__retry_list *list, jobq__retry_item item)
{
    const char *ancestor = item.required_ancestor;

    item.id = jobq__arena_copy(&list->ids, item.id, strlen(item.id));
    if (ancestor)
        item.required_ancestor = jobq__arena_copy(&list->ids, ancestor, strlen(ancestor));
    jobq__buf_add(&list->items, &item, sizeof(item));
    if (!item.id || (ancestor && !item.required_ancestor) || list->items.failed)
        return jobq__error_nomem();
    list->count++;
    return 0;
}

jobq__retry_item *jobq__retry_list_sort(jobq__retry_list *list)
{
    if (list->count > 0)
        qsort(list->items.p, list->count, sizeof(jobq__retry_item), jobq__retry_item_compare);
    return (void *)list->items.p;
}

void jobq__retry_list_clear(jobq__retry_list *list)
{
    jobq__buf_free(&list->items);
    jobq__arena_free(&list->ids);
    *list = (jobq__retry_list){0};
}
