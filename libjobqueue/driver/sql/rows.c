/* SPDX-License-Identifier: MIT
 *
 * Helpers for copying query results into a jobq_batch, the output buffer of a driver's operation. A
 * batch has a linked list of jobs, and owns the memory of everything that the operation returns.
 */
#include "driver/sql/rows.h"
#include "util/error.h"
#include <string.h>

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
