/* SPDX-License-Identifier: MIT
 *
 * Copies one queue's history into memory, for lookups by id.
 */
#include <stdlib.h>

#include "api/admin/history.h"
#include "core/queue.h"
#include "util/error.h"

/* The index is an array of these, sorted by id. */
typedef struct {
    jobq_slice id;
    jobq_slice data; /* a copy of the chunk, from this job's encoded summary to its end */
} index_item;

static int compare_items(const void *a, const void *b)
{
    return jobq__slice_compare(((const index_item *)a)->id, ((const index_item *)b)->id);
}

static int index_chunk(jobq__history_index *index, const jobq_activity *chunk)
{
    jobq_slice unread = jobq__arena_slice(&index->arena, chunk->data.p, chunk->data.n);
    jobq_slice summary_start = unread;
    jobq__ended_attempt job;

    if (!unread.p)
        return jobq__error_nomem();
    while (jobq__summary_read(&unread, &job)) {
        const index_item item = {.id = job.id, .data = summary_start};

        jobq__buf_add(&index->items, &item, sizeof(item));
        summary_start = unread;
    }
    return index->items.failed ? jobq__error_nomem() : 0;
}

int jobq__history_index_load(jobq__history_index *index, jobq_queue *queue, jobq_slice name)
{
    jobq__history_reader reader;
    int rc;

    jobq__history_index_free(index);
    index->queue = jobq__arena_slice(&index->arena, name.p, name.n);
    if (!index->queue.p)
        return jobq__error_nomem();

    rc = jobq__history_open(queue, index->queue.p, &reader);
    while (rc == 0 && !reader.is_at_end) {
        rc = jobq__count_if_failed(queue, jobq__history_read(&reader));
        for (size_t i = 0; i < reader.count && rc == 0; i++)
            rc = index_chunk(index, &reader.chunks[i]);
    }

    if (index->items.n > 0)
        qsort(index->items.p, index->items.n / sizeof(index_item), sizeof(index_item),
              compare_items);
    jobq__batch_free(&reader.memory);
    return rc;
}

bool jobq__history_index_find(const jobq__history_index *index, jobq_slice id,
                              jobq__ended_attempt *summary_out)
{
    const size_t count = index->items.n / sizeof(index_item);
    const index_item *item = count ? bsearch(&(index_item){.id = id}, index->items.p, count,
                                             sizeof(*item), compare_items)
                                   : NULL;
    jobq_slice data;

    if (!item)
        return false;
    data = item->data;
    jobq__summary_read(&data, summary_out);
    summary_out->queue = index->queue;
    return true;
}

void jobq__history_index_free(jobq__history_index *index)
{
    jobq__buf_free(&index->items);
    jobq__arena_free(&index->arena);
    *index = (jobq__history_index){0};
}
