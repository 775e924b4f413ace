/* SPDX-License-Identifier: MIT
 *
 * Stores summaries of completed jobs, so that they can be listed after the jobs have been deleted.
 *
 * They are kept in the activity log, the store's table of time series. An entry of that log
 * (jobq_activity) is identified by its kind, queue, time and `label`. Writing an existing entry
 * adds to its `sums`, keeps the greater `peak` and replaces its `data`. The history uses two kinds:
 *
 *  - A chunk (JOBQ__ACTIVITY_RECENT) holds the summaries that one process has collected within a
 *    second.
 *  - A totals entry (JOBQ__ACTIVITY_TOTALS) counts the jobs and bytes that were added to and
 *    removed from the chunks of one queue and day.
 *
 * A worker buffers each summary with jobq__history_add. Periodically it turns the buffer into
 * entries with jobq__history_collect, writes them, and calls jobq__history_trim.
 *
 * When the totals exceed the option `history_size`, a worker evicts the oldest chunks. Adding up
 * the chunks instead would be slow, because a quiet queue has one per job. If a process dies
 * between changing a chunk and its totals, the totals are inexact until that day expires.
 */
#include "core/history.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "driver/codec.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/rng.h"
#include "util/str.h"

enum {
    DAY_MS = 86400000,
    MEGABYTE = 1 << 20,
    CHUNK_BYTES = 15000, /* with the summary that exceeds this, a chunk usually fits into 16 KiB */
    CHUNK_SPAN_MS = 1000,
    /* The estimated overhead of a chunk's row and indexes. It is also the unit of a chunk's
     * `weight`, its size as the store sees it: a read or eviction takes entries until their weights
     * add up to the requested amount. */
    ROW_BYTES = 128,
    LABEL_BYTES = 7,             /* a chunk's label is a random big-endian number, its key */
    SHORT_PAGE_BYTES = 32 << 10, /* a page of about a hundred jobs, for a reader with is_short */
    PAGE_BYTES = 256 << 10,      /* a normal page, of about a thousand jobs */
    /* A worker checks the size after writing about 1/64 of `history_size`, and evicts about that
     * much at a time. Workers that trim at the same moment thus evict little more than one
     * would. */
    TRIM_STEPS = 64,
    TOTALS_MAX = 200000 /* the most totals entries that one call reads */
};
/* Indexes into the `sums` of both kinds of entries. Deleting a single summary counts only in
 * REMOVED_JOBS; its bytes count as used until the chunk is evicted. */
enum { JOBS, BYTES, REMOVED_JOBS, REMOVED_BYTES };

typedef struct jobq__chunk {
    struct jobq__chunk *next;
    jobq__buf data;
    int64_t count;                   /* of jobs */
    int64_t first_at_ms, last_at_ms; /* when the first and the last one finished */
    unsigned char label[LABEL_BYTES];
} buffered_chunk;

/* ---- summaries ------------------------------------------------------------------------------- */

/* The fields of a summary in their stored order, shared by the writer and the reader. */
#define SUMMARY_NUMBERS(a)                                                                 \
    {                                                                                      \
        &(a)->version, &(a)->priority, &(a)->counters.deliveries, &(a)->counters.failures, \
            &(a)->counters.crashes, &(a)->counters.releases, &(a)->enqueued_at_ms,         \
            &(a)->ended_at_ms, &(a)->wait_ms, &(a)->run_us, &(a)->tracked, &(a)->dedup_ms, \
            &(a)->usage.cpu_us, &(a)->usage.peak_kb, &(a)->payload_size                    \
    }
#define SUMMARY_STRINGS(a)                                                             \
    {                                                                                  \
        &(a)->id, &(a)->name, &(a)->header, &(a)->group, &(a)->arguments, &(a)->worker \
    }

/* Numbers have seven bits per byte, lowest first. The top bit is set in all bytes but the last. */
static char *write_varint(char *out, int64_t number)
{
    uint64_t bits = number > 0 ? (uint64_t)number : 0;

    for (; bits > 0x7f; bits >>= 7)
        *out++ = (char)(bits | 0x80);
    *out++ = (char)bits;
    return out;
}

