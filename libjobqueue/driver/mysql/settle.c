/* SPDX-License-Identifier: MIT
 *
 * Applies settlements in the transaction of exchange.c. A settlement is what a worker reports about
 * a job that it has reserved (JOBQ_OP_*):
 * - DONE, RETRY or DEAD: the outcome of a run.
 * - REQUEUE or BLOCK: the job goes back to the queue, or goes to wait for a limit.
 * - STARTED, PROGRESS or FREE_KEY (release the unique key): the job stays reserved.
 *
 * Every change checks the worker and the lease token, which identifies one reservation by the job's
 * primary key (seq) and a random number (nonce). There are two passes:
 *
 * 1. settle_in_bulk() handles the simplest settlements (is_plain) without reading the jobs. It
 *    deletes completed jobs with one statement, and requeues jobs with another.
 * 2. settle_one_by_one() locks and reads the other jobs, and checks each token. Adjacent
 *    settlements of the same kind still share one statement.
 *
 * The first pass skips a job whose reservation is lost, that has attachments (saved progress and
 * signals), or whose unique key another job waits for. It then returns SETTLE_MISMATCH, and the
 * caller rolls back and sends all jobs through the second pass.
 *
 * Limits, batches and chains learn of the changes from the journal, the table of job events.
 */
#include <stdlib.h>

#include "driver/mysql/exchange.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/settle.sql.inc"

enum { MIN_JOBS_PER_RANGE = 64 }; /* each range costs a round trip */
/* The most jobs in a statement that has a list of values for each column. The server searches those
 * lists once for each job, so the cost grows quadratically. */
enum { MAX_JOBS_WITH_DATA = 64 };

typedef struct {
    int64_t seq, nonce; /* the nonce is 0 once the job is settled */
    /* Only the second pass reads the remaining fields. */
    int64_t worker;
    /* `key` is the unique key, but only if another job (the successor) waits for it. */
    jobq_slice history, key;
    bool is_cancelled, has_attachments;
    bool is_awaiting; /* the job waits for a signal or child job that has not reported yet */
    mysql_journal_job journal;
} reserved_job;

/* The working state of one batch. Each array has exchange->settle_count elements. */
typedef struct {
    jobq_exchange *exchange;
    int64_t worker;
    reserved_job *jobs; /* sorted by seq */
    size_t count;
    int64_t *seqs, *nonces; /* the arguments of the statement being built */
    jobq_push *hooks;       /* the jobs to push that run `failed` callbacks */
    size_t hook_count;
    /* The statement that adjacent settlements share. It is yet to be executed, for the first
     * shared.count elements of `seqs`. */
    struct {
        const jobq_settlement *last; /* has the values that are the same for all jobs */
        size_t count;
        /* Only if has_per_job_data(last). */
        jobq_slice results[MAX_JOBS_WITH_DATA], errors[MAX_JOBS_WITH_DATA];
        jobq_slice histories[MAX_JOBS_WITH_DATA];
        int64_t delays[MAX_JOBS_WITH_DATA];
    } shared;
} settle_batch;

