/* SPDX-License-Identifier: MIT
 *
 * Converts the rows of journal entries and peeked jobs.
 */
#include <jobqueue/sys/array.h>

#include "driver/sql/sql.h"
#include "util/error.h"

int jobq__sql_read_entry(const jobq__sql_rows *row, int extra_columns, jobq_batch *out,
                         jobq_journal_entry *entry)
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
        DATA,
        COLUMN_COUNT
    };
    const int rc = jobq__sql_check_columns(row, COLUMN_COUNT + extra_columns, "the journal");

    if (rc < 0)
        return rc;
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

enum {
    PEEK_RANGE,
    PEEK_ID,
    PEEK_NAME,
    PEEK_HEADER,
    PEEK_LANE,
    PEEK_ADMISSION,
    PEEK_ATTEMPTED,
    PEEK_ENQUEUED_AT,
    PEEK_DUE_SINCE,
    PEEK_GOES_FIRST,
    PEEK_RANK,
    PEEK_AVAILABLE_AT,
    PEEK_SEQ,
    PEEK_BODY,
    PEEK_COLUMN_COUNT
};

static int add_peeked_job(const jobq__sql_rows *row, jobq_batch *out, jobq__buf *jobs)
{
    jobq_peeked_job job = {.admission = (uint8_t)row->integer(row, PEEK_ADMISSION),
                           .was_attempted = row->integer(row, PEEK_ATTEMPTED) != 0,
                           .enqueued_at_ms = row->integer(row, PEEK_ENQUEUED_AT),
                           .due_since_ms = row->integer(row, PEEK_DUE_SINCE),
                           .goes_first = row->integer(row, PEEK_GOES_FIRST) != 0,
                           .priority = jobq__sql_priority(row->integer(row, PEEK_RANK)),
                           .available_at_ms = row->integer(row, PEEK_AVAILABLE_AT),
                           .sequence = row->integer(row, PEEK_SEQ)};

    if (!row->copy(row, PEEK_ID, out, &job.id) || !row->copy(row, PEEK_NAME, out, &job.name) ||
        !row->copy(row, PEEK_HEADER, out, &job.header) ||
        !row->copy(row, PEEK_LANE, out, &job.lane) || !row->copy(row, PEEK_BODY, out, &job.body))
        return jobq__error_nomem();
    jobq__buf_add(jobs, &job, sizeof(job));
    return 0;
}

int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek)
{
    int rc = jobq__sql_next(rows, PEEK_COLUMN_COUNT, "the next jobs of a group");

    while (rc > 0) {
        const int64_t index = rows->integer(rows, PEEK_RANGE);
        jobq__buf jobs = {0};

        if (index < 0 || (uint64_t)index >= peek->range_count)
            return jobq__error_set(JOBQ_EPROTO, "the store sent jobs that were not requested");
        do {
            rc = add_peeked_job(rows, peek->out, &jobs);
            rc = rc ? rc : rows->next(rows);
        } while (rc > 0 && rows->integer(rows, PEEK_RANGE) == index);
        peek->ranges[index].count = jobs.n / sizeof(jobq_peeked_job);
        peek->ranges[index].jobs = jobq__sql_move_to_batch(&jobs, peek->out, &rc);
    }
    return rc;
}