static int64_t read_varint(jobq__decoder *in)
{
    int64_t number = 0;

    for (int shift = 0; shift < 49; shift += 7) { /* small enough that sums cannot overflow */
        const uint8_t byte = jobq__decode_byte(in);

        number |= (int64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return number;
    }
    in->failed = true;
    return 0;
}

/* Writes the numbers, and then each string after its length. Returns false if out of memory. */
static bool write_summary(jobq__buf *out, const jobq__ended_attempt *attempt)
{
    enum { VARINT_MAX_BYTES = 10 };
    const int64_t *const numbers[] = SUMMARY_NUMBERS(attempt);
    const jobq_slice *const strings[] = SUMMARY_STRINGS(attempt);
    size_t size = JOBQ_ARRAY_LENGTH(numbers) * VARINT_MAX_BYTES;
    char *end;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        size += VARINT_MAX_BYTES + strings[i]->n;
    if (!jobq__buf_reserve(out, size))
        return false;
    end = out->p + out->n;
#pragma GCC unroll 16 /* lets the compiler eliminate `numbers`; this runs for every job */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        end = write_varint(end, *numbers[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        end = write_varint(end, (int64_t)strings[i]->n);
        if (strings[i]->n > 0)
            memcpy(end, strings[i]->p, strings[i]->n);
        end += strings[i]->n;
    }
    out->n = (size_t)(end - out->p);
    return true;
}

/* Decodes the first summary and advances `data`. Returns false at the end or for damaged data. */
bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out)
{
    int64_t *const numbers[] = SUMMARY_NUMBERS(out);
    jobq_slice *const strings[] = SUMMARY_STRINGS(out);
    jobq__decoder in = jobq__decoder_of(*data);

    *out = (jobq__ended_attempt){0};
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *numbers[i] = read_varint(&in);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        const size_t n = (size_t)read_varint(&in);

        if (in.failed || n > in.n)
            return false;
        *strings[i] = jobq__slice(n ? in.p : NULL, n);
        in.p += n;
        in.n -= n;
    }
    *data = jobq__slice(in.p, in.n);
    return out->id.n > 0;
}

/* ---- totals ---------------------------------------------------------------------------------- */

/* Returns the start of the oldest day whose history has not expired. */
int64_t jobq__history_start_ms(int64_t now_ms)
{
    return (now_ms / DAY_MS + 1) * DAY_MS - JOBQ__SUMMARY_RETENTION_MS;
}

/* Returns an empty totals entry for the day of `at_ms`. Its data is `max_mb_text`, the worker's
 * `history_size` in decimal, so that readers can show the limit without knowing the options. */
static jobq_activity totals_entry(jobq_slice queue, int64_t at_ms, const char *max_mb_text)
{
    return (jobq_activity){.kind = JOBQ__ACTIVITY_TOTALS,
                           .queue = queue,
                           .label = {"", 0},
                           .at_ms = at_ms / DAY_MS * DAY_MS,
                           .weight = 1,
                           .data = jobq__slice_text(max_mb_text)};
}

/* The `peak` of a totals entry says where the day's history begins: at its earliest job or, once
 * chunks have been evicted, at the latest evicted job. The store keeps the greatest peak that any
 * worker writes, so the next four functions use an encoding in which the right value wins:
 *
 *  - A stored job gives the time left in its day. A job at 01:00 (23 h) beats one at 09:00 (15 h).
 *  - An evicted job gives its Unix time, which is far above DAY_MS and beats every stored job. */
static void mark_stored_from(jobq_activity *totals, int64_t at_ms)
{
    const int64_t offset_ms = at_ms - totals->at_ms;

    totals->peak = offset_ms > 0 && offset_ms < DAY_MS ? DAY_MS - offset_ms : DAY_MS;
}

static void mark_evicted_until(jobq_activity *totals, int64_t at_ms)
{
    totals->peak = at_ms;
}

static bool has_evictions(const jobq_activity *totals)
{
    return totals->peak > DAY_MS;
}

