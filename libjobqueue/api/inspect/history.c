/* SPDX-License-Identifier: MIT */
#include "api/inspect/history.h"

#include <stdlib.h>
#include <string.h>

#include <jobqueue/sys/array.h>

#include "api/inspect/list.h"
#include "config/settings.h"
#include "core/queue.h"
#include "core/record/info.h"
#include "core/record/job_error.h"
#include "util/clock.h"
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

/* ---- summaries as jobs ----------------------------------------------------------------------- */

static int begin_reading(jobq_queue *queue, const char *name, int64_t *now_ms_out)
{
    jobq__error_clear();
    if (name && jobq__check_queue(name, strlen(name)) < 0)
        return JOBQ_EINVAL;
    return jobq__count_if_failed(queue, jobq__store_now(queue->store, now_ms_out));
}

static int open_history(jobq_queue *queue, const char *name, jobq__history_reader *reader_out)
{
    int64_t now_ms = 0;
    const int rc = begin_reading(queue, name, &now_ms);

    *reader_out = (jobq__history_reader){.store = queue->store,
                                         .queue = jobq__slice_text(name),
                                         .from_ms = jobq__history_start_ms(now_ms)};
    return rc;
}

int jobq_queue_history(jobq_queue *queue, const char *name, jobq_history *history_out)
{
    int64_t now_ms = 0;
    int rc = begin_reading(queue, name, &now_ms);

    if (rc < 0)
        return rc;
    rc = jobq__history_measure(queue->store, jobq__slice_text(name), now_ms, history_out);
    /* No worker has stored a budget yet, so report the one that this client has configured. */
    if (history_out->max_bytes < 0)
        history_out->max_bytes = queue->conf->s.history_mb << 20;
    return jobq__count_if_failed(queue, rc);
}

/* Appends a summary to `out` as the record of a done job. `cursor` is its place in a listing, and
 * `scratch` is a reusable buffer. Returns false if out of memory.
 *
 * The record has a single attempt, the one that succeeded. */
static bool add_summary_record(jobq_batch *out, const jobq__ended_attempt *job, jobq_slice cursor,
                               jobq__buf *scratch)
{
    const jobq__history_entry attempt = {.started_at_ms = job->ended_at_ms - job->run_us / 1000,
                                         .ended_at_ms = job->ended_at_ms,
                                         .usage = job->usage,
                                         .worker = job->worker,
                                         .outcome = jobq__slice_text("done")};
    jobq_slice *attempts = jobq_batch_alloc(out, sizeof(*attempts));
    jobq_record *record = attempts ? jobq_batch_add(out) : NULL;

    jobq__history_entry_write(scratch, &attempt);
    if (!record || scratch->failed)
        return false;
    record->state = JOBQ_DONE;
    record->version = (int32_t)(job->version & INT32_MAX);
    record->priority = (uint8_t)job->priority;
    record->tracked = job->tracked;
    record->dedup_ms = job->dedup_ms;
    record->deleted_body_bytes = (size_t)job->payload_size;
    record->counters = job->counters;
    record->enqueued_at_ms = job->enqueued_at_ms;
    record->available_at_ms = attempt.started_at_ms - job->wait_ms;
    record->history = attempts; /* a record's `history` is the list of its attempts */
    record->history_count = 1;
    return jobq__batch_copy_slice(out, attempts, jobq__slice(scratch->p, scratch->n)) &&
           jobq__batch_copy_slice(out, &record->id, job->id) &&
           jobq__batch_copy_slice(out, &record->queue, job->queue) &&
           jobq__batch_copy_slice(out, &record->name, job->name) &&
           jobq__batch_copy_slice(out, &record->header, job->header) &&
           jobq__batch_copy_slice(out, &record->arguments, job->arguments) &&
           jobq__batch_copy_slice(out, &record->group, job->group) &&
           jobq__batch_copy_slice(out, &record->cursor, cursor);
}

/* Converts a summary to a done job, which the caller frees. Returns 0 or JOBQ_ENOMEM. */
static int convert_summary(const jobq__ended_attempt *job, jobq_info **info_out)
{
    jobq__page *memory = jobq__page_new();
    jobq__buf scratch = {0};
    jobq_info *info = NULL;

    if (memory &&
        add_summary_record(&memory->batch, job, /* cursor */ jobq__slice(NULL, 0), &scratch))
        info = jobq__info_new(memory, memory->batch.first);
    jobq__page_release(memory);
    jobq__buf_free(&scratch);
    if (!info)
        return jobq__error_nomem();
    *info_out = info;
    return 0;
}

int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job)
{
    jobq_info *info = NULL;
    int rc = convert_summary(job, &info);

    if (rc == 0)
        rc = jobq__selection_matches(selection, info, /* store */ NULL);
    jobq_info_free(info);
    return rc;
}

