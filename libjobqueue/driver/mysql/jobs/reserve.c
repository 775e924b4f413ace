/* SPDX-License-Identifier: MIT
 *
 * Reserves jobs on the slow path. It scans a queue's ready jobs and its rescued jobs with SKIP
 * LOCKED, merges the two scans, and marks the chosen jobs with one UPDATE. Large bodies are fetched
 * afterwards, for the chosen jobs only.
 */
#include <jobqueue/sys/array.h>

#include "driver/mysql/jobs/exchange.h"
#include "driver/mysql/sql/queries/jobs/watch.sql.inc"
#include "util/rng.h"

enum { BODIES_PER_QUERY = 16 };

/* A cursor over the ready or the rescued jobs of a queue. */
typedef struct {
    jobq__sql_rows *rows;
    bool has_row;
} job_scan;

/* The jobs chosen for reservation. Each array has exchange->want elements. */
typedef struct {
    int64_t *seqs;
    jobq_record **large; /* the jobs whose body has not been fetched yet */
    size_t large_count;
} chosen_jobs;

/* ---- reading a job --------------------------------------------------------------------------- */

/* Each job's nonce is nonce_base plus its seq, so that one UPDATE can give all jobs different
 * nonces. The base is positive and has 62 bits, so adding a seq to it cannot overflow. */
reservation jobq__mysql_new_reservation(jobq_exchange *exchange, mysql_status *status)
{
    return (reservation){
        .exchange = exchange, .status = status, .nonce_base = (int64_t)(jobq__rng_u64() >> 2) + 1};
}

/* Copies the row's columns to `job`, with strings in `out`. Returns false if out of memory. */
static bool read_job(const jobq__sql_rows *row, jobq_batch *out, jobq_record *job)
{
    if (!row->copy(row, JOB_ID, out, &job->id) || !row->copy(row, JOB_NAME, out, &job->name) ||
        !row->copy(row, JOB_UNIQUE_KEY, out, &job->unique) ||
        !row->copy(row, JOB_GROUP, out, &job->group) ||
        !row->copy(row, JOB_HEADER, out, &job->header) ||
        !row->copy(row, JOB_BODY, out, &job->body))
        return false;

    job->priority = jobq__sql_priority(row->integer(row, JOB_RANK));
    job->available_at_ms = row->integer(row, JOB_AVAILABLE_AT);
    job->version = (int32_t)row->integer(row, JOB_VERSION);
    job->cancel = (uint8_t)row->integer(row, JOB_CANCEL);
    job->admission = (uint8_t)row->integer(row, JOB_ADMISSION);
    job->journaled = row->integer(row, JOB_JOURNALED);
    job->tracked = row->integer(row, JOB_TRACKED);
    job->dedup_ms = row->integer(row, JOB_DEDUP_MS);
    jobq__sql_read_counters(row, JOB_COUNTERS, job);
    /* Only an earlier delivery can have stored steps, and `fence` counts those. */
    job->has_attachments = job->fence > 0 && row->integer(row, JOB_HAS_ATTACHMENTS);
    return true;
}

/* The lease token carries this flag, so that settling a job does not require reading it first. */
static bool uses_journal(const jobq_record *job)
{
    return job->group.p || job->journaled;
}

int jobq__mysql_add_reserved_job(reservation *reserved, const jobq__sql_rows *row, jobq_slice queue,
                                 bool was_rescued)
{
    const int64_t seq = row->integer(row, JOB_SEQ);
    jobq_batch *out = reserved->exchange->out;
    jobq_record *job = jobq_batch_add(out);

    if (!job || !read_job(row, out, job))
        return jobq__error_nomem();
    job->queue = queue;
    job->was_rescued = was_rescued;
    job->state = JOBQ_RESERVED;
    /* The row was read before the UPDATE that increments these two counters. */
    job->counters.deliveries = saturating_increment(job->counters.deliveries);
    job->fence = saturating_increment(job->fence);
    job->token = jobq__sql_token(seq, reserved->nonce_base + seq, uses_journal(job));

    reserved->count++;
    reserved->bytes += (size_t)row->integer(row, JOB_BODY_SIZE);
    reserved->rescued_count += was_rescued;
    return 0;
}

/* ---- scanning a queue ------------------------------------------------------------------------ */

