/* SPDX-License-Identifier: MIT */
#include "driver/sql/sql.h"
#include "util/error.h"
#include <jobqueue/sys/array.h>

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
