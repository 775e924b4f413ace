/* SPDX-License-Identifier: MIT
 *
 * Applies settlements one by one, for the cases that cannot be handled in bulk.
 */
#include <stdlib.h>

#include "driver/mysql/settle.h"
#include "driver/mysql/sql/queries/settle_each.sql.inc"

/* A job's row, which this transaction has locked. */
typedef struct {
    int64_t seq, nonce, worker;
    bool is_reserved; /* false once a settlement has ended the reservation */
    jobq_slice history;
    jobq_slice contended_key; /* its unique key, if it has a successor */
    bool is_cancelled;
    bool has_attachments;
    bool is_awaiting; /* its awaited key has not been written yet */
    mysql_journal_job journal;
} locked_job;

static int compare_seqs(const void *a, const void *b)
{
    const locked_job *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* Locks the settlements' jobs, and reads those that exist into `jobs`, sorted by seq. */
static int lock_jobs(mysql_store *store, jobq_settlement *const *settlements, size_t count,
                     locked_job *jobs, size_t *job_count)
{
    enum {
        SEQ,
        WORKER,
        NONCE,
        HISTORY,
        KEY,
        CANCEL,
        HAS_ATTACHMENTS,
        IS_AWAITING,
        FIRST_JOURNAL_COLUMN
    };
    int64_t *seqs = jobq_batch_alloc(&store->scratch, count * sizeof(int64_t));
    jobq__sql_rows *rows;
    int rc;

    if (!seqs)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        seqs[i] = jobq__sql_token_seq(settlements[i]->token);

    rc = jobq__mysql_select(store, SQL_SETTLED_JOBS_LOCK, ARGS(int_list_arg(seqs, count)), &rows);
    while (rc == 0 && rows->next(rows)) {
        locked_job *job = &jobs[(*job_count)++];

        job->seq = rows->integer(rows, SEQ);
        job->worker = rows->integer(rows, WORKER);
        job->nonce = rows->integer(rows, NONCE);
        job->is_reserved = job->nonce != 0;
        job->is_cancelled = rows->integer(rows, CANCEL);
        job->has_attachments = rows->integer(rows, HAS_ATTACHMENTS);
        job->is_awaiting = rows->integer(rows, IS_AWAITING);
        if (!rows->copy(rows, HISTORY, &store->scratch, &job->history) ||
            jobq__mysql_read_journal_job(store, rows, FIRST_JOURNAL_COLUMN, &job->journal) < 0 ||
            !rows->copy(rows, KEY, &store->scratch, &job->contended_key))
            return jobq__error_nomem();
    }
    return rc;
}

/* Returns the job that the token refers to, or NULL if the worker no longer has it. */
static locked_job *find_reserved_job(locked_job *jobs, size_t count, int64_t worker,
                                     jobq_lease_token token)
{
    locked_job *job = bsearch(&(locked_job){.seq = jobq__sql_token_seq(token)}, jobs, count,
                              sizeof(locked_job), compare_seqs);

    if (!job || job->worker != worker || !job->is_reserved)
        return NULL;
    return job->nonce == jobq__sql_token_nonce(token) ? job : NULL;
}

/* A job whose awaited key was written in the meantime runs again at once. So does a job with a
 * cancel request, to be cancelled promptly. */
static int64_t retry_delay(const jobq_settlement *settlement, const locked_job *job)
{
    const bool wait_has_ended = settlement->awaits && !job->is_awaiting;

    return wait_has_ended || job->is_cancelled ? 0 : jobq__max(settlement->delay_ms, 0);
}

static int fail_too_large(const char *what, size_t bytes, int64_t max_bytes)
{
    return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                  "mysql: the %s has %zu bytes, but the server accepts at "
                                  "most %lld (see max_allowed_packet)",
                                  what, bytes, (long long)max_bytes);
}

static int replace_payload(mysql_store *store, const jobq_settlement *settlement,
                           const locked_job *job)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    if ((int64_t)(settlement->header.n + settlement->body.n) > max_bytes)
        return fail_too_large("payload", settlement->header.n + settlement->body.n, max_bytes);
    return jobq__mysql_run(
        store, SQL_JOB_REVISE,
        ARGS(int_arg(job->seq), bytes_arg(settlement->header), bytes_arg(settlement->body),
             int_arg(jobq__sql_rank(settlement->priority)), bytes_arg(settlement->group)));
}