/* Locks up to `limit` jobs, and positions the cursor on the first. */
static int open_scan(mysql_store *store, job_scan *scan, const char *sql, jobq_slice queue,
                     size_t limit)
{
    const int rc = jobq__mysql_select_row(
        store, sql, ARGS(bytes_arg(queue), int_arg((int64_t)limit)), &scan->rows);

    scan->has_row = rc > 0;
    return rc < 0 ? rc : 0;
}

static bool sorts_before(const jobq__sql_rows *a, const jobq__sql_rows *b)
{
    static const int columns[] = {JOB_RANK, JOB_AVAILABLE_AT, JOB_SEQ};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(columns); i++)
        if (a->integer(a, columns[i]) != b->integer(b, columns[i]))
            return a->integer(a, columns[i]) < b->integer(b, columns[i]);
    return true;
}

static bool wants_more(const reservation *reserved)
{
    const jobq_exchange *exchange = reserved->exchange;

    if (reserved->count >= exchange->want)
        return false;
    return reserved->count == 0 || exchange->want_bytes == 0 ||
           reserved->bytes < exchange->want_bytes;
}

/* Whether the queues are known to have no more jobs: the worker wanted more than it got, and no
 * limit has cut a scan short or left rows of one unused (more_ready). */
static bool took_all_jobs(const reservation *reserved)
{
    const bool hit_rescued_limit = reserved->status->any_rescued &&
                                   reserved->rescued_count >= reserved->exchange->want_rescued;

    if (reserved->more_ready || hit_rescued_limit)
        return false;
    return wants_more(reserved);
}

static int merge_scans(reservation *reserved, chosen_jobs *chosen, jobq_slice queue,
                       job_scan *ready, job_scan *rescued)
{
    while ((ready->has_row || rescued->has_row) && wants_more(reserved)) {
        const bool is_rescued =
            rescued->has_row && (!ready->has_row || sorts_before(rescued->rows, ready->rows));
        job_scan *scan = is_rescued ? rescued : ready;
        const int rc = jobq__mysql_add_reserved_job(reserved, scan->rows, queue, is_rescued);
        jobq_record *job = reserved->exchange->out->last;

        if (rc < 0)
            return rc;
        chosen->seqs[reserved->count - 1] = jobq__sql_token_seq(job->token);
        /* For a large body, the scan returns only the size. */
        if (!job->body.p && !jobq__mysql_is_null(scan->rows, JOB_BODY_SIZE))
            chosen->large[chosen->large_count++] = job;
        scan->has_row = scan->rows->next(scan->rows);
    }
    reserved->more_ready |= ready->has_row || rescued->has_row;
    return 0;
}

static int choose_from_queue(mysql_store *store, reservation *reserved, chosen_jobs *chosen,
                             jobq_slice name)
{
    const jobq_exchange *exchange = reserved->exchange;
    const jobq_slice queue = jobq_batch_copy(exchange->out, name.p, name.n);
    const size_t wanted = exchange->want - reserved->count;
    job_scan ready = {0}, rescued = {0};
    int rc = 0;

    if (!queue.p)
        return jobq__error_nomem();
    if (reserved->status->any_rescued && reserved->rescued_count < exchange->want_rescued) {
        const size_t allowed = exchange->want_rescued - reserved->rescued_count;
        const size_t limit = allowed < wanted ? allowed : wanted;

        rc = open_scan(store, &rescued, SQL_RESCUED_LOCK, queue, limit);
    }
    if (rc == 0)
        rc = open_scan(store, &ready, SQL_READY_LOCK, queue, wanted);
    return rc ? rc : merge_scans(reserved, chosen, queue, &ready, &rescued);
}

/* Chooses jobs from the queues in the given order. With more than two queues, one query first finds
 * the indexes of those that have jobs, which saves a round trip for each empty queue. */
