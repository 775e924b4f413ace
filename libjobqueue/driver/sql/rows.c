/* SPDX-License-Identifier: MIT */
#include "driver/sql/rows.h"
#include "util/error.h"
#include <string.h>

int jobq__sql_check_columns(const jobq__sql_rows *rows, int count, const char *subject)
{
    const int found = rows->column_count(rows);

    if (found == count)
        return 0;
    return jobq__error_set(JOBQ_EPROTO,
                           "cannot read %s: the query returned %d columns, but this version of "
                           "jobqueue expects %d",
                           subject, found, count);
}

int jobq__sql_next(jobq__sql_rows *rows, int count, const char *subject)
{
    const int rc = rows->next(rows);

    return rc > 0 && jobq__sql_check_columns(rows, count, subject) < 0 ? JOBQ_EPROTO : rc;
}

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

jobq__sql_batch_end jobq__sql_end_of_batch(const jobq_batch *batch)
{
    return batch ? (jobq__sql_batch_end){batch->last, batch->count} : (jobq__sql_batch_end){0};
}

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