static int64_t history_begins_at_ms(const jobq_activity *totals)
{
    return has_evictions(totals) ? totals->peak : totals->at_ms + DAY_MS - totals->peak;
}

/* Copies the entries to an array in the range's batch. Returns NULL if out of memory. */
static jobq_activity *copy_entries(const jobq_activity_range *range, size_t *count_out)
{
    jobq_activity *array;
    size_t count = 0;

    for (const jobq_activity *entry = range->entries; entry; entry = entry->next)
        count++;
    array = jobq_batch_alloc(range->out, (count + 1) * sizeof(*array));
    *count_out = 0;
    for (const jobq_activity *entry = range->entries; entry && array; entry = entry->next)
        array[(*count_out)++] = *entry;
    return array;
}

/* Adds `added - removed` to *sum. The bounds only keep corrupt entries from causing an overflow. */
static void add_difference(int64_t *sum, int64_t added, int64_t removed)
{
    if (llabs(*sum) < INT64_MAX / 4)
        *sum += (added - removed) % (INT64_MAX / 4);
}

/* Records the time and queue of the day's last eviction, if it is the latest one so far. */
static void note_latest_eviction(jobq_history *sum, const jobq_activity *day)
{
    if (has_evictions(day) && history_begins_at_ms(day) > sum->evicted_until_ms) {
        sum->evicted_until_ms = history_begins_at_ms(day);
        jobq__str_one_line(sum->evicted_queue, sizeof(sum->evicted_queue), day->queue.p,
                           day->queue.n);
    }
}

/* Adds the totals of one queue, which are sorted by time. */
static void add_queue_totals(jobq_history *sum, const jobq_activity *days, size_t count)
{
    int64_t jobs = 0, oldest_at_ms = 0, max_mb = 0;

    for (const jobq_activity *day = days; day < days + count; day++) {
        add_difference(&jobs, day->sums[JOBS], day->sums[REMOVED_JOBS]);
        add_difference(&sum->bytes, day->sums[BYTES], day->sums[REMOVED_BYTES]);
        /* A labelled entry only counts deleted summaries (see replace_chunk). */
        if (day->label.n > 0)
            continue;
        /* The latest day's `history_size` is the one that remains in max_mb. */
        if (!jobq__str_int(day->data.p, day->data.n, &max_mb))
            continue;
        /* An eviction on this day means that the jobs of all earlier days are gone. */
        if (oldest_at_ms == 0 || has_evictions(day))
            oldest_at_ms = history_begins_at_ms(day);
        note_latest_eviction(sum, day);
    }

    sum->queues++;
    sum->max_bytes += (max_mb & UINT16_MAX) * MEGABYTE; /* the mask bounds a corrupt value */
    if (jobs <= 0)
        return;
    add_difference(&sum->jobs, jobs, 0);
    if (sum->oldest_at_ms == 0 || oldest_at_ms < sum->oldest_at_ms)
        sum->oldest_at_ms = oldest_at_ms;
}

/* Adds up the totals of `queue`, or of all queues if queue.p is NULL. */
int jobq__history_measure(jobq__store *store, jobq_slice queue, int64_t now_ms, jobq_history *out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_TOTALS,
                                 .queue = queue,
                                 .from_ms = jobq__history_start_ms(now_ms),
                                 .weight = TOTALS_MAX,
                                 .out = &batch};
    jobq_activity *days = NULL;
    size_t count = 0;
    int rc = jobq__store_read_activity(store, &range);

    *out = (jobq_history){0};
    if (rc == 0) {
        days = copy_entries(&range, &count);
        if (!days)
            rc = jobq__error_nomem();
    }
    jobq__activity_sort(days, count);
    /* After sorting, days[first] to days[end - 1] are the entries of one queue. */
    for (size_t first = 0, end = 1; end <= count; end++)
        if (end == count || !jobq__slice_equal(days[end].queue, days[first].queue)) {
            add_queue_totals(out, days + first, end - first);
            first = end;
        }
    jobq__batch_free(&batch);
    return rc;
}