static int choose_jobs(mysql_store *store, reservation *reserved, chosen_jobs *chosen)
{
    const jobq_exchange *exchange = reserved->exchange;
    jobq__sql_rows *rows = NULL;
    jobq_slice list;
    int rc = 0;

    if (exchange->queue_count <= 2) {
        for (size_t i = 0; i < exchange->queue_count && rc == 0 && wants_more(reserved); i++)
            rc = choose_from_queue(store, reserved, chosen, exchange->queues[i]);
        return rc;
    }
    rc = jobq__mysql_format_queue_list(store, exchange->queues, exchange->queue_count, &list);
    if (rc == 0)
        rc = jobq__mysql_select(store, SQL_QUEUES_WITH_JOBS_GET,
                                ARGS(bytes_arg(list), int_arg(reserved->status->any_rescued)),
                                &rows);
    while (rc == 0 && wants_more(reserved) && rows->next(rows))
        rc = choose_from_queue(store, reserved, chosen, exchange->queues[rows->integer(rows, 0)]);
    return rc;
}

/* ---- reserving the chosen jobs --------------------------------------------------------------- */

/* Fetches the bodies of the first BODIES_PER_QUERY of the remaining jobs. */
static int fetch_bodies(mysql_store *store, jobq_record **jobs, size_t remaining, jobq_batch *out)
{
    enum { SEQ, BODY };
    const size_t count = remaining < BODIES_PER_QUERY ? remaining : BODIES_PER_QUERY;
    int64_t seqs[BODIES_PER_QUERY];
    jobq__sql_rows *rows;
    int rc;

    for (size_t i = 0; i < count; i++)
        seqs[i] = jobq__sql_token_seq(jobs[i]->token);
    rc = jobq__mysql_select(store, SQL_BODIES_GET, ARGS(int_list_arg(seqs, count)), &rows);
    while (rc == 0 && rows->next(rows))
        for (size_t i = 0; i < count; i++)
            if (seqs[i] == rows->integer(rows, SEQ) && !rows->copy(rows, BODY, out, &jobs[i]->body))
                return jobq__error_nomem();
    return rc;
}

static int mark_reserved(mysql_store *store, const reservation *reserved, const int64_t *seqs)
{
    int rc = jobq__mysql_ensure_worker(store, reserved->exchange->worker,
                                       reserved->exchange->lease_ms, reserved->status);
    const mysql_arg worker = int_arg(reserved->status->worker),
                    nonce_base = int_arg(reserved->nonce_base);
    int64_t first = seqs[0], last = seqs[0];

    if (rc < 0)
        return rc;
    for (size_t i = 1; i < reserved->count; i++) {
        first = jobq__min(first, seqs[i]);
        last = jobq__max(last, seqs[i]);
    }
    /* Consecutive jobs can be updated as a range, which is cheaper than a list. */
    if (last - first + 1 == (int64_t)reserved->count)
        rc = jobq__mysql_run(store, SQL_RESERVE_RANGE,
                             ARGS(worker, nonce_base, int_arg(first), int_arg(last),
                                  int_arg((int64_t)reserved->count)));
    else
        rc = jobq__mysql_run(store, SQL_RESERVE_LIST,
                             ARGS(worker, nonce_base, int_list_arg(seqs, reserved->count)));
    if (rc < 0 || store->matched_rows == reserved->count)
        return rc;

    /* The UPDATE matches no job if the worker's record has been deleted in the meantime. A retry of
     * the transaction creates the record again. */
    store->should_retry = store->matched_rows == 0;
    return jobq__error_set_driver(JOBQ_EPROTO, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: locked %zu jobs, but could reserve only %zu",
                                  reserved->count, store->matched_rows);
}

int jobq__mysql_reserve(mysql_store *store, jobq_exchange *exchange, mysql_status *status)
{
    reservation reserved = jobq__mysql_new_reservation(exchange, status);
    chosen_jobs chosen = {
        .seqs = jobq_batch_alloc(&store->scratch, exchange->want * sizeof(int64_t)),
        .large = jobq_batch_alloc(&store->scratch, exchange->want * sizeof(jobq_record *)),
    };
    int rc;

    if (!chosen.seqs || !chosen.large)
        return jobq__error_nomem();
    rc = choose_jobs(store, &reserved, &chosen);
    for (size_t i = 0; i < chosen.large_count && rc == 0; i += BODIES_PER_QUERY)
        rc = fetch_bodies(store, chosen.large + i, chosen.large_count - i, exchange->out);
    if (rc == 0 && reserved.count)
        rc = mark_reserved(store, &reserved, chosen.seqs);

    exchange->exhausted = took_all_jobs(&reserved);
    store->reserved_count = reserved.count; /* tells fast_path.c whether there is a backlog */
    return rc;
}
