/* SPDX-License-Identifier: MIT
 *
 * Decodes the jobs that an exchange has reserved. A request for 3 jobs from the queues mail and sms
 * might return:
 *
 *     row   summary                       queue      rank   available_at
 *     0     how each queue was scanned
 *     1                                   1 (mail)   3      10:05
 *     2                                   1 (mail)   19     10:00
 *     3                                   2 (sms)    19     10:02
 *
 * The marks then advance: the next scan of mail starts at 10:05 in rank 3 and 10:00 in rank 19.
 */
#include "driver/pgsql/pgsql.h"

enum {
    COLUMN_SUMMARY,     /* NULL except in the first row */
    COLUMN_QUEUE_INDEX, /* the position in exchange->queues, counting from 1 */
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

enum { FIRST_JOB_ROW = 1, NO_RANK = -1 };

static size_t count_jobs(const PGresult *res)
{
    return (size_t)PQntuples(res) - FIRST_JOB_ROW;
}

/* Returns false if out of memory. */
static bool read_job(const pgsql_rows *rows, int64_t nonce, jobq_batch *out, jobq_record *job)
{
    const PGresult *res = rows->res;
    const int row = rows->row;

    job->state = JOBQ_RESERVED;
    job->priority = jobq__sql_priority(jobq__pgsql_integer(res, row, COLUMN_RANK));
    job->available_at_ms = jobq__pgsql_integer(res, row, COLUMN_AVAILABLE_AT);
    job->version = (int32_t)jobq__pgsql_integer(res, row, COLUMN_VERSION);
    jobq__sql_read_counters(&rows->base, COLUMN_COUNTERS, job);
    /* Deadlines count from the push, unless a manual retry or replacement has restarted them. */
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
    /* Only the MySQL driver reads a token's uses_journal. */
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
        /* A rescued job comes from another table. */
        if (marks && !job->was_rescued)
            jobq__pgsql_advance_mark(marks, *last_rank, job->available_at_ms,
                                     jobq__sql_token_seq(job->token), exchange->now_ms);
    }
    return 0;
}

/* Returns whether the queues ran out of jobs. The server also stops at the worker's three limits:
 * `want` jobs, `want_rescued` rescued jobs and, unless it is 0, `want_bytes` of payloads. */
static bool is_exhausted(const PGresult *res, const jobq_exchange *exchange)
{
    size_t bytes = 0, rescued_count = 0;

    for (int row = FIRST_JOB_ROW; row < PQntuples(res); row++) {
        bytes += (size_t)PQgetlength(res, row, COLUMN_BODY);
        rescued_count += jobq__pgsql_integer(res, row, COLUMN_RESCUED) != 0;
    }
    return count_jobs(res) < exchange->want && rescued_count < exchange->want_rescued &&
           (exchange->want_bytes == 0 || bytes < exchange->want_bytes);
}

/* How the server has scanned one queue. */
typedef struct {
    bool was_skipped; /* for example because the earlier queues had enough jobs */
    bool was_full;    /* it started at the beginning, not at the marks */
    int64_t epoch;
    int64_t full_cost_us; /* the duration of a full scan */
} queue_scan;

/* Reads the next queue's two integers from the summary. -1 means that one does not apply. */
static queue_scan read_scan(pgsql_array *summary)
{
    queue_scan scan;

    scan.epoch = jobq__pgsql_array_int(summary);
    scan.full_cost_us = jobq__pgsql_array_int(summary);
    scan.was_skipped = scan.epoch < 0;
    scan.was_full = scan.full_cost_us >= 0;
    return scan;
}

/* Saves what the queue's next scan needs to know. `last_rank` is the rank of the last job that this
 * scan returned, or NO_RANK. */
static void prepare_next_scan(pgsql_marks *marks, queue_scan scan, int last_rank,
                              bool may_have_hit_limit)
{
    const bool found_jobs = last_rank != NO_RANK;
    const bool has_jobs = found_jobs || scan.was_skipped;

    if (!scan.was_skipped)
        jobq__pgsql_save_scan_result(marks, scan.epoch, scan.full_cost_us);
    marks->has_backlog = marks->had_jobs && has_jobs;
    marks->had_jobs = has_jobs;

    /* A push that commits late can land before a mark, where only a full scan finds it. If a full
     * scan had enough jobs at rank 3, it never looked at ranks 4 and up. The next scan must
     * therefore read those ranks from the beginning. */
    if (scan.was_full && may_have_hit_limit && found_jobs)
        jobq__pgsql_reset_marks_after(marks, last_rank);
}

int jobq__pgsql_read_reserved(pgsql_store *store, PGresult *res, pgsql_array *summary,
                              jobq_exchange *exchange, size_t queue_count, int64_t nonce)
{
    /* With a byte limit, assume that it was hit. A wrong guess only makes the next scan longer. */
    const bool may_have_hit_limit = exchange->want_bytes > 0 || count_jobs(res) >= exchange->want;
    /* A connection has room for the marks of PG_CACHED_QUEUES queues. With more, it uses none. */
    const bool uses_marks = exchange->want > 0 && queue_count <= PG_CACHED_QUEUES;
    pgsql_rows rows = jobq__pgsql_rows(res);
    int rc = 0;

    rows.row = FIRST_JOB_ROW;
    exchange->exhausted = queue_count > 0 && is_exhausted(res, exchange);
    for (size_t i = 0; i < queue_count && rc == 0; i++) {
        const queue_scan scan = read_scan(summary);
        pgsql_marks *marks = uses_marks ? jobq__pgsql_get_marks(store, exchange->queues[i]) : NULL;
        int last_rank = NO_RANK;

        rc = read_queue(&rows, exchange, i, nonce, marks, &last_rank);
        if (marks)
            prepare_next_scan(marks, scan, last_rank, may_have_hit_limit);
    }
    return rc;
}