/* ---- writing --------------------------------------------------------------------------------- */

static int64_t chunk_size(const buffered_chunk *chunk)
{
    return (int64_t)chunk->data.n + ROW_BYTES;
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
        buffer->bytes += chunk_size(buffer->newest);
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
void jobq__history_add(jobq__history_buffer *buffer, const jobq__ended_attempt *summary)
{
    const int64_t at_ms = summary->ended_at_ms;
    buffered_chunk *chunk = buffer->newest;

    buffer->max_mb = summary->history_mb;
    if (!chunk || chunk->data.n >= CHUNK_BYTES || at_ms - chunk->first_at_ms > CHUNK_SPAN_MS)
        chunk = buffer->max_mb > 0 ? add_chunk(buffer, at_ms) : NULL;
    if (!chunk) {
        buffer->dropped_at_ms = at_ms;
        return;
    }
    if (write_summary(&chunk->data, summary))
        chunk->count++;
    chunk->last_at_ms = at_ms;
}

/* Appends two entries to `out`: the chunk, and its contribution to the day's totals. */
static void collect_chunk(const buffered_chunk *chunk, jobq_activity totals, jobq__buf *out)
{
    const jobq_activity entry = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = totals.queue,
                                 .label = {chunk->label, LABEL_BYTES},
                                 .at_ms = chunk->last_at_ms,
                                 .weight = chunk_size(chunk) / ROW_BYTES,
                                 .sums = {[JOBS] = chunk->count, [BYTES] = chunk_size(chunk)},
                                 .data = {chunk->data.p, chunk->data.n}};

    memcpy(totals.sums, entry.sums, sizeof(entry.sums));
    mark_stored_from(&totals, chunk->first_at_ms);
    jobq__buf_add(out, &entry, sizeof(entry));
    jobq__buf_add(out, &totals, sizeof(totals));
}

static void set_chunk_key(buffered_chunk *chunk, uint64_t key)
{
    for (int i = 0; i < LABEL_BYTES; i++)
        chunk->label[i] = (unsigned char)(key >> 8 * (LABEL_BYTES - 1 - i));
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
            collect_chunk(chunk, totals_entry(queue, chunk->last_at_ms, buffer->max_mb_text), out);
        buffer->bytes_until_trim -= chunk_size(chunk);
    }
    /* Jobs that did not fit into the buffer are reported as evicted. */
    if (buffer->dropped_at_ms) {
        jobq_activity totals = totals_entry(queue, buffer->dropped_at_ms, buffer->max_mb_text);

        mark_evicted_until(&totals, buffer->dropped_at_ms);
        jobq__buf_add(out, &totals, sizeof(totals));
        buffer->bytes_until_trim -= ROW_BYTES;
    }
}

void jobq__history_clear(jobq__history_buffer *buffer)
{
    while (buffer->oldest)
        drop_oldest(buffer);
    buffer->newest = NULL;
    buffer->bytes = buffer->dropped_at_ms = 0;
}

/* ---- evicting -------------------------------------------------------------------------------- */

/* Deletes about `bytes` of the oldest chunks, and subtracts them from the totals. *evicted_out says
 * whether there were any. */
