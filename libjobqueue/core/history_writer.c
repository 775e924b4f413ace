/* SPDX-License-Identifier: MIT
 *
 * Writes a queue's history: short summaries by which operators can list completed jobs after the
 * jobs were deleted. To save writes, summaries are stored in chunks of up to one second or about 15
 * kB. Suppose that a worker completes 20 jobs within a second:
 *
 * 1. jobq__history_add appends each summary to a chunk in memory, which reaches 1280 bytes.
 * 2. jobq__history_collect makes two entries for the activity log, the store's table of time
 *    series. One holds the chunk. The other adds 20 jobs and 1280 bytes to that day's totals, which
 *    give the size of the history without reading it. The caller writes both.
 * 3. If the totals exceed the option `history_size` (max_mb), jobq__history_trim evicts the oldest
 *    stored chunks, and subtracts them from the totals.
 *
 * The store tells a queue's chunks apart by their time and `label`, which holds a random key. It
 * measures them by `weight`, in units of JOBQ__CHUNK_ROW_BYTES (128), so this chunk weighs 10.
 */
#include "core/history_writer.h"

#include "core/history.h"
#include "util/alloc.h"
#include "util/rng.h"
#include "util/str.h"

enum {
    MEGABYTE = 1 << 20,
    CHUNK_BYTES = 15000, /* with the summary that exceeds this, a chunk usually fits into 16 KiB */
    CHUNK_SPAN_MS = 1000,
    /* A worker checks the size after writing about 1/64 of `history_size`, and evicts about that
     * much at a time. Workers that trim at the same moment thus evict little more than one
     * would. */
    TRIM_STEP_DIVISOR = 64,
    MAX_EVICTIONS_PER_TRIM = 64
};

typedef struct jobq__chunk {
    struct jobq__chunk *next;
    jobq__buf data;
    int64_t count;                   /* of jobs */
    int64_t first_at_ms, last_at_ms; /* when the first and the last one finished */
    unsigned char label[JOBQ__CHUNK_KEY_BYTES];
} buffered_chunk;

/* Includes the estimated overhead of a row in the store. */
static int64_t chunk_size(const buffered_chunk *chunk)
{
    return (int64_t)chunk->data.n + JOBQ__CHUNK_ROW_BYTES;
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

/* Starts a new chunk, and drops the oldest ones if the buffer alone exceeds `history_size`. Returns
 * NULL if out of memory. */
static buffered_chunk *add_chunk(jobq__history_buffer *buffer, int64_t at_ms)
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
    while (buffer->oldest != chunk && buffer->bytes > buffer->max_mb * MEGABYTE)
        drop_oldest(buffer);
    return chunk;
}

/* Buffers a summary. It is dropped if `history_size` is 0 or memory runs out. */
void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *attempt,
                       jobq__summary_scratch *scratch)
{
    const int64_t at_ms = attempt->ended_at_ms;
    buffered_chunk *chunk = buffer->newest;

    buffer->max_mb = attempt->history_mb;
    if (!chunk || chunk->data.n >= CHUNK_BYTES || at_ms - chunk->first_at_ms > CHUNK_SPAN_MS)
        chunk = buffer->max_mb > 0 ? add_chunk(buffer, at_ms) : NULL;
    if (!chunk) {
        buffer->dropped_at_ms = at_ms;
        return;
    }
    if (jobq__summary_write(&chunk->data, attempt, scratch))
        chunk->count++;
    chunk->last_at_ms = at_ms;
}

/* Appends two entries to `out`: the chunk, and its contribution to the day's totals. */
static void collect_chunk(const buffered_chunk *chunk, jobq_slice queue, const char *max_mb_text,
                          jobq__buf *out)
{
    const jobq_activity entry = {
        .kind = JOBQ__ACTIVITY_RECENT,
        .queue = queue,
        .label = {chunk->label, JOBQ__CHUNK_KEY_BYTES},
        .at_ms = chunk->last_at_ms,
        .weight = chunk_size(chunk) / JOBQ__CHUNK_ROW_BYTES,
        .sums = {[JOBQ__SUM_JOBS] = chunk->count, [JOBQ__SUM_BYTES] = chunk_size(chunk)},
        .data = {chunk->data.p, chunk->data.n}};
    const jobq_activity totals =
        jobq__history_totals_added(&entry, chunk->first_at_ms, max_mb_text);

    jobq__buf_add(out, &entry, sizeof(entry));
    jobq__buf_add(out, &totals, sizeof(totals));
}

