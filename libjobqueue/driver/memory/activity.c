/* SPDX-License-Identifier: MIT
 *
 * The activity log (jobq_activity in driver/interface.h), as one sorted list.
 */
#include <string.h>

#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

static int compare_entries(const jobq_activity *a, const jobq_activity *b)
{
    int order = (a->at_ms > b->at_ms) - (a->at_ms < b->at_ms);

    order = order ? order : a->kind - b->kind;
    order = order ? order : jobq__memory_compare(a->queue, b->queue);
    return order ? order : jobq__memory_compare(a->label, b->label);
}

static size_t size_of(const jobq_activity *entry)
{
    return sizeof(*entry) + entry->queue.n + entry->label.n + entry->data.n + 3 /* NULs */;
}

/* `copy` is zeroed memory of size_of(entry) bytes. */
static void copy_entry(jobq_activity *copy, const jobq_activity *entry)
{
    jobq_slice *const strings[] = {&copy->queue, &copy->label, &copy->data};
    char *end = (char *)(copy + 1);

    *copy = *entry;
    copy->next = NULL;
    for (size_t i = 0; i < 3; i++) {
        strings[i]->p = memcpy(end, strings[i]->p, strings[i]->n);
        end += strings[i]->n + 1;
    }
}

static int add_entry(mem_store *store, const jobq_activity *entry)
{
    jobq_activity **link = &store->activity, *copy;

    while (*link && compare_entries(*link, entry) > 0)
        link = &(*link)->next;
    if (*link && compare_entries(*link, entry) == 0) {
        for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
            (*link)->sums[i] += entry->sums[i];
        if ((*link)->peak < entry->peak)
            (*link)->peak = entry->peak;
        return 0;
    }
    copy = jobq__zalloc(size_of(entry));
    if (!copy)
        return jobq__error_nomem();
    copy_entry(copy, entry);
    copy->next = *link;
    *link = copy;
    return 0;
}

int jobq__memory_add_activity(void *handle, const jobq_activity *entries, size_t count)
{
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = add_entry(handle, &entries[i]);
    return rc;
}

int jobq__memory_read_activity(void *handle, jobq_activity_range *range)
{
    const mem_store *store = handle;
    jobq_activity **link = &range->entries;
    int64_t weight = 0;

    for (const jobq_activity *entry = store->activity;
         entry && entry->at_ms >= range->from_ms && weight < range->weight; entry = entry->next) {
        if (entry->kind != range->kind ||
            (range->queue.p && !jobq__slice_equal(entry->queue, range->queue)))
            continue;
        *link = jobq_batch_alloc(range->out, size_of(entry));
        if (!*link)
            return jobq__error_nomem();
        copy_entry(*link, entry);
        link = &(*link)->next;
        weight += entry->weight;
    }
    return 0;
}

static void delete_entry(jobq_activity **link)
{
    jobq_activity *entry = *link;

    *link = entry->next;
    jobq__free(entry);
}

int jobq__memory_trim_activity(void *handle, const jobq_activity_range *range)
{
    mem_store *store = handle;
    int64_t weight = 0;

    for (jobq_activity **link = &store->activity; *link;) {
        const jobq_activity *entry = *link;
        const bool is_of_kind = entry->kind == range->kind;
        const bool is_in_queue =
            is_of_kind && range->queue.p && jobq__slice_equal(entry->queue, range->queue);

        if ((is_of_kind && entry->at_ms < range->from_ms) ||
            (is_in_queue && weight >= range->weight)) {
            delete_entry(link);
        } else {
            weight += is_in_queue ? entry->weight : 0;
            link = &(*link)->next;
        }
    }
    return 0;
}

void jobq__memory_free_activity(mem_store *store)
{
    while (store->activity)
        delete_entry(&store->activity);
}