/* ---- listing --------------------------------------------------------------------------------- */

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

        ok = add_summary_record(out, &oldest_first[i], format_cursor(next, cursor), &scratch);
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
    int rc = open_history(queue, name, &reader);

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
    rc = open_history(queue, name, &reader);
    while (rc == 0 && !reader.is_at_end && records.count < limit)
        rc = add_page(queue, &reader, (position){.at_ms = FROM_NEWEST}, limit, &records);
    rc = rc < 0 ? rc : jobq__list_from_batch(&records, /* next */ jobq__slice(NULL, 0), list_out);
    jobq__batch_free(&records);
    return rc;
}

/* ---- finding one job ------------------------------------------------------------------------- */

/* The stored jobs are searched first, and then the history of done jobs, which has no index and
 * must be read page by page. */

/* Sets *out to the page's newest summary with this id, if there is one. The chunks are ordered
 * newest first but their summaries oldest first, so it is the first matching chunk's last match. */
static void search_page(const jobq__history_reader *reader, jobq_slice id, jobq__ended_attempt *out)
{
    jobq__ended_attempt job;

    for (size_t i = 0; i < reader->count && !out->id.p; i++)
        for (jobq_slice data = reader->chunks[i].data; jobq__summary_read(&data, &job);)
            if (jobq__slice_equal(job.id, id)) {
                *out = job;
                out->queue = reader->chunks[i].queue;
            }
}

/* Searches the history for a job, newest first. Returns 0, JOBQ_ENOTFOUND, JOBQ_EINCOMPLETE if that
 * takes longer than `budget_ms` (0 = no limit), or another error code. */
static int find_summary(jobq_queue *queue, const char *name, jobq_slice id, int64_t budget_ms,
                        jobq_info **info_out)
{
    const int64_t deadline_ms = budget_ms ? jobq__clock_mono_ms() + budget_ms : INT64_MAX;
    jobq__ended_attempt found = {0};
    jobq__history_reader reader;
    int rc = open_history(queue, name, &reader);

    while (rc == 0) {
        rc = jobq__count_if_failed(queue, jobq__history_read(&reader));
        if (rc != 0)
            break;
        search_page(&reader, id, &found);
        if (found.id.p)
            break;
        if (reader.is_at_end)
            rc = jobq__error_job_not_found(id);
        else if (jobq__clock_mono_ms() >= deadline_ms)
            rc = jobq__error_set(JOBQ_EINCOMPLETE,
                                 "job \"%.*s\" is neither stored nor among the newest done jobs; "
                                 "search the list of jobs for its id",
                                 (int)id.n, (const char *)id.p);
    }
    rc = rc < 0 ? rc : convert_summary(&found, info_out);
    jobq__batch_free(&reader.memory);
    return rc;
}

/* A done job can still be stored, for example for its result, but without its payload. This copies
 * such a job's arguments from its summary. Summaries are best effort, so an error is ignored. */
static void fill_missing_arguments(jobq_queue *queue, jobq_slice id, int64_t budget_ms,
                                   jobq_info *info)
{
    const jobq_record *stored = info->record;
    const bool lacks_payload = stored && stored->state == JOBQ_DONE && stored->body.n == 0;
    jobq_info *summary = NULL;

    if (lacks_payload && find_summary(queue, stored->queue.p, id, budget_ms, &summary) == 0)
        jobq__info_copy_arguments(info, summary);
    jobq_info_free(summary);
}

static int find_job(jobq_queue *queue, const char *name, jobq_slice id, int64_t budget_ms,
                    jobq_info **info_out)
{
    const int rc = jobq_queue_find(queue, id.p, id.n, info_out);

    if (rc == 0)
        fill_missing_arguments(queue, id, budget_ms, *info_out);
    if (rc != JOBQ_ENOTFOUND || !id.p)
        return rc;
    if (jobq__check_id(id.p, id.n) < 0) /* no job can have this id, so skip the search */
        return jobq__error_job_not_found(id);
    return find_summary(queue, name, id, budget_ms, info_out);
}

int jobq_queue_find_recent(jobq_queue *queue, const char *id, size_t n, jobq_info **info_out)
{
    return find_job(queue, /* name */ NULL, jobq__slice(id, n), /* budget_ms */ 0, info_out);
}

int jobq_queue_find_within(jobq_queue *queue, const char *name, const char *id, int64_t budget_ms,
                           jobq_info **info_out)
{
    return find_job(queue, name, jobq__slice_text(id), budget_ms, info_out);
}

/* ---- the index ------------------------------------------------------------------------------- */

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

    rc = open_history(queue, index->queue.p, &reader);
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
