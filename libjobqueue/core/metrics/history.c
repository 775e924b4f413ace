/* SPDX-License-Identifier: MIT
 *
 * Buffers summaries in chunks, and reads the history page by page. To delete a summary, its chunk
 * is rewritten without it.
 */
#include "core/metrics/history.h"

#include <stdlib.h>
#include <string.h>

#include <jobqueue/sys/array.h>

#include "core/metrics/activity_log.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/rng.h"

enum {
    SHORT_PAGE_BYTES = 32 << 10, /* a page of about a hundred jobs, for a reader with is_short */
    PAGE_BYTES = 256 << 10,      /* a normal page, of about a thousand jobs */
};

enum {
    CHUNK_BYTES = 15000, /* with the summary that exceeds this, a chunk usually fits into 16 KiB */
    CHUNK_SPAN_MS = 1000,
    /* What Redis needs beyond a chunk's data: a hash field and two index entries, and the average
     * share that its allocator adds by rounding up. PostgreSQL needs about as much. */
    CHUNK_OVERHEAD_BYTES = 384,
    ALLOCATOR_DIVISOR = 10
};

typedef struct jobq__chunk {
    struct jobq__chunk *next;
    jobq__buf data;
    int64_t count;                   /* of jobs */
    int64_t first_at_ms, last_at_ms; /* when the first and the last one finished */
    unsigned char label[JOBQ__CHUNK_KEY_BYTES];
} buffered_chunk;

/* ---- writing --------------------------------------------------------------------------------- */

/* Estimates the size in the store. */
static int64_t chunk_size(const buffered_chunk *chunk)
{
    return (int64_t)(chunk->data.n + chunk->data.n / ALLOCATOR_DIVISOR) + CHUNK_OVERHEAD_BYTES;
}

static void drop_oldest(jobq__history_buffer *buffer)
{
    buffered_chunk *chunk = buffer->oldest;

    buffer->oldest = chunk->next;
    buffer->bytes -= chunk_size(chunk);
    buffer->dropped_at_ms = chunk->last_at_ms;
    jobq__buf_free(&chunk->data);
    jobq__free(chunk);
}

/* Starts a new chunk, and drops the oldest ones if the buffer alone exceeds `max_bytes`. Returns
 * NULL if out of memory. */
static buffered_chunk *add_chunk(jobq__history_buffer *buffer, int64_t at_ms, int64_t max_bytes)
{
    buffered_chunk *chunk = jobq__zalloc(sizeof(*chunk));

    if (!chunk)
        return NULL;
    chunk->first_at_ms = at_ms;
    if (buffer->newest) {
        /* If the last chunk filled up, this one probably will too, so allocate it at once. */
        if (buffer->newest->data.n >= CHUNK_BYTES)
            jobq__buf_reserve(&chunk->data, CHUNK_BYTES);
        buffer->bytes += chunk_size(buffer->newest); /* a chunk counts once it is complete */
        buffer->newest->next = chunk;
    } else {
        buffer->oldest = chunk;
    }
    buffer->newest = chunk;
    while (buffer->oldest != chunk && buffer->bytes > max_bytes)
        drop_oldest(buffer);
    return chunk;
}

void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *attempt,
                       int64_t max_bytes, jobq__summary_scratch *scratch)
{
    const int64_t at_ms = attempt->ended_at_ms;
    buffered_chunk *chunk = buffer->newest;

    if (!chunk || chunk->data.n >= CHUNK_BYTES || at_ms - chunk->first_at_ms > CHUNK_SPAN_MS)
        chunk = max_bytes > 0 ? add_chunk(buffer, at_ms, max_bytes) : NULL;
    if (!chunk) {
        buffer->dropped_at_ms = at_ms;
        return;
    }
    if (jobq__summary_write(&chunk->data, attempt, scratch))
        chunk->count++;
    chunk->last_at_ms = at_ms;
}

/* Appends the chunk to `out`, and its contribution to the day's totals. */
static void collect_chunk(const buffered_chunk *chunk, jobq_slice queue, jobq__buf *out)
{
    const jobq_activity entry = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = queue,
                                 .label = {chunk->label, JOBQ__CHUNK_KEY_BYTES},
                                 .at_ms = chunk->last_at_ms,
                                 .weight = (chunk_size(chunk) + JOBQ__BYTES_PER_WEIGHT / 2) /
                                           JOBQ__BYTES_PER_WEIGHT,
                                 .sums = {[JOBQ__SUM_JOBS] = chunk->count},
                                 .data = {chunk->data.p, chunk->data.n}};

    jobq__buf_add(out, &entry, sizeof(entry));
    jobq__history_count_added(out, &entry, chunk->first_at_ms);
}

static void set_chunk_key(buffered_chunk *chunk, uint64_t key)
{
    for (int i = 0; i < JOBQ__CHUNK_KEY_BYTES; i++)
        chunk->label[i] = (unsigned char)(key >> 8 * (JOBQ__CHUNK_KEY_BYTES - 1 - i));
}

int64_t jobq__history_collect(jobq__history_buffer *buffer, jobq_slice queue, jobq__buf *out)
{
    int64_t bytes = 0;
    uint64_t key;

    if (!buffer->oldest && !buffer->dropped_at_ms)
        return 0;
    /* A random key keeps workers from overwriting each other's chunks of the same millisecond.
     * Incrementing it keeps this worker's chunks in order. */
    key = jobq__rng_u64();
    for (buffered_chunk *chunk = buffer->oldest; chunk; chunk = chunk->next, key++) {
        set_chunk_key(chunk, key);
        if (chunk->count > 0)
            collect_chunk(chunk, queue, out);
        bytes += chunk_size(chunk);
    }
    /* Jobs that did not fit into the buffer are reported as evicted. They were never added to the
     * totals, so nothing is subtracted. */
    if (buffer->dropped_at_ms) {
        const jobq_activity dropped = {.queue = queue, .at_ms = buffer->dropped_at_ms};

        jobq__history_count_evicted(out, &dropped);
    }
    return bytes;
}

void jobq__history_clear(jobq__history_buffer *buffer)
{
    while (buffer->oldest)
        drop_oldest(buffer);
    buffer->newest = NULL;
    buffer->bytes = buffer->dropped_at_ms = 0;
}

/* ---- reading and deleting -------------------------------------------------------------------- */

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
