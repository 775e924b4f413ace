/* SPDX-License-Identifier: MIT
 *
 * A job's history of attempts. jobqueue_job.history holds up to JOBQ__HISTORY_MAX entries, oldest
 * first, each prefixed with its length as a 32-bit big-endian number.
 */
#include "driver/mysql/mysql.h"

enum { PREFIX_BYTES = 4 };

/* Removes the first entry from *history. Returns false if there is no complete entry. */
static bool shift_entry(jobq_slice *history, jobq_slice *entry_out)
{
    const unsigned char *p = history->p;
    size_t length;

    if (history->n < PREFIX_BYTES)
        return false;
    length = (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];
    if (length > history->n - PREFIX_BYTES)
        return false;
    *entry_out = jobq__slice(p + PREFIX_BYTES, length);
    *history = jobq__slice(p + PREFIX_BYTES + length, history->n - PREFIX_BYTES - length);
    return true;
}

int jobq__mysql_append_history(mysql_store *store, jobq_slice *history, jobq_slice entry)
{
    jobq_slice kept = *history, skipped;
    unsigned char *copy;
    size_t count = 0;

    *history = jobq__slice(NULL, 0);
    if (!entry.p)
        return 0;

    /* Drop the oldest entries until there is room for one more. */
    for (jobq_slice rest = kept; shift_entry(&rest, &skipped);)
        if (++count >= JOBQ__HISTORY_MAX)
            shift_entry(&kept, &skipped);

    copy = jobq_batch_alloc(&store->scratch, kept.n + PREFIX_BYTES + entry.n);
    if (!copy)
        return jobq__error_nomem();
    if (kept.n)
        memcpy(copy, kept.p, kept.n);
    for (size_t i = 0; i < PREFIX_BYTES; i++)
        copy[kept.n + i] = (unsigned char)(entry.n >> (24 - 8 * i));
    memcpy(copy + kept.n + PREFIX_BYTES, entry.p, entry.n);
    *history = jobq__slice(copy, kept.n + PREFIX_BYTES + entry.n);
    return 0;
}

int jobq__mysql_read_history(const jobq__sql_rows *rows, int column, jobq_batch *out,
                             jobq_record *job)
{
    jobq_slice history;

    if (jobq__mysql_is_null(rows, column))
        return 0;
    job->history = jobq_batch_alloc(out, JOBQ__HISTORY_MAX * sizeof(*job->history));
    if (!job->history || !rows->copy(rows, column, out, &history))
        return jobq__error_nomem();
    while (job->history_count < JOBQ__HISTORY_MAX &&
           shift_entry(&history, &job->history[job->history_count]))
        job->history_count++;
    return 0;
}
