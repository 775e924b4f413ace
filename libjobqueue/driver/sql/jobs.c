/* SPDX-License-Identifier: MIT
 *
 * Converts between result rows and jobs, and pages through job listings. The SQLite, PostgreSQL and
 * MySQL drivers share this code and supply the queries. Each enumeration lists the columns of a
 * query in order. Results are allocated in a jobq_batch, the caller's output buffer.
 *
 * A job's seq is its primary key, and its rank is the sort key that encodes its priority. A job
 * that waits for a concurrency or rate limit is blocked. It stands in a line, its lane, until it is
 * admitted, that is, made ready.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/cursor.h"
#include "driver/sql/sql.h"
#include "util/error.h"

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
    JOB_SORT_RANK,
    JOB_SORT_TIME,
    JOB_SORT_SEQ
};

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

int jobq__sql_read_job(jobq__sql_rows *rows, jobq_slice id, jobq_batch *out)
{
    const int rc = rows->next(rows);

    if (rc == 0)
        return jobq__error_job_not_found(id);
    return rc < 0 ? rc : add_job(rows, out);
}

/* Decodes a listing's cursor into the sort key after which the page starts. */
int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out)
{
    const int64_t lowest = INT64_C(-4000000000000000000); /* can be negated without overflow */
    jobq__cursor cursor;
    jobq_slice lane = jobq__slice_text("");
    const int rc = jobq__cursor_read_with_group(list, &cursor, &lane);

    list->next = list->last = jobq__slice(NULL, 0);
    /* A listing of one group starts at that group, unless the cursor is already there. */
    if (list->state == JOBQ_BLOCKED && list->group.p && jobq__slice_compare(lane, list->group) < 0)
        *after_out = (jobq__sql_sort_key){lowest, lowest, lowest, list->group};
    else if (cursor.set)
        *after_out = (jobq__sql_sort_key){cursor.part[0], cursor.part[1], cursor.part[2], lane};
    else
        *after_out = (jobq__sql_sort_key){lowest, lowest, lowest, lane};
    return rc;
}

/* Reads up to list->limit jobs. The query asks for one more. If that row exists, list->next is set
 * to the cursor of the next page. */
int jobq__sql_read_page(jobq__sql_rows *rows, jobq_list_params *list)
{
    int rc;

    for (size_t count = 0; (rc = rows->next(rows)) > 0; count++) {
        const int64_t sort_key[] = {rows->integer(rows, JOB_SORT_RANK),
                                    rows->integer(rows, JOB_SORT_TIME),
                                    rows->integer(rows, JOB_SORT_SEQ)};

        if (count == list->limit) {
            list->next = list->last;
            return 0;
        }

        rc = add_job(rows, list->out);
        rc = rc ? rc : jobq__cursor_set(sort_key, list);
        if (rc < 0)
            break;
    }
    return rc;
}

