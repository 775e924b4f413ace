/* SPDX-License-Identifier: MIT
 *
 * Lists the history of done jobs, newest first.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/history.h"
#include "api/admin/list.h"
#include "util/error.h"
#include "util/str.h"

enum { RECENT_MAX = 1000000, CURSOR_SIZE = 64 };

/* The place in the history at which a listing continues. Its text form, the cursor, is
 * "AT_MS.KEY.REMAINING". After the newest 3 of a chunk's 10 summaries, REMAINING is 7, and the
 * listing continues with the oldest 7. If one of these is deleted meanwhile, the listing repeats a
 * job, but it never skips one. */
typedef struct {
    int64_t at_ms;     /* the time of a chunk, or FROM_NEWEST */
    int64_t key;       /* distinguishes the chunks of one millisecond */
    int64_t remaining; /* how many of that chunk's summaries have not been listed yet */
} position;
enum { FROM_NEWEST = -1 };

static int parse_cursor(const char *text, position *out)
{
    int64_t *const numbers[] = {&out->at_ms, &out->key, &out->remaining};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++) {
        const size_t n = strcspn(text, ".");

        if (!jobq__str_int(text, n, numbers[i]) || *numbers[i] < 0)
            return jobq__error_invalid_cursor();
        text += n + (text[n] == '.');
    }
    /* The caller adds 1 to at_ms, which must not overflow. */
    return *text || out->at_ms == INT64_MAX ? jobq__error_invalid_cursor() : 0;
}

static jobq_slice format_cursor(position at, char out[CURSOR_SIZE])
{
    jobq__format(out, CURSOR_SIZE, "%lld.%lld.%lld", (long long)at.at_ms, (long long)at.key,
                 (long long)at.remaining);
    return jobq__slice_text(out);
}

/* Returns how many of a chunk's summaries a listing that stopped at `after` has yet to show, or
 * INT64_MAX for all. The chunk is never newer than `after`, and the chunks of one millisecond are
 * listed from the highest key to the lowest. */
static int64_t count_unlisted(int64_t chunk_at_ms, int64_t chunk_key, position after)
{
    if (chunk_at_ms != after.at_ms || chunk_key < after.key)
        return INT64_MAX;
    return chunk_key == after.key ? after.remaining : 0;
}

/* Appends up to `max` of the chunk's summaries to `jobs`, oldest first. Returns their number. */
static int64_t decode_chunk(const jobq_activity *chunk, int64_t max, jobq__buf *jobs)
{
    jobq_slice unread = chunk->data;
    jobq__ended_attempt job;
    int64_t count = 0;

    while (count < max && jobq__summary_read(&unread, &job)) {
        job.queue = chunk->queue;
        jobq__buf_add(jobs, &job, sizeof(job));
        count++;
    }
    return count;
}

/* Adds the chunk's summaries that follow `after`, newest first, until `out` has `limit` records. */
static int add_chunk(jobq_batch *out, const jobq_activity *chunk, position after, size_t limit)
{
    jobq__buf jobs = {0}, scratch = {0};
    const int64_t key = jobq__chunk_key(chunk);
    const int64_t count = decode_chunk(chunk, count_unlisted(chunk->at_ms, key, after), &jobs);
    const jobq__ended_attempt *oldest_first = (const void *)jobs.p;
    char cursor[CURSOR_SIZE];
    bool ok = !jobs.failed;

    for (int64_t i = count - 1; ok && i >= 0 && out->count < limit; i--) {
        const position next = {.at_ms = chunk->at_ms, .key = key, .remaining = i};

        ok = jobq__summary_add_record(out, &oldest_first[i], format_cursor(next, cursor), &scratch);
        if (ok)
            out->last->summary_at_ms = chunk->at_ms;
    }

    jobq__buf_free(&jobs);
    jobq__buf_free(&scratch);
    return ok ? 0 : jobq__error_nomem();
}

static int add_page(jobq_queue *queue, jobq__history_reader *reader, position after, size_t limit,
                    jobq_batch *out)
{
    int rc = jobq__count_if_failed(queue, jobq__history_read(reader));

    for (size_t i = 0; i < reader->count && rc == 0; i++)
        rc = add_chunk(out, &reader->chunks[i], after, limit);
    jobq__batch_free(&reader->memory);
    return rc;
}

int jobq__history_list(jobq_queue *queue, const char *name, const char *after, bool is_short,
                       jobq_list **list_out)
{
    position start = {.at_ms = FROM_NEWEST};
    jobq__history_reader reader;
    jobq_batch records = {0};
    jobq_slice next = {0};
    char cursor[CURSOR_SIZE];
    int rc = jobq__history_open(queue, name, &reader);

    if (rc == 0 && *after)
        rc = parse_cursor(after, &start);
    if (rc < 0)
        return rc;
    if (start.at_ms != FROM_NEWEST)
        reader.before_ms = start.at_ms + 1; /* the bound is exclusive */
    reader.is_short = is_short;
    rc = add_page(queue, &reader, start, SIZE_MAX, &records);
    if (!reader.is_at_end) {
        /* The read has moved before_ms back past this page. The listing continues in the preceding
         * millisecond, where the highest possible key selects all chunks. */
        const position next_page = {.at_ms = reader.before_ms - 1, .key = INT64_MAX};

        next = format_cursor(next_page, cursor);
    }
    rc = rc < 0 ? rc : jobq__list_from_batch(&records, next, list_out);
    jobq__batch_free(&records);
    return rc;
}

int jobq_queue_recent(jobq_queue *queue, const char *name, size_t limit, jobq_list **list_out)
{
    jobq__history_reader reader;
    jobq_batch records = {0};
    int rc;

    if (limit < 1 || limit > RECENT_MAX)
        return jobq__error_invalid("limit", "limit must be an integer from 1 to %d, got %zu",
                                   RECENT_MAX, limit);
    rc = jobq__history_open(queue, name, &reader);
    while (rc == 0 && !reader.is_at_end && records.count < limit)
        rc = add_page(queue, &reader, (position){.at_ms = FROM_NEWEST}, limit, &records);
    rc = rc < 0 ? rc : jobq__list_from_batch(&records, /* next */ jobq__slice(NULL, 0), list_out);
    jobq__batch_free(&records);
    return rc;
}
