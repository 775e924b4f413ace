/* SPDX-License-Identifier: MIT
 *
 * Decodes the jobs that an exchange, the call that acknowledges finished jobs and reserves new
 * ones, has returned (sql/functions/reserve.sql).
 *
 * It also moves the queues' marks to those jobs. A mark is the index position at which the next
 * scan starts, so that it skips deleted rows (scan_start.c). A queue has one mark per rank, the
 * sort key that encodes the priority. Rescued jobs, which were taken back from a dead worker, come
 * from another table and do not affect the marks.
 */
#include "driver/pgsql/pgsql.h"

/* The columns of a job. The first row of the result is a summary of the exchange, and the jobs
 * follow it. */
enum {
    COLUMN_QUEUE_INDEX = 1, /* counts from 1 */
    COLUMN_RANK,
    COLUMN_AVAILABLE_AT,
    COLUMN_SEQ,
    COLUMN_ID,
    COLUMN_NAME,
    COLUMN_VERSION,
    COLUMN_UNIQUE_KEY,
    COLUMN_COUNTERS,
    COLUMN_RESCUED = COLUMN_COUNTERS + JOBQ__SQL_COUNTER_COLUMNS,
    COLUMN_CANCEL,
    COLUMN_HEADER,
    COLUMN_BODY,
    COLUMN_GROUP,
    COLUMN_ADMISSION,
    COLUMN_JOURNALED,
    COLUMN_TRACKED,
    COLUMN_DEDUP_MS,
    COLUMN_HAS_ATTACHMENTS
};

/* Fills in `job` from the current row. `nonce` is the random number that identifies this
 * reservation. Returns false if out of memory. */
static bool read_job(const pgsql_rows *rows, int64_t nonce, jobq_batch *out, jobq_record *job)
{
    const PGresult *res = rows->res;
    const int row = rows->row;

    job->state = JOBQ_RESERVED;
    job->priority = jobq__sql_priority(jobq__pgsql_integer(res, row, COLUMN_RANK));
    job->available_at_ms = jobq__pgsql_integer(res, row, COLUMN_AVAILABLE_AT);
    job->version = (int32_t)jobq__pgsql_integer(res, row, COLUMN_VERSION);
    jobq__sql_read_counters(&rows->base, COLUMN_COUNTERS, job);
    if (job->deadline_base_ms == 0)
        job->deadline_base_ms = job->enqueued_at_ms;
    job->was_rescued = jobq__pgsql_integer(res, row, COLUMN_RESCUED);
    job->cancel = (uint8_t)jobq__pgsql_integer(res, row, COLUMN_CANCEL);
    job->admission = (uint8_t)jobq__pgsql_integer(res, row, COLUMN_ADMISSION);
    job->journaled = jobq__pgsql_integer(res, row, COLUMN_JOURNALED);
    job->tracked = jobq__pgsql_integer(res, row, COLUMN_TRACKED);
    job->dedup_ms = jobq__pgsql_integer(res, row, COLUMN_DEDUP_MS);
    /* The worker loads attachments to resume a job from the saved results of an earlier run. The
     * first delivery (fence 1) has no earlier run. */
    job->has_attachments = job->fence > 1 && jobq__pgsql_integer(res, row, COLUMN_HAS_ATTACHMENTS);
    job->token =
        jobq__sql_token(jobq__pgsql_integer(res, row, COLUMN_SEQ), nonce, /* uses_journal */ false);
    return jobq__pgsql_copy(res, row, COLUMN_ID, out, &job->id) &&
           jobq__pgsql_copy(res, row, COLUMN_NAME, out, &job->name) &&
           jobq__pgsql_copy(res, row, COLUMN_UNIQUE_KEY, out, &job->unique) &&
           jobq__pgsql_copy(res, row, COLUMN_GROUP, out, &job->group) &&
           jobq__pgsql_copy(res, row, COLUMN_HEADER, out, &job->header) &&
           jobq__pgsql_copy(res, row, COLUMN_BODY, out, &job->body);
}

static bool is_at_job_of_queue(const pgsql_rows *rows, size_t index)
{
    return rows->row < PQntuples(rows->res) &&
           jobq__pgsql_integer(rows->res, rows->row, COLUMN_QUEUE_INDEX) == (int64_t)index + 1;
}

