/* SPDX-License-Identifier: MIT
 *
 * Converts between jobs and rows, and pages through listings.
 */
#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "driver/common/common.h"
#include "driver/sql/rows.h"
#include "driver/sql/sql.h"
#include "util/error.h"
#include "util/str.h"

/* The columns of a job in a lookup or listing. */
enum {
    JOB_QUEUE,
    JOB_STATE,
    JOB_RANK,
    JOB_AVAILABLE_AT,
    JOB_ID,
    JOB_NAME,
    JOB_VERSION,
    JOB_UNIQUE_KEY,
    JOB_COUNTERS,
    JOB_DIED_AT = JOB_COUNTERS + JOBQ__SQL_COUNTER_COLUMNS,
    JOB_REASON,
    JOB_RESCUED,
    JOB_RESERVED_BY,
    JOB_RESERVED_UNTIL,
    JOB_CANCEL,
    JOB_HEADER,
    JOB_BODY,
    JOB_ERROR,
    JOB_HISTORY,
    JOB_RESULT,
    JOB_KEEP_UNTIL,
    JOB_GROUP,
    JOB_ADMISSION,
    JOB_JOURNALED,
    JOB_TRACKED,
    JOB_DEDUP_MS,
    JOB_UNIQUE_ROLE,
    JOB_GOES_FIRST,
    JOB_HAS_ATTACHMENTS,
    JOB_AWAITED,
    JOB_SEQ,
    JOB_OMITTED_BYTES,
    JOB_COLUMN_COUNT,
    JOB_SORT_RANK = JOB_COLUMN_COUNT,
    JOB_SORT_TIME,
    JOB_SORT_SEQ,
    LISTED_JOB_COLUMN_COUNT
};

enum { CURSOR_PARTS = 3 };

typedef struct {
    bool set;                   /* false: start at the first job */
    int64_t part[CURSOR_PARTS]; /* rank, time, seq */
} list_cursor;

void jobq__sql_read_counters(const jobq__sql_rows *rows, int first_column, jobq_record *job)
{
    int64_t *const fields[JOBQ__SQL_COUNTER_COLUMNS] = {&job->counters.deliveries,
                                                        &job->counters.failures,
                                                        &job->counters.crashes,
                                                        &job->counters.releases,
                                                        &job->counters.stalls,
                                                        &job->counters.snoozes,
                                                        &job->counters.snoozed_since_ms,
                                                        &job->counters.snoozed_for_ms,
                                                        &job->counters.due_since_ms,
                                                        &job->fence,
                                                        &job->enqueued_at_ms,
                                                        &job->deadline_base_ms,
                                                        &job->counters.suspensions};

    for (int i = 0; i < JOBQ__SQL_COUNTER_COLUMNS; i++)
        *fields[i] = rows->integer(rows, first_column + i);
}

static int add_job(const jobq__sql_rows *rows, jobq_batch *out)
{
    jobq_record *job = jobq_batch_add(out);

    if (!job || !rows->copy(rows, JOB_QUEUE, out, &job->queue) ||
        !rows->copy(rows, JOB_ID, out, &job->id) || !rows->copy(rows, JOB_NAME, out, &job->name) ||
        !rows->copy(rows, JOB_UNIQUE_KEY, out, &job->unique) ||
        !rows->copy(rows, JOB_RESERVED_BY, out, &job->reserved_by) ||
        !rows->copy(rows, JOB_HEADER, out, &job->header) ||
        !rows->copy(rows, JOB_BODY, out, &job->body) ||
        !rows->copy(rows, JOB_GROUP, out, &job->group) ||
        !rows->copy(rows, JOB_AWAITED, out, &job->awaited) ||
        !rows->copy(rows, JOB_ERROR, out, &job->error) ||
        !rows->copy(rows, JOB_RESULT, out, &job->stored_result))
        return jobq__error_nomem();
    job->state = (uint8_t)rows->integer(rows, JOB_STATE);
    job->priority = jobq__sql_priority(rows->integer(rows, JOB_RANK));
    job->available_at_ms = rows->integer(rows, JOB_AVAILABLE_AT);
    job->version = (int32_t)rows->integer(rows, JOB_VERSION);
    jobq__sql_read_counters(rows, JOB_COUNTERS, job);
    job->died_at_ms = rows->integer(rows, JOB_DIED_AT);
    job->reason = (uint8_t)rows->integer(rows, JOB_REASON);
    job->was_rescued = rows->integer(rows, JOB_RESCUED) != 0;
    job->reserved_until_ms = rows->integer(rows, JOB_RESERVED_UNTIL);
    job->cancel = (uint8_t)rows->integer(rows, JOB_CANCEL);
    job->keep_until_ms = rows->integer(rows, JOB_KEEP_UNTIL);
    job->admission = (uint8_t)rows->integer(rows, JOB_ADMISSION);
    job->journaled = rows->integer(rows, JOB_JOURNALED) != 0;
    job->tracked = rows->integer(rows, JOB_TRACKED) != 0;
    job->dedup_ms = rows->integer(rows, JOB_DEDUP_MS);
    job->unique_role = (uint8_t)rows->integer(rows, JOB_UNIQUE_ROLE);
    job->goes_first = rows->integer(rows, JOB_GOES_FIRST) != 0;
    job->has_attachments = rows->integer(rows, JOB_HAS_ATTACHMENTS) != 0;
    job->sequence = rows->integer(rows, JOB_SEQ);
    job->omitted_bytes = (uint32_t)rows->integer(rows, JOB_OMITTED_BYTES);
    return rows->history(rows, JOB_HISTORY, out, job);
}