static void set_chunk_key(buffered_chunk *chunk, uint64_t key)
{
    for (int i = 0; i < JOBQ__CHUNK_KEY_BYTES; i++)
        chunk->label[i] = (unsigned char)(key >> 8 * (JOBQ__CHUNK_KEY_BYTES - 1 - i));
}

/* Appends the entries for the buffered chunks to `out`, an array of jobq_activity. */
void jobq__history_collect(jobq__history_buffer *buffer, jobq_slice queue, jobq__buf *out)
{
    uint64_t key;

    if (!buffer->oldest && !buffer->dropped_at_ms)
        return;
    /* A random key keeps workers from overwriting each other's chunks of the same millisecond.
     * Incrementing it keeps this worker's chunks in order. */
    key = jobq__rng_u64();
    jobq__format(buffer->max_mb_text, sizeof(buffer->max_mb_text), "%d", (int)buffer->max_mb);
    for (buffered_chunk *chunk = buffer->oldest; chunk; chunk = chunk->next, key++) {
        set_chunk_key(chunk, key);
        if (chunk->count > 0)
            collect_chunk(chunk, queue, buffer->max_mb_text, out);
        buffer->bytes_until_trim -= chunk_size(chunk);
    }
    /* Jobs that did not fit into the buffer are reported as evicted, so that readers know where the
     * history begins. They were never added to the totals, so nothing is subtracted. */
    if (buffer->dropped_at_ms) {
        const jobq_activity totals = jobq__history_totals_evicted(
            queue, buffer->dropped_at_ms, /* jobs */ 0, /* bytes */ 0, buffer->max_mb_text);

        jobq__buf_add(out, &totals, sizeof(totals));
        /* Without this, a `history_size` of 0 would never lead to a trim of the stored chunks. */
        buffer->bytes_until_trim -= JOBQ__CHUNK_ROW_BYTES;
    }
}

void jobq__history_clear(jobq__history_buffer *buffer)
{
    while (buffer->oldest)
        drop_oldest(buffer);
    buffer->newest = NULL;
    buffer->bytes = buffer->dropped_at_ms = 0;
}

/* Deletes about `bytes` of the oldest chunks, and subtracts them from the totals. *evicted_out says
 * whether there were any. */
static int evict(jobq__store *store, jobq_slice queue, int64_t bytes, const char *max_mb_text,
                 bool *evicted_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = queue,
                                 .weight = bytes / JOBQ__CHUNK_ROW_BYTES + 1, /* rounded up */
                                 .out = &batch};
    jobq__buf entries = {0};
    int rc = jobq__store_pop_activity(store, &range);

    *evicted_out = range.entries != NULL;
    for (const jobq_activity *chunk = range.entries; chunk && rc == 0; chunk = chunk->next) {
        const int64_t jobs = chunk->sums[JOBQ__SUM_JOBS] - chunk->sums[JOBQ__SUM_REMOVED_JOBS];
        const jobq_activity totals = jobq__history_totals_evicted(
            queue, chunk->at_ms, jobs, chunk->sums[JOBQ__SUM_BYTES], max_mb_text);

        jobq__buf_add(&entries, &totals, sizeof(totals));
    }
    if (rc >= 0)
        rc = jobq__activity_write(store, &entries);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : 0;
}

/* Evicts chunks until the stored history fits. To avoid measuring it after every write, this does
 * nothing until writes have used up bytes_until_trim. */
int jobq__history_trim(jobq__history_buffer *buffer, jobq__store *store, jobq_slice queue,
                       int64_t now_ms)
{
    const int64_t max_bytes = buffer->max_mb * MEGABYTE;
    const int64_t step_bytes = max_bytes / TRIM_STEP_DIVISOR + CHUNK_BYTES;

    if (buffer->bytes_until_trim >= 0)
        return 0;
    for (int i = 0; i < MAX_EVICTIONS_PER_TRIM; i++) {
        jobq_history size;
        int rc = jobq__history_measure(store, queue, now_ms, &size);
        const int64_t excess = size.bytes - max_bytes;
        bool evicted = false;

        if (rc == 0 && excess > 0)
            rc = evict(store, queue, excess < step_bytes ? excess : step_bytes, buffer->max_mb_text,
                       &evicted);
        if (rc < 0 || !evicted) {
            buffer->bytes_until_trim = step_bytes;
            return rc;
        }
    }
    /* The excess can be huge after `history_size` was lowered. bytes_until_trim is still negative,
     * so the next call continues. */
    return 0;
}
