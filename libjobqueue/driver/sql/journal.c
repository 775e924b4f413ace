/* SPDX-License-Identifier: MIT
 *
 * Converts between journal entries and table rows, for all SQL drivers. The journal is a queue's
 * log of job events, such as "job 7 is done". Workers read it to update limits, batches and chains.
 * An entry's old and new "admission" say how the job counts against limits before and after it.
 * jobq_journal_entry (driver/interface/) describes the other fields.
 */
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

/* Converts an entry to the parameters of the INSERT that copies it into another store. */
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
