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
 * The first pass is optimistic. Its statements do not match a job that the worker has lost, or that
 * needs more cleanup, such as a job with saved steps. If fewer rows match than expected, the result
 * is SETTLE_MISMATCH. The caller then rolls back, and sends all jobs through the second pass.
 *
 * The second pass also writes to the journal, a table of job events. Workers read the journal later
 * to advance batches and chains, and to free the slots of concurrency limits.
 */
#include <stdlib.h>

#include "driver/mysql/exchange.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/settle.sql.inc"

enum { MIN_JOBS_PER_RANGE = 64 }; /* each range costs a round trip */
/* The most jobs in a statement that has a list of values for each column. The server searches those
 * lists once for each job, so the cost grows quadratically. */
enum { MAX_JOBS_WITH_DATA = 64 };

/* ---- first pass: in bulk --------------------------------------------------------------------- */

typedef struct {
    int64_t seq, nonce;
} decoded_token;

/* The jobs of one bulk statement, sorted by seq. */
typedef struct {
    int64_t worker;
    size_t count;
    decoded_token *tokens;
    int64_t *seqs, *nonces; /* the tokens as two lists, which is how the SQL takes them */
} bulk_jobs;

static int compare_tokens(const void *a, const void *b)
{
    const decoded_token *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* A plain settlement only deletes or requeues its job, so one statement can apply it to many jobs.
 * It does not keep the finished job (keep_ms), push a `failed` callback (failure_hook), write to
 * the journal, or store an error or history entry. */
static bool is_plain(const jobq_settlement *settlement)
{
    if (settlement->keep_ms > 0 || settlement->failure_hook)
        return false;
    if (settlement->op == JOBQ_OP_DONE)
        return !jobq__sql_token_uses_journal(settlement->token);
    return settlement->op == JOBQ_OP_REQUEUE && !settlement->error.p && !settlement->history.p;
}

/* Returns the index after the range of consecutive seqs and nonces that starts at `first`. Jobs
 * that were reserved together get the nonce `base + seq`, with the same random base. For example,
 * the seqs 7, 8, 9 have the nonces 507, 508, 509, so `nonce = 500 + seq` checks all three. */
static size_t range_end(const bulk_jobs *bulk, size_t first)
{
    size_t end = first + 1;

    while (end < bulk->count && bulk->seqs[end] == bulk->seqs[end - 1] + 1 &&
           bulk->nonces[end] == bulk->nonces[end - 1] + 1)
        end++;
    return end;
}

/* Jobs that were reserved together are often consecutive, and deleting a range is cheaper than
 * deleting a list. */
static bool has_few_ranges(const bulk_jobs *bulk)
{
    size_t ranges = 0;

    for (size_t first = 0; first < bulk->count; first = range_end(bulk, first))
        ranges++;
    return ranges <= 1 + bulk->count / MIN_JOBS_PER_RANGE;
}

/* Deletes completed jobs, with one statement for each range. */
static int complete_ranges(mysql_store *store, const bulk_jobs *bulk)
{
    const int64_t *seqs = bulk->seqs;

    for (size_t first = 0, end; first < bulk->count; first = end) {
        int rc;

        end = range_end(bulk, first);
        rc = jobq__mysql_run(
            store, SQL_COMPLETE_RANGE,
            ARGS(int_arg(bulk->worker), int_arg(seqs[first]), int_arg(seqs[end - 1]),
                 int_arg(bulk->nonces[first] - seqs[first]), int_arg((int64_t)(end - first))));
        if (rc < 0 || store->matched_rows != end - first)
            return rc ? rc : SETTLE_MISMATCH;
    }
    return 0;
}

/* Fills `bulk` with the plain settlements whose operation is `op`, and marks them as accepted. */
static void accept_plain_settlements(jobq_exchange *exchange, int op, bulk_jobs *bulk)
{
    bulk->count = 0;
    for (size_t i = 0; i < exchange->settle_count; i++) {
        jobq_settlement *settlement = &exchange->settle[i];

        if (settlement->op != op || !is_plain(settlement))
            continue;
        settlement->result = 0;
        bulk->tokens[bulk->count++] =
            (decoded_token){.seq = jobq__sql_token_seq(settlement->token),
                            .nonce = jobq__sql_token_nonce(settlement->token)};
    }
    if (bulk->count == 0)
        return;

    qsort(bulk->tokens, bulk->count, sizeof(decoded_token), compare_tokens);
    for (size_t i = 0; i < bulk->count; i++) {
        bulk->seqs[i] = bulk->tokens[i].seq;
        bulk->nonces[i] = bulk->tokens[i].nonce;
    }
}

/* Deletes the jobs if `op` is JOBQ_OP_DONE, and otherwise requeues them. */
static int execute_bulk(mysql_store *store, int op, const bulk_jobs *bulk)
{
    /* exchange.c sets no_wait if a locked row must fail the statement at once. MariaDB, recognized
     * by supports_compound, then uses a lock timeout of 0. MySQL needs a NOWAIT clause. */
    const bool needs_nowait_clause = store->no_wait && !store->supports_compound;
    const char *sql = op == JOBQ_OP_DONE ? SQL_COMPLETE_LIST : SQL_REQUEUE_LIST;
    int rc;

    if (bulk->count == 0)
        return 0;
    if (needs_nowait_clause)
        sql = op == JOBQ_OP_DONE ? SQL_COMPLETE_LIST_NOWAIT : SQL_REQUEUE_LIST_NOWAIT;
    else if (op == JOBQ_OP_DONE && has_few_ranges(bulk))
        return complete_ranges(store, bulk);
    rc = jobq__mysql_run(store, sql,
                         ARGS(int_arg(bulk->worker), int_list_arg(bulk->seqs, bulk->count),
                              int_list_arg(bulk->nonces, bulk->count)));
    return rc == 0 && store->matched_rows != bulk->count ? SETTLE_MISMATCH : rc;
}

static int settle_in_bulk(mysql_store *store, jobq_exchange *exchange, int64_t worker)
{
    bulk_jobs bulk = {.worker = worker};
    int rc;

    bulk.tokens = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(decoded_token));
    bulk.seqs = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(int64_t));
    bulk.nonces = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(int64_t));
    if (!bulk.tokens || !bulk.seqs || !bulk.nonces)
        return jobq__error_nomem();

    accept_plain_settlements(exchange, JOBQ_OP_DONE, &bulk);
    rc = execute_bulk(store, JOBQ_OP_DONE, &bulk);
    if (rc != 0)
        return rc;
    accept_plain_settlements(exchange, JOBQ_OP_REQUEUE, &bulk);
    return execute_bulk(store, JOBQ_OP_REQUEUE, &bulk);
}