int jobq__sql_read_jobs(jobq__sql_rows *rows, int extra_columns, jobq_batch *out)
{
    int rc = 0;

    while (rc == 0 && (rc = jobq__sql_next(rows, JOB_COLUMN_COUNT + extra_columns, "jobs")) > 0)
        rc = add_job(rows, out);
    return rc;
}

int jobq__sql_read_reserved_jobs(jobq__sql_rows *rows, jobq_batch *out)
{
    enum { ID, QUEUE, SEQ, NONCE, USES_JOURNAL, CANCEL, COLUMN_COUNT };
    int rc;

    while ((rc = jobq__sql_next(rows, COLUMN_COUNT, "reserved jobs")) > 0) {
        jobq_record *job = jobq_batch_add(out);

        if (!job || !rows->copy(rows, ID, out, &job->id) ||
            !rows->copy(rows, QUEUE, out, &job->queue))
            return jobq__error_nomem();
        job->state = JOBQ_RESERVED;
        job->cancel = (uint8_t)rows->integer(rows, CANCEL);
        job->token = jobq__sql_token(rows->integer(rows, SEQ), rows->integer(rows, NONCE),
                                     rows->integer(rows, USES_JOURNAL));
    }
    return rc;
}

int jobq__sql_read_attachments(jobq__sql_rows *rows, int extra_columns, jobq_attachments *params)
{
    enum { KEY, VALUE, COLUMN_COUNT };
    jobq__buf items = {0};
    int rc = jobq__sql_check_columns(rows, COLUMN_COUNT + extra_columns, "attachments");

    if (rc < 0)
        return rc;
    do {
        jobq_kv item = {0};
        const bool copied = rows->copy(rows, KEY, params->out, &item.key) &&
                            rows->copy(rows, VALUE, params->out, &item.value);

        jobq__buf_add(&items, &item, sizeof(item));
        rc = copied ? rows->next(rows) : jobq__error_nomem();
    } while (rc > 0);
    params->item_count = items.n / sizeof(jobq_kv);
    params->items = jobq__sql_move_to_batch(&items, params->out, &rc);
    return rc;
}