static int evict(jobq__store *store, jobq_slice queue, int64_t bytes, const char *max_mb_text,
                 bool *evicted_out)
{
    jobq_batch batch = {0};
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = queue,
                                 .weight = bytes / ROW_BYTES + 1,
                                 .out = &batch};
    jobq__buf entries = {0};
    int rc = jobq__store_pop_activity(store, &range);

    *evicted_out = range.entries != NULL;
    for (const jobq_activity *chunk = range.entries; chunk && rc == 0; chunk = chunk->next) {
        jobq_activity totals = totals_entry(queue, chunk->at_ms, max_mb_text);
        const int64_t jobs = chunk->sums[JOBS] - chunk->sums[REMOVED_JOBS];

        /* The masks bound corrupt values. */
        totals.sums[REMOVED_JOBS] = jobs > 0 ? jobs & INT32_MAX : 0;
        totals.sums[REMOVED_BYTES] = chunk->sums[BYTES] & INT32_MAX;
        mark_evicted_until(&totals, chunk->at_ms);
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
    const int64_t step_bytes = max_bytes / TRIM_STEPS + CHUNK_BYTES;

    if (buffer->bytes_until_trim >= 0)
        return 0;
    for (int i = 0; i < TRIM_STEPS; i++) {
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

/* ---- reading --------------------------------------------------------------------------------- */

int64_t jobq__chunk_key(const jobq_activity *chunk)
{
    int64_t key = 0;

    for (size_t i = 0; i < chunk->label.n && i < LABEL_BYTES; i++)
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

/* Reads the next chunks, up to a total of `weight`. */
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
    reader->chunks = copy_entries(&range, &reader->count);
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

/* Puts the next page of chunks, newest first, into reader->chunks. */
int jobq__history_read(jobq__history_reader *reader)
{
    int64_t weight = (reader->is_short ? SHORT_PAGE_BYTES : PAGE_BYTES) / ROW_BYTES;
    int rc = 0;

    /* If all chunks of a page have the same time, it comes back empty. Try a larger one then. */
    for (reader->count = 0; rc == 0 && reader->count == 0 && !reader->is_at_end; weight *= 2)
        rc = read_page(reader, weight);
    return rc;
}

/* ---- deleting -------------------------------------------------------------------------------- */

/* Overwrites a stored chunk with the summaries in `kept`, and adds `deleted` to REMOVED_JOBS in
 * both the chunk and the day's totals. */
static int replace_chunk(jobq__store *store, const jobq_activity *chunk, const jobq__buf *kept,
                         int64_t deleted)
{
    enum { CHUNK, TOTALS };
    jobq_activity entries[] = {*chunk, totals_entry(chunk->queue, chunk->at_ms, "")};

    entries[CHUNK].data = jobq__slice(kept->p ? kept->p : "", kept->n);
    /* The store adds these sums to the stored ones, so they must contain only the change. */
    memset(entries[CHUNK].sums, 0, sizeof(entries[CHUNK].sums));
    entries[CHUNK].sums[REMOVED_JOBS] = deleted;

    /* A separate label avoids overwriting the `history_size` in the workers' totals. */
    entries[TOTALS].label = jobq__slice_text("deleted");
    entries[TOTALS].sums[REMOVED_JOBS] = deleted;
    return jobq__store_add_activity(store, entries, JOBQ_ARRAY_LENGTH(entries));
}

static int delete_from_chunk(jobq__store *store, const jobq_activity *chunk,
                             jobq__summary_selector selects, void *context)
{
    jobq__ended_attempt job;
    jobq__buf kept = {0};
    int64_t deleted = 0;
    int rc = 0;

    for (jobq_slice data = chunk->data; rc >= 0 && jobq__summary_read(&data, &job);) {
        int selected; /* 1, 0 or an error code */

        job.queue = chunk->queue;
        selected = selects(context, &job);
        if (selected < 0)
            rc = selected;
        else if (selected)
            deleted++;
        else if (!write_summary(&kept, &job))
            rc = jobq__error_nomem();
    }
    if (rc >= 0 && deleted > 0)
        rc = replace_chunk(store, chunk, &kept, deleted);
    jobq__buf_free(&kept);
    return rc;
}

int jobq__summaries_delete_page(jobq__history_reader *reader, jobq__summary_selector selects,
                                void *context)
{
    int rc = jobq__history_read(reader);

    for (size_t i = 0; i < reader->count && rc == 0; i++)
        rc = delete_from_chunk(reader->store, &reader->chunks[i], selects, context);
    return rc;
}

int jobq__summaries_delete(jobq__store *store, jobq_slice queue, jobq__summary_selector selects,
                           void *context)
{
    jobq__history_reader reader = {.store = store, .queue = queue};
    int rc = 0;

    while (rc == 0 && !reader.is_at_end)
        rc = jobq__summaries_delete_page(&reader, selects, context);
    jobq__batch_free(&reader.memory);
    return rc;
}