static int compare_seqs(const void *a, const void *b)
{
    const reserved_job *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* ---- bulk settlement ------------------------------------------------------------------------- */

/* A plain settlement needs no data of its own, so one statement can apply it to many jobs. */
static bool is_plain(const jobq_settlement *settlement)
{
    if (settlement->keep_ms > 0 || settlement->failure_hook)
        return false;
    if (settlement->op == JOBQ_OP_DONE)
        return !jobq__sql_token_uses_journal(settlement->token);
    return settlement->op == JOBQ_OP_REQUEUE && !settlement->error.p && !settlement->history.p;
}

/* Returns the index after the run of consecutive seqs and nonces that starts at `first`. Jobs that
 * were reserved together have the nonce base + seq, so one condition can check a whole run. */
static size_t range_end(const settle_batch *batch, size_t first)
{
    size_t end = first + 1;

    while (end < batch->count && batch->seqs[end] == batch->seqs[end - 1] + 1 &&
           batch->nonces[end] == batch->nonces[end - 1] + 1)
        end++;
    return end;
}

/* Jobs that were reserved together are often consecutive, and deleting a range is cheaper than
 * deleting a list. */
static bool has_few_ranges(const settle_batch *batch)
{
    size_t ranges = 0;

    for (size_t first = 0; first < batch->count; first = range_end(batch, first))
        ranges++;
    return ranges <= 1 + batch->count / MIN_JOBS_PER_RANGE;
}

static int complete_ranges(mysql_store *store, const settle_batch *batch)
{
    const int64_t *seqs = batch->seqs;

    for (size_t first = 0, end; first < batch->count; first = end) {
        int rc;

        end = range_end(batch, first);
        rc = jobq__mysql_run(
            store, SQL_COMPLETE_RANGE,
            ARGS(int_arg(batch->worker), int_arg(seqs[first]), int_arg(seqs[end - 1]),
                 int_arg(batch->nonces[first] - seqs[first]), int_arg((int64_t)(end - first))));
        if (rc < 0 || store->matched_rows != end - first)
            return rc ? rc : SETTLE_MISMATCH;
    }
    return 0;
}

static int settle_in_bulk(mysql_store *store, settle_batch *batch, int op)
{
    const char *sql = op == JOBQ_OP_DONE ? SQL_COMPLETE_LIST : SQL_REQUEUE_LIST;
    int rc;

    batch->count = 0;
    for (size_t i = 0; i < batch->exchange->settle_count; i++) {
        jobq_settlement *settlement = &batch->exchange->settle[i];

        if (settlement->op != op || !is_plain(settlement))
            continue;
        settlement->result = 0;
        batch->jobs[batch->count++] =
            (reserved_job){.seq = jobq__sql_token_seq(settlement->token),
                           .nonce = jobq__sql_token_nonce(settlement->token)};
    }
    if (batch->count == 0)
        return 0;
    qsort(batch->jobs, batch->count, sizeof(reserved_job), compare_seqs);
    for (size_t i = 0; i < batch->count; i++) {
        batch->seqs[i] = batch->jobs[i].seq;
        batch->nonces[i] = batch->jobs[i].nonce;
    }
    /* Unlike MariaDB, MySQL has no lock timeout of 0, and needs statements with NOWAIT instead. */
    if (store->no_wait && !store->supports_compound)
        sql = op == JOBQ_OP_DONE ? SQL_COMPLETE_LIST_NOWAIT : SQL_REQUEUE_LIST_NOWAIT;
    else if (op == JOBQ_OP_DONE && has_few_ranges(batch))
        return complete_ranges(store, batch);
    rc = jobq__mysql_run(store, sql,
                         ARGS(int_arg(batch->worker), int_list_arg(batch->seqs, batch->count),
                              int_list_arg(batch->nonces, batch->count)));
    return rc == 0 && store->matched_rows != batch->count ? SETTLE_MISMATCH : rc;
}

/* ---- one by one ------------------------------------------------------------------------------ */

/* Locks the rows of all settlements, or of those that are not plain, and reads them into
 * batch->jobs. */
static int lock_jobs(mysql_store *store, settle_batch *batch, bool all)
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
        JOURNAL_COLUMNS
    };
    jobq__sql_rows *rows;
    size_t count = 0;
    int rc;

    batch->count = 0;
    for (size_t i = 0; i < batch->exchange->settle_count; i++)
        if (all || !is_plain(&batch->exchange->settle[i]))
            batch->seqs[count++] = jobq__sql_token_seq(batch->exchange->settle[i].token);
    if (count == 0)
        return 0;
    rc = jobq__mysql_select(store, SQL_SETTLED_JOBS_LOCK, ARGS(int_list_arg(batch->seqs, count)),
                            &rows);
    while (rc == 0 && rows->next(rows)) {
        reserved_job *job = &batch->jobs[batch->count++];

        job->seq = rows->integer(rows, SEQ);
        job->worker = rows->integer(rows, WORKER);
        job->nonce = rows->integer(rows, NONCE);
        job->is_cancelled = rows->integer(rows, CANCEL);
        job->has_attachments = rows->integer(rows, HAS_ATTACHMENTS);
        job->is_awaiting = rows->integer(rows, IS_AWAITING);
        if (!rows->copy(rows, HISTORY, &store->scratch, &job->history) ||
            jobq__mysql_read_journal_job(store, rows, JOURNAL_COLUMNS, &job->journal) < 0 ||
            !rows->copy(rows, KEY, &store->scratch, &job->key))
            return jobq__error_nomem();
    }
    return rc;
}

/* Returns the delay of a RETRY. With settlement->awaits, the delay is the timeout of a wait, and is
 * dropped if the awaited event has happened already. A job with a cancel request has no delay
 * either, so that it is cancelled promptly. */
