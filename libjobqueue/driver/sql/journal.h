/* SPDX-License-Identifier: MIT
 *
 * Converts between journal entries and rows.
 */
#ifndef JOBQ_DRIVER_SQL_JOURNAL_H
#define JOBQ_DRIVER_SQL_JOURNAL_H

#include "driver/sql/rows.h"

/* Reads the current row. Columns: seq, kind, group_name, old_admission, new_admission, event,
 * reason, job_count, mark, id, header, data. */
int jobq__sql_read_entry(const jobq__sql_rows *row, jobq_batch *out, jobq_journal_entry *entry);

/* Converts an entry to the parameters of the INSERT that copies it into another store:
 * group_name, id, header, data, kind, old_admission, new_admission, event, reason, job_count,
 * mark. */
enum { JOBQ__SQL_ENTRY_VALUES = 11 };
void jobq__sql_entry_values(const jobq_journal_entry *e, jobq_param out[JOBQ__SQL_ENTRY_VALUES]);

#endif