/* ---- second pass: locking the jobs ----------------------------------------------------------- */

/* A job's row, which this transaction has locked. */
typedef struct {
    int64_t seq, nonce, worker;
    bool is_reserved; /* false once a settlement has ended the reservation */
    jobq_slice history;
    jobq_slice contended_key; /* its unique key, if another job (the successor) waits for the key */
    bool is_cancelled;
    bool has_attachments;      /* it has saved steps or signals */
    bool is_awaiting;          /* it waits for a signal or child job that has not reported yet */
    mysql_journal_job journal; /* the columns that go into its journal entries */
} locked_job;

/* The state of the second pass. Each allocated array has room for all settlements. */
typedef struct {
    jobq_exchange *exchange;
    int64_t worker;
    locked_job *jobs; /* sorted by seq */
    size_t job_count;
    jobq_push *hooks; /* the jobs to push that run `failed` callbacks */
    size_t hook_count;
    /* The statement that adjacent settlements share, until flush_shared_statement() executes it. */
    struct {
        const jobq_settlement *last; /* has the values that are the same for all jobs */
        size_t count;
        int64_t *seqs;
        /* Only if has_per_job_data(last). */
        jobq_slice results[MAX_JOBS_WITH_DATA], errors[MAX_JOBS_WITH_DATA];
        jobq_slice histories[MAX_JOBS_WITH_DATA];
        int64_t delays[MAX_JOBS_WITH_DATA];
    } shared;
} settle_batch;