static int64_t retry_delay(const jobq_settlement *settlement, const reserved_job *job)
{
    const bool wait_has_ended = settlement->awaits && !job->is_awaiting;

    return wait_has_ended || job->is_cancelled ? 0 : jobq__max(settlement->delay_ms, 0);
}

/* Whether the settlement's statement stores values that differ from job to job. */
static bool has_per_job_data(const jobq_settlement *settlement)
{
    if (settlement->op == JOBQ_OP_DONE)
        return settlement->keep_ms > 0;
    return settlement->op != JOBQ_OP_STARTED && settlement->op != JOBQ_OP_BLOCK;
}

/* Returns the SQL for a settlement. Equal statements have the same address. */
static const char *shared_statement(const jobq_settlement *settlement)
{
    static const char delete_sql[] = SQL_JOBS_DELETE;
    static const char *const queries[] = {
        [JOBQ_OP_DONE] = SQL_JOBS_RETAIN,     [JOBQ_OP_RETRY] = SQL_JOBS_RETRY,
        [JOBQ_OP_REQUEUE] = SQL_JOBS_REQUEUE, [JOBQ_OP_DEAD] = SQL_JOBS_MARK_DEAD,
        [JOBQ_OP_STARTED] = SQL_JOBS_START,   [JOBQ_OP_BLOCK] = SQL_JOBS_BLOCK,
    };

    return settlement->op == JOBQ_OP_DONE && settlement->keep_ms <= 0 ? delete_sql
                                                                      : queries[settlement->op];
}

/* Each of the queries uses a prefix of the same argument list. With keep_tombstone, the done job is
 * kept without its body, to detect a repeated push of its id. */
static int execute_shared(mysql_store *store, const settle_batch *batch)
{
    const jobq_settlement *settlement = batch->shared.last;
    const jobq_counters *counters = &settlement->counters;
    const size_t count = batch->shared.count, data_count = has_per_job_data(settlement) ? count : 0;
    const mysql_call call = {
        .sql = shared_statement(settlement),
        .args =
            ARGS(int_list_arg(batch->seqs, count), bytes_arg(settlement->group),
                 bytes_list_arg(batch->shared.results, data_count),
                 bytes_list_arg(batch->shared.errors, data_count),
                 bytes_list_arg(batch->shared.histories, data_count), int_arg(settlement->keep_ms),
                 int_arg(settlement->keep_tombstone), int_arg(settlement->reason),
                 int_list_arg(batch->shared.delays, data_count), int_arg(counters->failures),
                 int_arg(counters->crashes), int_arg(counters->releases), int_arg(counters->stalls),
                 int_arg(counters->snoozes), int_arg(counters->snoozed_since_ms),
                 int_arg(counters->snoozed_for_ms), int_arg(counters->suspensions),
                 int_arg(settlement->awaits)),
        .repeat = data_count ? jobq__mysql_padded_length(count) : 0};
    const int rc = jobq__mysql_run_call(store, &call);

    if (rc == 0 && settlement->op == JOBQ_OP_DEAD && settlement->keep_ms > 0)
        return jobq__mysql_run(store, SQL_EXPIRY_ADD, call.args);
    return rc;
}

static int flush_shared_statement(mysql_store *store, settle_batch *batch)
{
    const int rc = batch->shared.count ? execute_shared(store, batch) : 0;

    batch->shared.count = 0;
    return rc;
}

/* Whether two settlements use the same SQL, and agree in the parameters that apply to all its
 * jobs. */
static bool can_share(const jobq_settlement *a, const jobq_settlement *b)
{
    if (shared_statement(a) != shared_statement(b))
        return false;
    if (!has_per_job_data(a))
        return a->op != JOBQ_OP_BLOCK || jobq__slice_equal(a->group, b->group);
    return a->keep_ms == b->keep_ms && a->keep_tombstone == b->keep_tombstone &&
           a->reason == b->reason && a->awaits == b->awaits &&
           (a->op == JOBQ_OP_DONE || jobq__sql_same_counters(&a->counters, &b->counters));
}

/* Adds the settlement to the shared statement. A settlement of another kind ends that statement,
 * which keeps the changes of one job in order. A job with much data gets a statement of its own,
 * so that no statement exceeds max_allowed_packet. */