/* Reads a worker's reservations. The nonce is a random number that identifies one of them. */
int jobq__sql_read_reserved_jobs(jobq__sql_rows *rows, jobq_batch *out)
{
    enum { ID, QUEUE, SEQ, NONCE, USES_JOURNAL, CANCEL };
    int rc;

    while ((rc = rows->next(rows)) > 0) {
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

static int add_peeked_job(const jobq__sql_rows *row, jobq_batch *out, jobq__buf *jobs)
{
    enum {
        RANGE,
        ID,
        NAME,
        HEADER,
        LANE,
        ADMISSION,
        ATTEMPTED,
        ENQUEUED_AT,
        GOES_FIRST,
        RANK,
        AVAILABLE_AT,
        SEQ,
        BODY
    };
    jobq_peeked_job job = {.admission = (uint8_t)row->integer(row, ADMISSION),
                           .was_attempted = row->integer(row, ATTEMPTED) != 0,
                           .enqueued_at_ms = row->integer(row, ENQUEUED_AT),
                           .goes_first = row->integer(row, GOES_FIRST) != 0,
                           .priority = jobq__sql_priority(row->integer(row, RANK)),
                           .available_at_ms = row->integer(row, AVAILABLE_AT),
                           .sequence = row->integer(row, SEQ)};

    if (!row->copy(row, ID, out, &job.id) || !row->copy(row, NAME, out, &job.name) ||
        !row->copy(row, HEADER, out, &job.header) || !row->copy(row, LANE, out, &job.lane) ||
        !row->copy(row, BODY, out, &job.body))
        return jobq__error_nomem();
    jobq__buf_add(jobs, &job, sizeof(job));
    return 0;
}

/* Reads the result of a peek, which looks at waiting jobs without reserving them. Each range of the
 * request selects the first jobs of one lane, and its rows are adjacent. */
int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek)
{
    enum { RANGE };
    int rc = rows->next(rows);

    while (rc > 0) {
        const int64_t index = rows->integer(rows, RANGE);
        jobq__buf jobs = {0};

        if (index < 0 || (uint64_t)index >= peek->range_count)
            return jobq__error_set(JOBQ_EPROTO, "the store sent jobs that were not requested");
        do {
            rc = add_peeked_job(rows, peek->out, &jobs);
            rc = rc ? rc : rows->next(rows);
        } while (rc > 0 && rows->integer(rows, RANGE) == index);
        peek->ranges[index].count = jobs.n / sizeof(jobq_peeked_job);
        peek->ranges[index].jobs = jobq__sql_move_to_batch(&jobs, peek->out, &rc);
    }
    return rc;
}

/* Reads the current row as an entry of the journal, the table of job events that limits and flows
 * have yet to process. */
int jobq__sql_read_entry(const jobq__sql_rows *row, jobq_batch *out, jobq_journal_entry *entry)
{
    enum {
        SEQ,
        KIND,
        GROUP,
        OLD_ADMISSION,
        NEW_ADMISSION,
        EVENT,
        REASON,
        COUNT,
        MARK,
        ID,
        HEADER,
        DATA
    };

    *entry = (jobq_journal_entry){.position = {row->integer(row, SEQ)},
                                  .kind = (uint8_t)row->integer(row, KIND),
                                  .old_admission = (uint8_t)row->integer(row, OLD_ADMISSION),
                                  .new_admission = (uint8_t)row->integer(row, NEW_ADMISSION),
                                  .event = (uint8_t)row->integer(row, EVENT),
                                  .reason = (uint8_t)row->integer(row, REASON),
                                  .count = row->integer(row, COUNT),
                                  .mark = row->integer(row, MARK)};
    if (!row->copy(row, GROUP, out, &entry->group) || !row->copy(row, ID, out, &entry->id) ||
        !row->copy(row, HEADER, out, &entry->header) || !row->copy(row, DATA, out, &entry->data))
        return jobq__error_nomem();
    return 0;
}

/* Frees `array` and returns a copy in the batch. Returns NULL if the array is empty, if *rc is
 * already an error, or if memory runs out, which sets *rc. */
void *jobq__sql_move_to_batch(jobq__buf *array, jobq_batch *out, int *rc)
{
    void *copy = NULL;

    if (*rc >= 0 && array->failed)
        *rc = jobq__error_nomem();
    if (*rc >= 0 && array->n > 0) {
        copy = jobq_batch_alloc(out, array->n);
        if (copy)
            memcpy(copy, array->p, array->n);
        else
            *rc = jobq__error_nomem();
    }
    jobq__buf_free(array);
    return copy;
}

/* Reads the named values that are stored with a job. The caller has advanced to the first row. */
int jobq__sql_read_attachments(jobq__sql_rows *rows, jobq_attachments *params)
{
    enum { KEY, VALUE };
    jobq__buf items = {0};
    int rc;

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

jobq__sql_batch_end jobq__sql_end_of_batch(const jobq_batch *batch)
{
    return batch ? (jobq__sql_batch_end){batch->last, batch->count} : (jobq__sql_batch_end){0};
}

/* Removes the jobs that were added since jobq__sql_end_of_batch() returned `end`. */
void jobq__sql_truncate_batch(jobq_batch *batch, jobq__sql_batch_end end)
{
    if (!batch)
        return;
    batch->last = end.last;
    batch->count = end.count;
    if (end.last)
        end.last->next = NULL;
    else
        batch->first = NULL;
}

/* Converts a job into the parameters of the INSERT that copies it into another store. */
void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES])
{
    const jobq_counters *c = &job->counters;
    const bool is_admitted = job->admission & JOBQ_ADMISSION_ADMITTED;
    /* An admitted job sorts just before the other jobs of its priority. */
    const int rank = jobq__sql_rank(job->priority) - (is_admitted ? 1 : 0);
    const jobq_slice strings[] = {job->id, job->name, job->unique, job->group};
    const jobq_slice blobs[] = {job->header, job->body, job->awaited, job->error,
                                job->stored_result};
    const int64_t counters[] = {c->deliveries,
                                c->failures,
                                c->crashes,
                                c->releases,
                                c->stalls,
                                c->snoozes,
                                c->snoozed_since_ms,
                                c->snoozed_for_ms,
                                job->fence,
                                job->enqueued_at_ms,
                                job->deadline_base_ms,
                                c->suspensions};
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

/* Does the same for a journal entry. */
void jobq__sql_entry_values(const jobq_journal_entry *entry, jobq_param out[JOBQ__SQL_ENTRY_VALUES])
{
    const int64_t numbers[] = {entry->kind,  entry->old_admission, entry->new_admission,
                               entry->event, entry->reason,        entry->count,
                               entry->mark};

    *out++ = jobq__sql_string(entry->group);
    *out++ = jobq__sql_string(entry->id);
    *out++ = jobq__sql_blob(entry->header);
    *out++ = jobq__sql_blob(entry->data);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        *out++ = jobq__sql_integer(numbers[i]);
}