void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES])
{
    const jobq_counters *c = &job->counters;
    const bool is_admitted = job->admission & JOBQ_ADMISSION_ADMITTED;
    const int rank = jobq__sql_rank(job->priority) - (is_admitted ? 1 : 0);
    const jobq_slice strings[] = {job->id, job->name, job->unique, job->group};
    const jobq_slice blobs[] = {job->header, job->body, job->awaited, job->error,
                                job->stored_result};
    const int64_t counters[] = {
        c->deliveries,       c->failures,           c->crashes,        c->releases,     c->stalls,
        c->snoozes,          c->snoozed_since_ms,   c->snoozed_for_ms, c->due_since_ms, job->fence,
        job->enqueued_at_ms, job->deadline_base_ms, c->suspensions};
    const int64_t others[] = {
        job->state,          rank,         job->version,     job->available_at_ms, job->died_at_ms,
        job->keep_until_ms,  job->reason,  job->was_rescued, job->cancel,          job->admission,
        job->journaled,      job->tracked, job->dedup_ms,    job->unique_role,     job->goes_first,
        job->has_attachments};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *out++ = jobq__sql_string(strings[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(blobs); i++)
        *out++ = jobq__sql_blob(blobs[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counters); i++)
        *out++ = jobq__sql_integer(counters[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(others); i++)
        *out++ = jobq__sql_integer(others[i]);
}

/* ---- listings -------------------------------------------------------------------------------- */

/* The cursors of SQL listings. A cursor is the rank, time and seq of a page's last job, as in
 * "19.1700000000000.42".
 *
 * Blocked jobs are sorted by lane first, so their cursors end with it, as in
 * "19.1700000000000.42:61636d65". It is in hexadecimal, because users copy cursors and a lane may
 * contain control characters. */

/* An absent text selects the first page. */
static int read_cursor(jobq_slice text, list_cursor *out)
{
    const char *p = text.p;
    size_t n = text.n;

    memset(out, 0, sizeof(*out));
    if (!p)
        return 0;
    for (int i = 0; i < CURSOR_PARTS; i++) {
        const char *dot = memchr(p, '.', n);
        const size_t length = dot ? (size_t)(dot - p) : n;
        const bool needs_dot = i + 1 < CURSOR_PARTS;

        if (needs_dot != (dot != NULL) || !jobq__str_int(p, length, &out->part[i]))
            return jobq__error_invalid_cursor();
        if (dot) {
            p = dot + 1;
            n -= length + 1;
        }
    }
    out->set = true;
    return 0;
}

static int decode_hex_group(const char *hex, size_t n, jobq_batch *out, jobq_slice *group_out)
{
    unsigned char group[JOBQ_LANE_MAX];

    if (n == 0 || n % 2 != 0 || n / 2 > sizeof(group))
        return jobq__error_invalid_cursor();
    for (size_t i = 0; i < n / 2; i++) {
        const int high = jobq__hex_digit(hex[2 * i]), low = jobq__hex_digit(hex[2 * i + 1]);

        if (high < 0 || low < 0)
            return jobq__error_invalid_cursor();
        group[i] = (unsigned char)(high * 16 + low);
    }
    *group_out = jobq_batch_copy(out, group, n / 2);
    return group_out->p ? 0 : jobq__error_nomem();
}

/* *group_out is set only for a listing of blocked jobs, and is left unchanged on its first page. */
static int read_cursor_with_group(const jobq_list_params *list, list_cursor *out,
                                  jobq_slice *group_out)
{
    const char *text = list->after.p, *colon;
    size_t key_length;
    int rc;

    if (!text || list->state != JOBQ_BLOCKED)
        return read_cursor(list->after, out);

    colon = memchr(text, ':', list->after.n);
    key_length = colon ? (size_t)(colon - text) : list->after.n;
    rc = read_cursor(jobq__slice(text, key_length), out);
    if (rc < 0)
        return rc;
    if (!colon)
        return jobq__error_invalid_cursor();
    return decode_hex_group(colon + 1, list->after.n - key_length - 1, list->out, group_out);
}

static int write_cursor(const int64_t part[CURSOR_PARTS], jobq_batch *out, jobq_slice *text_out)
{
    char text[80];
    int n = snprintf(text, sizeof(text), "%lld.%lld.%lld", (long long)part[0], (long long)part[1],
                     (long long)part[2]);

    *text_out = jobq_batch_copy(out, text, (size_t)n);
    return text_out->p ? 0 : jobq__error_nomem();
}

static int add_group_to_cursor(jobq_slice *cursor, jobq_slice group, jobq_batch *out)
{
    char *text = jobq_batch_alloc(out, cursor->n + 1 + 2 * group.n + /* NUL */ 1);

    if (!text)
        return jobq__error_nomem();
    memcpy(text, cursor->p, cursor->n);
    text[cursor->n] = ':';
    jobq__put_hex(text + cursor->n + 1, group.p, group.n);
    *cursor = jobq__slice(text, cursor->n + 1 + 2 * group.n);
    return 0;
}

/* Formats the sort key `part` as the cursor of the job that was just added to the listing, and also
 * stores it in list->last. */
static int set_cursor(const int64_t part[CURSOR_PARTS], jobq_list_params *list)
{
    jobq_record *job = list->out->last;
    int rc = write_cursor(part, list->out, &job->cursor);

    if (rc == 0 && list->state == JOBQ_BLOCKED && job->group.p)
        rc = add_group_to_cursor(&job->cursor, job->group, list->out);
    list->last = job->cursor;
    return rc;
}

int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out)
{
    const int64_t lowest = INT64_C(-4000000000000000000); /* can be negated without overflow */
    list_cursor cursor;
    jobq_slice lane = jobq__slice_text("");
    const int rc = read_cursor_with_group(list, &cursor, &lane);

    list->next = list->last = jobq__slice(NULL, 0);
    /* A lane starts with its group's name, so a listing of one group can skip all lanes before that
     * name. */
    if (list->state == JOBQ_BLOCKED && list->group.p && jobq__slice_compare(lane, list->group) < 0)
        *after_out = (jobq__sql_sort_key){lowest, lowest, lowest, list->group};
    else if (cursor.set)
        *after_out = (jobq__sql_sort_key){cursor.part[0], cursor.part[1], cursor.part[2], lane};
    else
        *after_out = (jobq__sql_sort_key){lowest, lowest, lowest, lane};
    return rc;
}

/* The query asks for one row more than list->limit. If that exists, there is a next page. */
int jobq__sql_read_page(jobq__sql_rows *rows, jobq_list_params *list)
{
    int rc;

    for (size_t count = 0;
         (rc = jobq__sql_next(rows, LISTED_JOB_COLUMN_COUNT, "a page of jobs")) > 0; count++) {
        const int64_t sort_key[] = {rows->integer(rows, JOB_SORT_RANK),
                                    rows->integer(rows, JOB_SORT_TIME),
                                    rows->integer(rows, JOB_SORT_SEQ)};

        if (count == list->limit) {
            list->next = list->last;
            return 0;
        }

        rc = add_job(rows, list->out);
        rc = rc ? rc : set_cursor(sort_key, list);
        if (rc < 0)
            break;
    }
    return rc;
}