static int add_to_shared_statement(mysql_store *store, settle_batch *batch,
                                   const jobq_settlement *settlement, const reserved_job *job)
{
    jobq_slice history = job->history;
    int rc = jobq__mysql_append_history(store, &history, settlement->history);
    const bool is_large = (int64_t)(settlement->stored_result.n + settlement->error.n + history.n) >
                          jobq__mysql_max_statement_bytes(store) / 2 / MAX_JOBS_WITH_DATA;
    size_t index;

    if (rc == 0 && batch->shared.count && (is_large || !can_share(batch->shared.last, settlement)))
        rc = flush_shared_statement(store, batch);
    if (rc < 0)
        return rc;
    index = batch->shared.count++;
    batch->shared.last = settlement;
    batch->seqs[index] = job->seq;
    if (!has_per_job_data(settlement))
        return 0;
    batch->shared.results[index] = settlement->stored_result;
    batch->shared.errors[index] = settlement->error;
    batch->shared.histories[index] = history;
    batch->shared.delays[index] = retry_delay(settlement, job);
    return is_large || index + 1 == MAX_JOBS_WITH_DATA ? flush_shared_statement(store, batch) : 0;
}

static int fail_too_large(const char *what, size_t bytes, int64_t max_bytes)
{
    return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                  "mysql: the %s has %zu bytes, but the server accepts at "
                                  "most %lld (see max_allowed_packet)",
                                  what, bytes, (long long)max_bytes);
}

/* Stores the new payload and options that a framework gives to a retry. */
static int replace_payload(mysql_store *store, const jobq_settlement *settlement,
                           const reserved_job *job)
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
static int write_settlement(mysql_store *store, settle_batch *batch,
                            const jobq_settlement *settlement, const reserved_job *job)
{
    const bool keeps_only_id =
        settlement->op == JOBQ_OP_DONE && settlement->keep_ms > 0 && settlement->keep_tombstone;
    int rc;

    if (settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS) {
        const char *sql =
            settlement->op == JOBQ_OP_FREE_KEY ? SQL_JOB_RELEASE_KEY : SQL_JOB_SET_PROGRESS;

        rc = flush_shared_statement(store, batch);
        if (rc < 0)
            return rc;
        return jobq__mysql_run(store, sql,
                               ARGS(int_arg(job->seq), bytes_arg(settlement->stored_result)));
    }
    rc = settlement->body.p ? replace_payload(store, settlement, job) : 0;
    rc = rc ? rc : add_to_shared_statement(store, batch, settlement, job);
    if (rc == 0 && keeps_only_id && job->has_attachments)
        rc = jobq__mysql_delete_attachments(store, job->seq);
    return rc;
}

/* Reports in the journal what the queries in settle.sql do to the job. Its admission flags say how
 * it counts against the limits of its group. They are cleared when the job ends or must wait for
 * the limits again. During a retry's delay only ORDERED remains, which keeps the job's turn in a
 * strictly ordered group. */
static void journal_settlement(mysql_store *store, const jobq_settlement *settlement,
                               reserved_job *settled)
{
    mysql_journal_job *job = &settled->journal;
    jobq_journal_entry change = {.new_admission = job->admission};
    const bool changes_group =
        (settlement->op == JOBQ_OP_BLOCK || settlement->body.p) && settlement->group.p;

    if (changes_group) {
        jobq__mysql_journal_end_admission(store, job);
        job->group = settlement->group;
        change.new_admission = 0;
    }
    if (settlement->op == JOBQ_OP_BLOCK ||
        (settlement->op == JOBQ_OP_RETRY && retry_delay(settlement, settled) == 0)) {
        jobq__mysql_journal_available(store, job);
        return;
    }
    if (settlement->op == JOBQ_OP_DONE)
        change =
            (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DONE, .data = settlement->stored_result};
    else if (settlement->op == JOBQ_OP_DEAD)
        change = (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD,
                                      .reason = settled->is_cancelled ? JOBQ_REASON_CANCELLED
                                                                      : settlement->reason};
    else if (settlement->op == JOBQ_OP_RETRY)
        change.new_admission &= JOBQ_ADMISSION_ORDERED;
    else if (settlement->op == JOBQ_OP_STARTED && job->admission)
        change.new_admission |= JOBQ_ADMISSION_STARTED;
    jobq__mysql_journal_change(store, job, change);
}