static int compare_seqs(const void *a, const void *b)
{
    const locked_job *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* Locks the jobs that the second pass will settle, and reads them into batch->jobs. */
static int lock_jobs(mysql_store *store, settle_batch *batch, bool include_plain)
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
    int64_t *seqs =
        jobq_batch_alloc(&store->scratch, batch->exchange->settle_count * sizeof(int64_t));
    jobq__sql_rows *rows;
    size_t count = 0;
    int rc;

    if (!seqs)
        return jobq__error_nomem();
    for (size_t i = 0; i < batch->exchange->settle_count; i++)
        if (include_plain || !is_plain(&batch->exchange->settle[i]))
            seqs[count++] = jobq__sql_token_seq(batch->exchange->settle[i].token);
    if (count == 0)
        return 0;

    rc = jobq__mysql_select(store, SQL_SETTLED_JOBS_LOCK, ARGS(int_list_arg(seqs, count)), &rows);
    while (rc == 0 && rows->next(rows)) {
        locked_job *job = &batch->jobs[batch->job_count++];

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

/* ---- second pass: statements that several jobs share ----------------------------------------- */

/* Returns the delay of a RETRY. A handler that waits for a signal or child job is also settled as a
 * RETRY, with `awaits` set and its timeout as the delay. If the event has happened in the meantime,
 * the job runs again at once. So does a job with a cancel request, to be cancelled promptly. */
static int64_t retry_delay(const jobq_settlement *settlement, const locked_job *job)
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

/* Returns the SQL for a settlement. can_share() compares the results by their address. */
static const char *sql_for_settlement(const jobq_settlement *settlement)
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

/* All shared statements get the same argument list, and each uses as many arguments as it needs
 * (see `params` in settle.sql). `repeat` sizes the part of the SQL that lists per-job values. */
static int execute_shared(mysql_store *store, const settle_batch *batch)
{
    const jobq_settlement *settlement = batch->shared.last;
    const jobq_counters *counters = &settlement->counters;
    const size_t count = batch->shared.count, data_count = has_per_job_data(settlement) ? count : 0;
    const mysql_call call = {
        .sql = sql_for_settlement(settlement),
        .args =
            ARGS(int_list_arg(batch->shared.seqs, count), bytes_arg(settlement->group),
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

    /* Schedule the deletion of dead jobs that are kept for a limited time. */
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
    if (sql_for_settlement(a) != sql_for_settlement(b))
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
                                   const jobq_settlement *settlement, const locked_job *job)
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
    batch->shared.seqs[index] = job->seq;
    if (!has_per_job_data(settlement))
        return 0;
    batch->shared.results[index] = settlement->stored_result;
    batch->shared.errors[index] = settlement->error;
    batch->shared.histories[index] = history;
    batch->shared.delays[index] = retry_delay(settlement, job);
    return is_large || index + 1 == MAX_JOBS_WITH_DATA ? flush_shared_statement(store, batch) : 0;
}

/* ---- second pass: changing a job's row ------------------------------------------------------- */

static int fail_too_large(const char *what, size_t bytes, int64_t max_bytes)
{
    return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                  "mysql: the %s has %zu bytes, but the server accepts at "
                                  "most %lld (see max_allowed_packet)",
                                  what, bytes, (long long)max_bytes);
}

/* A framework can give a retry a new payload, priority and group. */
static bool has_new_payload(const jobq_settlement *settlement)
{
    return settlement->body.p != NULL;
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
static int write_settlement(mysql_store *store, settle_batch *batch,
                            const jobq_settlement *settlement, const locked_job *job)
{
    /* A tombstone is a done job that is kept only to detect a repeated push of its id. */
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
    rc = has_new_payload(settlement) ? replace_payload(store, settlement, job) : 0;
    rc = rc ? rc : add_to_shared_statement(store, batch, settlement, job);
    if (rc == 0 && keeps_only_id && job->has_attachments)
        rc = jobq__mysql_delete_attachments(store, job->seq);
    return rc;
}

/* ---- second pass: the journal ---------------------------------------------------------------- */

/* Returns the journal entry for a settlement. A job that a limit has allowed to run has "admission"
 * flags, which say that it occupies a slot of that limit. The entry has the job's new flags. DONE
 * and DEAD leave those at 0, which frees the slot. */
static jobq_journal_entry journal_entry_for(const jobq_settlement *settlement,
                                            const locked_job *job, bool changes_group)
{
    jobq_journal_entry entry = {.new_admission = changes_group ? 0 : job->journal.admission};

    if (settlement->op == JOBQ_OP_DONE)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DONE,
                                    .data = settlement->stored_result};
    if (settlement->op == JOBQ_OP_DEAD)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD,
                                    .reason = job->is_cancelled ? JOBQ_REASON_CANCELLED
                                                                : settlement->reason};

    /* A retry frees its slot, but keeps ORDERED: if its group runs in strict order, later jobs must
     * not overtake it during the delay. */
    if (settlement->op == JOBQ_OP_RETRY)
        entry.new_admission &= JOBQ_ADMISSION_ORDERED;
    else if (settlement->op == JOBQ_OP_STARTED && job->journal.admission)
        entry.new_admission |= JOBQ_ADMISSION_STARTED;
    return entry;
}

/* Reports a settlement in the journal. Limits apply to a group of jobs, such as one customer's, so
 * a job that moves to another group first frees its slot in the old group. */
static void journal_settlement(mysql_store *store, const jobq_settlement *settlement,
                               locked_job *job)
{
    const bool changes_group =
        (settlement->op == JOBQ_OP_BLOCK || has_new_payload(settlement)) && settlement->group.p;
    const bool needs_new_slot_now =
        settlement->op == JOBQ_OP_BLOCK ||
        (settlement->op == JOBQ_OP_RETRY && retry_delay(settlement, job) == 0);

    if (changes_group) {
        jobq__mysql_journal_end_admission(store, &job->journal);
        job->journal.group = settlement->group;
    }
    if (needs_new_slot_now)
        jobq__mysql_journal_available(store, &job->journal);
    else
        jobq__mysql_journal_change(store, &job->journal,
                                   journal_entry_for(settlement, job, changes_group));
}

/* ---- second pass: applying each settlement --------------------------------------------------- */

/* If the settlement releases the job's unique key, passes the key to the job that waits for it, its
 * successor. Lowers *next_due, the earliest time at which a job is due, to the successor's time. */
static int pass_key_to_successor(mysql_store *store, settle_batch *batch,
                                 const jobq_settlement *settlement, locked_job *job,
                                 int64_t *next_due)
{
    const jobq_slice key = job->contended_key;
    const bool no_wait = store->no_wait;
    int rc;

    if (!key.p || (settlement->op != JOBQ_OP_DONE && settlement->op != JOBQ_OP_DEAD &&
                   settlement->op != JOBQ_OP_FREE_KEY))
        return 0;
    job->contended_key.p = NULL;
    rc = flush_shared_statement(store, batch); /* this job must give up the key first */
    /* This waits for the successor's lock even with no_wait. If producers keep replacing the
     * successor, its row is nearly always locked, and an attempt without waiting would keep
     * failing. The wait is short, because only the library's own transactions lock the row. */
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
    locked_job *job = bsearch(&(locked_job){.seq = jobq__sql_token_seq(settlement->token)},
                              batch->jobs, batch->job_count, sizeof(locked_job), compare_seqs);
    int64_t max_bytes;
    int rc;

    settlement->result = JOBQ_ELEASE;
    if (!job || job->worker != batch->worker || !job->is_reserved ||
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
        job->is_reserved = false;
    if (settlement->failure_hook)
        batch->hooks[batch->hook_count++] = *settlement->failure_hook;
    return rc;
}

/* Applies settlements individually. `include_plain` is set if settle_in_bulk() has not run.
 *
 * A batch can contain two settlements for one job, such as PROGRESS and then DONE. settle_in_bulk()
 * has then already deleted the job, so PROGRESS is wrongly rejected here. Any rejection after a
 * bulk statement therefore returns SETTLE_MISMATCH, and the caller repeats the batch in order. */
static int settle_one_by_one(mysql_store *store, settle_batch *batch, bool include_plain,
                             int64_t *next_due)
{
    bool any_rejected = false, any_in_bulk = false;
    int rc = lock_jobs(store, batch, include_plain);

    for (size_t i = 0; i < batch->exchange->settle_count && rc == 0; i++) {
        jobq_settlement *settlement = &batch->exchange->settle[i];

        if (!include_plain && is_plain(settlement)) {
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

/* ---- both passes ----------------------------------------------------------------------------- */

int jobq__mysql_settle(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                       bool one_by_one)
{
    settle_batch batch = {.exchange = exchange,
                          .worker = status->worker ? status->worker : -1 /* matches no job */};
    int rc = 0;

    if (exchange->settle_count == 0)
        return 0;
    batch.jobs = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(locked_job));
    batch.shared.seqs = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(int64_t));
    batch.hooks = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(jobq_push));
    if (!batch.jobs || !batch.shared.seqs || !batch.hooks)
        return jobq__error_nomem();

    if (!one_by_one)
        rc = settle_in_bulk(store, exchange, batch.worker);
    return rc ? rc : settle_one_by_one(store, &batch, one_by_one, &status->next_due);
}