/* Adds the jobs of queue number `index` to the output, starting at the current row, and advances
 * `marks` unless that is NULL. If there are any jobs, *last_rank is set to the last one's rank. */
static int read_queue(pgsql_rows *rows, const jobq_exchange *exchange, size_t index, int64_t nonce,
                      pgsql_marks *marks, int *last_rank)
{
    jobq_slice queue = {0};

    for (; is_at_job_of_queue(rows, index); rows->row++) {
        const int64_t rank = jobq__pgsql_integer(rows->res, rows->row, COLUMN_RANK);
        jobq_record *job = jobq_batch_add(exchange->out);

        if (!queue.p)
            queue = jobq_batch_copy(exchange->out, exchange->queues[index].p,
                                    exchange->queues[index].n);
        if (!job || !queue.p || !read_job(rows, nonce, exchange->out, job))
            return jobq__error_nomem();
        job->queue = queue;

        /* A corrupt rank must not be used as an index. */
        *last_rank = rank >= 0 && rank < JOBQ__RANKS ? (int)rank : JOBQ__RANKS - 1;
        if (marks && !job->was_rescued)
            jobq__pgsql_advance_mark(marks, *last_rank, job->available_at_ms,
                                     jobq__sql_token_seq(job->token), exchange->now_ms);
    }
    return 0;
}

/* Returns whether the reservation ran out of jobs before it reached any limit. */
static bool is_exhausted(const PGresult *res, const jobq_exchange *exchange)
{
    size_t bytes = 0, rescued_count = 0;

    for (int row = 1; row < PQntuples(res); row++) {
        bytes += (size_t)PQgetlength(res, row, COLUMN_BODY);
        rescued_count += jobq__pgsql_integer(res, row, COLUMN_RESCUED) != 0;
    }
    return (size_t)PQntuples(res) - 1 < exchange->want && rescued_count < exchange->want_rescued &&
           (exchange->want_bytes == 0 || bytes < exchange->want_bytes);
}

/* Reads the jobs of all queues and updates their marks. Consumes two integers of `summary` per
 * queue:
 * - its epoch, a counter whose change invalidates the marks, or -1 if it was not scanned;
 * - the duration of the scan if that started at the beginning (a full scan), or else -1. */
int jobq__pgsql_read_reserved(pgsql_store *store, PGresult *res, pgsql_array *summary,
                              jobq_exchange *exchange, size_t queue_count, int64_t nonce)
{
    /* A scan that stopped at a limit may not have reached the lower priorities. */
    const bool may_have_stopped =
        exchange->want_bytes > 0 || (size_t)PQntuples(res) - 1 >= exchange->want;
    pgsql_rows rows = jobq__pgsql_rows(res);
    int rc = 0;

    rows.row = 1; /* skip the summary */
    exchange->exhausted = queue_count > 0 && is_exhausted(res, exchange);
    for (size_t i = 0; i < queue_count && rc == 0; i++) {
        const int64_t epoch = jobq__pgsql_array_int(summary);
        const int64_t full_scan_cost_us = jobq__pgsql_array_int(summary);
        const bool was_scanned = epoch >= 0, was_full_scan = full_scan_cost_us >= 0;
        pgsql_marks *marks = NULL;
        int last_rank = -1; /* stays -1 if the queue returned no job */

        if (exchange->want > 0 && queue_count <= PG_CACHED_QUEUES)
            marks = jobq__pgsql_get_marks(store, exchange->queues[i]);
        if (marks && was_scanned)
            jobq__pgsql_save_scan_result(marks, epoch, full_scan_cost_us);
        rc = read_queue(&rows, exchange, i, nonce, marks, &last_rank);
        if (!marks)
            continue;

        marks->may_have_jobs = last_rank >= 0 || !was_scanned;
        /* A full scan is meant to find jobs that lie before the marks. For the ranks that it did
         * not reach, the next scan has to do that. */
        if (was_full_scan && may_have_stopped && last_rank >= 0)
            jobq__pgsql_reset_marks_after(marks, last_rank);
    }
    return rc;
}