/* Passes the job's unique key to its successor, if the settlement releases the key. */
static int pass_key_to_successor(mysql_store *store, settle_batch *batch,
                                 const jobq_settlement *settlement, reserved_job *job,
                                 int64_t *next_due)
{
    const jobq_slice key = job->key;
    const bool no_wait = store->no_wait;
    int rc;

    if (!key.p || (settlement->op != JOBQ_OP_DONE && settlement->op != JOBQ_OP_DEAD &&
                   settlement->op != JOBQ_OP_FREE_KEY))
        return 0;
    job->key.p = NULL;
    rc = flush_shared_statement(store, batch); /* the owner must be gone first */
    /* This waits for the successor's lock even with no_wait. Only the library's own brief
     * transactions take that lock, but under a steady stream of replacing pushes it is never
     * free. */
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

/* Applies a settlement, or sets its result to JOBQ_ELEASE if the worker no longer has the job. */
static int settle_one(mysql_store *store, settle_batch *batch, jobq_settlement *settlement,
                      int64_t *next_due)
{
    reserved_job *job = bsearch(&(reserved_job){.seq = jobq__sql_token_seq(settlement->token)},
                                batch->jobs, batch->count, sizeof(reserved_job), compare_seqs);
    int64_t max_bytes;
    int rc;

    settlement->result = JOBQ_ELEASE;
    if (!job || job->worker != batch->worker || job->nonce == 0 ||
        job->nonce != jobq__sql_token_nonce(settlement->token))
        return 0;
    /* A journal entry holds both the result and the header. */
    max_bytes = jobq__mysql_max_job_bytes(store->max_packet) - (int64_t)job->journal.header.n;
    if ((int64_t)settlement->stored_result.n > max_bytes)
        return fail_too_large("result", settlement->stored_result.n, max_bytes);
    settlement->result = 0;
    journal_settlement(store, settlement, job);
    rc = write_settlement(store, batch, settlement, job);
    rc = rc ? rc : pass_key_to_successor(store, batch, settlement, job, next_due);
    if (!keeps_reservation(settlement))
        job->nonce = 0;
    if (settlement->failure_hook)
        batch->hooks[batch->hook_count++] = *settlement->failure_hook;
    return rc;
}

/* Applies settlements individually: all of them, or without `all` only those that settle_in_bulk()
 * skipped.
 *
 * A batch can contain two settlements for one job, such as a progress update followed by its
 * completion. They must be applied in order, but settle_in_bulk() runs first and may already have
 * applied the second, so that the first is rejected here. After any rejection in a batch that had a
 * bulk part, SETTLE_MISMATCH therefore makes the caller roll back and repeat with `all`. */
static int settle_one_by_one(mysql_store *store, settle_batch *batch, bool all, int64_t *next_due)
{
    bool any_rejected = false, any_in_bulk = false;
    int rc = lock_jobs(store, batch, all);

    for (size_t i = 0; i < batch->exchange->settle_count && rc == 0; i++) {
        jobq_settlement *settlement = &batch->exchange->settle[i];

        if (!all && is_plain(settlement)) {
            any_in_bulk = true;
            continue;
        }
        rc = settle_one(store, batch, settlement, next_due);
        any_rejected |= settlement->result != 0;
    }
    rc = rc ? rc : flush_shared_statement(store, batch);
    rc = rc ? rc : jobq__mysql_push_failure_hooks(store, batch->hooks, batch->hook_count);
    return rc == 0 && any_rejected && any_in_bulk ? SETTLE_MISMATCH : rc;
}

int jobq__mysql_settle(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                       bool one_by_one)
{
    settle_batch batch = {.exchange = exchange,
                          .worker = status->worker ? status->worker : -1 /* matches no job */};
    int rc = 0;

    if (exchange->settle_count == 0)
        return 0;
    batch.jobs = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(reserved_job));
    batch.seqs = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(int64_t));
    batch.nonces = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(int64_t));
    batch.hooks = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(jobq_push));
    if (!batch.jobs || !batch.seqs || !batch.nonces || !batch.hooks)
        return jobq__error_nomem();
    if (!one_by_one) {
        rc = settle_in_bulk(store, &batch, JOBQ_OP_DONE);
        rc = rc ? rc : settle_in_bulk(store, &batch, JOBQ_OP_REQUEUE);
    }
    return rc ? rc : settle_one_by_one(store, &batch, one_by_one, &status->next_due);
}
