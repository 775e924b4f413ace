/* SPDX-License-Identifier: MIT
 *
 * Reads the history page by page. To delete a summary, its chunk is rewritten without it.
 */
#include "core/history.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "core/activity_log.h"
#include "util/error.h"

enum {
    SHORT_PAGE_BYTES = 32 << 10, /* a page of about a hundred jobs, for a reader with is_short */
    PAGE_BYTES = 256 << 10,      /* a normal page, of about a thousand jobs */
};

int64_t jobq__chunk_key(const jobq_activity *chunk)
{
    int64_t key = 0;

    for (size_t i = 0; i < chunk->label.n && i < JOBQ__CHUNK_KEY_BYTES; i++)
        key = key << 8 | ((const unsigned char *)chunk->label.p)[i];
    return key;
}

static int compare_newest_first(const void *left, const void *right)
{
    const jobq_activity *a = left, *b = right;
    const int64_t order =
        a->at_ms != b->at_ms ? b->at_ms - a->at_ms : jobq__chunk_key(b) - jobq__chunk_key(a);

    return (order > 0) - (order < 0);
}

/* Pages are delimited by time alone. If a full page has chunks of the times 9, 8, 7 and 7, the
 * store may have a third chunk of time 7. This removes the 7s from the page, so that the next page
 * can begin with all three. */
static void defer_oldest_millisecond(jobq__history_reader *reader)
{
    reader->before_ms = reader->chunks[reader->count - 1].at_ms + 1;
    while (reader->count > 0 && reader->chunks[reader->count - 1].at_ms < reader->before_ms)
        reader->count--;
}

/* Reads the next chunks, until their weights add up to `weight`. */
static int read_page(jobq__history_reader *reader, int64_t weight)
{
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = reader->queue,
                                 .from_ms = reader->from_ms,
                                 .before_ms = reader->before_ms,
                                 .weight = weight,
                                 .out = &reader->memory};
    int64_t weight_read = 0;
    int rc;

    jobq__batch_reset(&reader->memory);
    rc = jobq__store_read_activity(reader->store, &range);
    if (rc < 0)
        return rc;
    reader->chunks = jobq__activity_to_array(&range, &reader->count);
    if (!reader->chunks)
        return jobq__error_nomem();
    qsort(reader->chunks, reader->count, sizeof(jobq_activity), compare_newest_first);
    for (size_t i = 0; i < reader->count; i++)
        weight_read += reader->chunks[i].weight;
    reader->is_at_end = weight_read < weight;
    if (!reader->is_at_end)
        defer_oldest_millisecond(reader);
    return 0;
}

int jobq__history_read(jobq__history_reader *reader)
{
    int64_t weight = (reader->is_short ? SHORT_PAGE_BYTES : PAGE_BYTES) / JOBQ__BYTES_PER_WEIGHT;
    int rc = 0;

    /* If all chunks of a page have the same time, it comes back empty. Try a larger one then. */
    for (reader->count = 0; rc == 0 && reader->count == 0 && !reader->is_at_end; weight *= 2)
        rc = read_page(reader, weight);
    return rc;
}

/* Adds the entries to `writes` that overwrite a chunk with the summaries in `kept`, and count
 * `deleted` jobs as removed in both the chunk and the day's totals. */
static int replace_chunk(jobq__arena *arena, const jobq_activity *chunk, const jobq__buf *kept,
                         int64_t deleted, jobq__buf *writes)
{
    jobq_activity entry = *chunk;

    entry.data = jobq__arena_slice(arena, kept->p ? kept->p : "", kept->n);
    /* The store adds these sums to the stored ones, so they must contain only the change. */
    memset(entry.sums, 0, sizeof(entry.sums));
    entry.sums[JOBQ__SUM_REMOVED_JOBS] = deleted;
    jobq__buf_add(writes, &entry, sizeof(entry));
    jobq__history_count_deleted(writes, chunk, deleted);
    return entry.data.p ? 0 : jobq__error_nomem();
}

static int delete_from_chunk(jobq__arena *arena, const jobq_activity *chunk,
                             jobq__summary_selector selects, void *context, jobq__buf *writes)
{
    jobq_slice unread = chunk->data;
    jobq__ended_attempt job;
    jobq__buf kept = {0};
    int64_t deleted = 0;
    int rc = 0;

    while (rc >= 0) {
        const jobq_slice start = unread;
        int selected;

        if (!jobq__summary_read(&unread, &job))
            break;
        job.queue = chunk->queue;
        selected = selects(context, &job);
        if (selected < 0)
            rc = selected;
        else if (selected)
            deleted++;
        else
            jobq__buf_add(&kept, start.p, start.n - unread.n);
        if (kept.failed)
            rc = jobq__error_nomem();
    }
    if (rc >= 0 && deleted > 0)
        rc = replace_chunk(arena, chunk, &kept, deleted, writes);
    jobq__buf_free(&kept);
    return rc;
}

int jobq__summaries_delete_page(jobq__history_reader *reader, jobq__summary_selector selects,
                                void *context)
{
    jobq__buf writes = {0};
    int rc = jobq__history_read(reader);

    for (size_t i = 0; i < reader->count && rc == 0; i++)
        rc =
            delete_from_chunk(&reader->memory.arena, &reader->chunks[i], selects, context, &writes);
    rc = rc < 0 ? rc : jobq__activity_write(reader->store, &writes);
    jobq__buf_free(&writes);
    return rc;
}
