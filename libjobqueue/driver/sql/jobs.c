/* SPDX-License-Identifier: MIT */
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

int jobq__sql_read_jobs(jobq__sql_rows *rows, jobq_batch *out)
{
    int rc = 0;

    while (rc == 0 && (rc = rows->next(rows)) > 0)
        rc = add_job(rows, out);
    return rc;
}

int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out)
{
    const int64_t lowest = INT64_C(-4000000000000000000); /* can be negated without overflow */
    jobq__cursor cursor;
    jobq_slice lane = jobq__slice_text("");
    const int rc = jobq__cursor_read_with_group(list, &cursor, &lane);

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