/* Changes the job's row, either at once or by adding it to the shared statement. */
static int write_settlement(mysql_store *store, shared_statement *shared,
                            const jobq_settlement *settlement, const locked_job *job)
{
    const bool keeps_only_id =
        settlement->op == JOBQ_OP_DONE && settlement->keep_ms > 0 && settlement->keep_tombstone;
    int rc;

    if (settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS) {
        const char *sql =
            settlement->op == JOBQ_OP_FREE_KEY ? SQL_JOB_RELEASE_KEY : SQL_JOB_SET_PROGRESS;

        rc = jobq__mysql_shared_flush(store, shared);
        if (rc < 0)
            return rc;
        return jobq__mysql_run(store, sql,
                               ARGS(int_arg(job->seq), bytes_arg(settlement->stored_result)));
    }
    rc = has_new_payload(settlement) ? replace_payload(store, settlement, job) : 0;
    if (rc == 0)
        rc = jobq__mysql_shared_add(store, shared, settlement, job->seq, job->history,
                                    retry_delay(settlement, job));
    if (rc == 0 && keeps_only_id && job->has_attachments)
        rc = jobq__mysql_delete_attachments(store, job->seq);
    return rc;
}

static bool releases_key(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_DONE || settlement->op == JOBQ_OP_DEAD ||
           settlement->op == JOBQ_OP_FREE_KEY;
}

static int pass_key_to_successor(mysql_store *store, shared_statement *shared,
                                 const jobq_settlement *settlement, locked_job *job,
                                 int64_t *next_due)
{
    const jobq_slice key = job->contended_key;
    const bool no_wait = store->no_wait;
    int rc;

    if (!key.p || !releases_key(settlement))
        return 0;
    job->contended_key.p = NULL;
    rc = jobq__mysql_shared_flush(store, shared); /* this job must give up the key first */
    /* With no_wait, a statement fails on a locked row. That must not apply here: if producers keep
     * replacing the successor, its row is nearly always locked, and every attempt would fail.
     * The wait is short, because only the library's own transactions lock the row. */
    store->no_wait = false;
    rc = rc ? rc : jobq__mysql_pass_key(store, job->journal.queue, key, next_due);
    store->no_wait = no_wait;
    return rc;
}

static bool keeps_reservation(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS ||
           settlement->op == JOBQ_OP_STARTED;
}

static int settle_one(mysql_store *store, shared_statement *shared, jobq_settlement *settlement,
                      locked_job *job, int64_t *next_due)
{
    /* A journal entry holds both the result and the header. */
    const int64_t max_bytes =
        jobq__mysql_max_job_bytes(store->max_packet) - (int64_t)job->journal.header.n;
    int rc;

    if ((int64_t)settlement->stored_result.n > max_bytes)
        return fail_too_large("result", settlement->stored_result.n, max_bytes);

    settlement->result = 0;
    jobq__mysql_journal_settlement(store, settlement, &job->journal, job->is_cancelled,
                                   retry_delay(settlement, job));
    rc = write_settlement(store, shared, settlement, job);
    rc = rc ? rc : pass_key_to_successor(store, shared, settlement, job, next_due);
    if (!keeps_reservation(settlement))
        job->is_reserved = false;
    return rc;
}

int jobq__mysql_settle_each(mysql_store *store, jobq_settlement *const *settlements, size_t count,
                            int64_t worker, int64_t *next_due)
{
    locked_job *jobs = jobq_batch_alloc(&store->scratch, count * sizeof(locked_job));
    shared_statement shared = {.seqs = jobq_batch_alloc(&store->scratch, count * sizeof(int64_t))};
    jobq_push *hooks = jobq_batch_alloc(&store->scratch, count * sizeof(jobq_push));
    size_t job_count = 0, hook_count = 0;
    int rc;

    if (!jobs || !shared.seqs || !hooks)
        return jobq__error_nomem();
    rc = lock_jobs(store, settlements, count, jobs, &job_count);

    for (size_t i = 0; i < count && rc == 0; i++) {
        jobq_settlement *settlement = settlements[i];
        locked_job *job = find_reserved_job(jobs, job_count, worker, settlement->token);

        settlement->result = JOBQ_ELEASE; /* until settle_one accepts it */
        if (!job)
            continue;
        rc = settle_one(store, &shared, settlement, job, next_due);
        if (settlement->failure_hook)
            hooks[hook_count++] = *settlement->failure_hook;
    }
    rc = rc ? rc : jobq__mysql_shared_flush(store, &shared);
    return rc ? rc : jobq__mysql_push_failure_hooks(store, hooks, hook_count);
}
