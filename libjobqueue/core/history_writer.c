/* SPDX-License-Identifier: MIT */
#include "core/history_writer.h"

#include "core/history.h"
#include "util/alloc.h"
#include "util/rng.h"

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
