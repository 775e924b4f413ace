/* SPDX-License-Identifier: MIT
 *
 * Converts the rows of journal entries and peeked jobs.
 */
#include <jobqueue/sys/array.h>

#include "driver/sql/sql.h"
#include "util/error.h"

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
        DUE_SINCE,
        GOES_FIRST,
        RANK,
        AVAILABLE_AT,
        SEQ,
        BODY
    };
    jobq_peeked_job job = {.admission = (uint8_t)row->integer(row, ADMISSION),
                           .was_attempted = row->integer(row, ATTEMPTED) != 0,
                           .enqueued_at_ms = row->integer(row, ENQUEUED_AT),
                           .due_since_ms = row->integer(row, DUE_SINCE),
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
