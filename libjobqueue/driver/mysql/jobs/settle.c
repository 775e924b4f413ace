/* SPDX-License-Identifier: MIT
 *
 * Applies settlements on the slow path. Most only delete a completed job or requeue one, and are
 * applied in bulk, without reading the jobs. For the others, one query locks and reads the jobs,
 * and each is then checked, journaled and changed in turn.
 *
 * The bulk statements are optimistic. They do not match a job that the worker has lost, or that
 * needs more cleanup, such as a job with saved steps. If fewer rows match than expected, the result
 * is SETTLE_MISMATCH. The caller then rolls back, and calls again with `one_by_one`.
 */
#include <stdlib.h>

#include "driver/mysql/jobs/exchange.h"
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/settle.sql.inc"

/* The most jobs in a statement that has a list of values for each column. The server searches those
 * lists once for each job, so the cost grows quadratically. */
enum { MAX_JOBS_WITH_DATA = 64 };

/* Collects adjacent settlements of the same kind, so that three retries in a row, for example, take
 * one UPDATE. It must be flushed before any statement that depends on it, and at the end. */
typedef struct {
    size_t count;
    int64_t *seqs;               /* the caller provides room for all settlements */
    const jobq_settlement *last; /* supplies what all share, such as the kind and the retention */

    /* The values of each job. Unused if the statement stores none, as in a DELETE. */
    jobq_slice results[MAX_JOBS_WITH_DATA], errors[MAX_JOBS_WITH_DATA];
    jobq_slice histories[MAX_JOBS_WITH_DATA];
    int64_t delays[MAX_JOBS_WITH_DATA];
} shared_statement;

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

enum { MIN_JOBS_PER_RANGE = 64 }; /* each range costs a round trip */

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

/* ---- shared statements ----------------------------------------------------------------------- */

/* Whether the settlement's statement stores values that differ from job to job, such as errors. */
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

/* All statements get the same arguments, and each uses those that it needs. The comments give their
 * names in the SQL where those differ. */
static int execute_shared(mysql_store *store, const shared_statement *shared)
{
    const jobq_settlement *settlement = shared->last;
    const jobq_counters *counters = &settlement->counters;
    const size_t data_count = has_per_job_data(settlement) ? shared->count : 0;
    const mysql_arg seqs = int_list_arg(shared->seqs, shared->count);
    const mysql_arg args[] = {
        seqs,
        bytes_arg(settlement->group), /* new_group */
        bytes_list_arg(shared->results, data_count),
        bytes_list_arg(shared->errors, data_count),
        bytes_list_arg(shared->histories, data_count),
        int_arg(settlement->keep_ms),        /* retention */
        int_arg(settlement->keep_tombstone), /* drop_body */
        int_arg(settlement->reason),
        int_list_arg(shared->delays, data_count),
        int_arg(counters->failures),
        int_arg(counters->crashes),
        int_arg(counters->releases),
        int_arg(counters->stalls),
        int_arg(counters->snoozes),
        int_arg(counters->snoozed_since_ms),
        int_arg(counters->snoozed_for_ms),
        int_arg(counters->due_since_ms),
        int_arg(counters->suspensions),
        int_arg(settlement->awaits), /* keeps_awaiting */
        {.type = ARG_END},
    };
    const mysql_call call = {.sql = sql_for_settlement(settlement),
                             .args = args,
                             .repeat = data_count ? jobq__mysql_padded_length(data_count) : 0};
    const int rc = jobq__mysql_run_call(store, &call);

    if (rc == 0 && settlement->op == JOBQ_OP_DEAD && settlement->keep_ms > 0)
        return jobq__mysql_run(store, SQL_EXPIRY_ADD, ARGS(seqs));
    return rc;
}

static int flush_shared(mysql_store *store, shared_statement *shared)
{
    const int rc = shared->count ? execute_shared(store, shared) : 0;

    shared->count = 0;
    return rc;
}

/* Whether two settlements use the same SQL, and agree in the parameters that apply to all its
 * jobs. */
static bool can_share(const jobq_settlement *a, const jobq_settlement *b)
{
    if (sql_for_settlement(a) != sql_for_settlement(b))
        return false;
    if (a->op == JOBQ_OP_BLOCK)
        return jobq__slice_equal(a->group, b->group);
    if (!has_per_job_data(a))
        return true; /* the primary keys are the only parameter */
    if (a->op != JOBQ_OP_DONE && !jobq__sql_same_counters(&a->counters, &b->counters))
        return false;
    return a->keep_ms == b->keep_ms && a->keep_tombstone == b->keep_tombstone &&
           a->reason == b->reason && a->awaits == b->awaits;
}

/* A settlement of another kind ends the shared statement, which keeps the changes of one job in
 * order. A job with much data gets a statement of its own, so that no statement exceeds
 * max_allowed_packet. */
static int add_to_shared(mysql_store *store, shared_statement *shared,
                         const jobq_settlement *settlement, int64_t seq, jobq_slice history,
                         int64_t retry_delay_ms)
{
    int rc = jobq__mysql_append_history(store, &history, settlement->history);
    const size_t bytes = settlement->stored_result.n + settlement->error.n + history.n;
    /* The jobs' data may fill half of a statement, in equal shares. */
    const int64_t max_bytes = jobq__mysql_max_statement_bytes(store) / 2 / MAX_JOBS_WITH_DATA;
    const bool is_large = (int64_t)bytes > max_bytes;
    size_t index;

    if (rc == 0 && shared->count && (is_large || !can_share(shared->last, settlement)))
        rc = flush_shared(store, shared);
    if (rc < 0)
        return rc;

    index = shared->count++;
    shared->last = settlement;
    shared->seqs[index] = seq;
    if (!has_per_job_data(settlement))
        return 0;
    shared->results[index] = settlement->stored_result;
    shared->errors[index] = settlement->error;
    shared->histories[index] = history;
    shared->delays[index] = retry_delay_ms;
    if (is_large || shared->count == MAX_JOBS_WITH_DATA)
        return flush_shared(store, shared);
    return 0;
}

/* ---- journal entries ------------------------------------------------------------------------- */

/* Whether the retry has a revision. */
static bool has_new_payload(const jobq_settlement *settlement)
{
    return settlement->body.p != NULL;
}

/* A job that has ended (DONE or DEAD) gets an event, and flags of 0. Any other entry has only the
 * flags, and is not written if they are unchanged. */
static jobq_journal_entry journal_entry_for(const jobq_settlement *settlement,
                                            const mysql_journal_job *job, bool is_cancelled)
{
    jobq_journal_entry entry = {.new_admission = job->admission};

    if (settlement->op == JOBQ_OP_DONE)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DONE,
                                    .data = settlement->stored_result};
    if (settlement->op == JOBQ_OP_DEAD)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD,
                                    .reason =
                                        is_cancelled ? JOBQ_REASON_CANCELLED : settlement->reason};

    /* A retry keeps ORDERED, so that no later job of its group overtakes it during the delay. */
    if (settlement->op == JOBQ_OP_RETRY)
        entry.new_admission &= JOBQ_ADMISSION_ORDERED;
    else if (settlement->op == JOBQ_OP_STARTED && job->admission)
        entry.new_admission |= JOBQ_ADMISSION_STARTED;
    return entry;
}

/* A job that moves to another group first frees its slot in the old one. */
static void journal_settlement(mysql_store *store, const jobq_settlement *settlement,
                               mysql_journal_job *job, bool is_cancelled, int64_t retry_delay_ms)
{
    const bool changes_group =
        (settlement->op == JOBQ_OP_BLOCK || has_new_payload(settlement)) && settlement->group.p;
    const bool needs_new_slot_now =
        settlement->op == JOBQ_OP_BLOCK || (settlement->op == JOBQ_OP_RETRY && retry_delay_ms == 0);

    if (changes_group) {
        jobq__mysql_journal_end_admission(store, job);
        job->group = settlement->group;
    }
    if (needs_new_slot_now)
        jobq__mysql_journal_available(store, job);
    else
        jobq__mysql_journal_change(store, job, journal_entry_for(settlement, job, is_cancelled));
}

/* ---- one by one ------------------------------------------------------------------------------ */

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

        rc = flush_shared(store, shared);
        if (rc < 0)
            return rc;
        return jobq__mysql_run(store, sql,
                               ARGS(int_arg(job->seq), bytes_arg(settlement->stored_result)));
    }
    rc = has_new_payload(settlement) ? replace_payload(store, settlement, job) : 0;
    if (rc == 0)
        rc = add_to_shared(store, shared, settlement, job->seq, job->history,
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
    rc = flush_shared(store, shared); /* this job must give up the key first */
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
    journal_settlement(store, settlement, &job->journal, job->is_cancelled,
                       retry_delay(settlement, job));
    rc = write_settlement(store, shared, settlement, job);
    rc = rc ? rc : pass_key_to_successor(store, shared, settlement, job, next_due);
    if (!keeps_reservation(settlement))
        job->is_reserved = false;
    return rc;
}

/* Applies the settlements in order, and sets the `result` of each. If a successor gets its unique
 * key, *next_due is lowered to its due time. */
static int settle_each(mysql_store *store, jobq_settlement *const *settlements, size_t count,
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
    rc = rc ? rc : flush_shared(store, &shared);
    return rc ? rc : jobq__mysql_push_failure_hooks(store, hooks, hook_count);
}

/* ---- in bulk --------------------------------------------------------------------------------- */

static int compare_tokens(const void *a, const void *b)
{
    const decoded_token *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* A plain settlement only deletes or requeues its job, so it can be applied in bulk. */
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

static bool is_any_rejected(jobq_settlement *const *settlements, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (settlements[i]->result != 0)
            return true;
    return false;
}

int jobq__mysql_settle(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                       bool one_by_one)
{
    const int64_t worker = status->worker ? status->worker : -1 /* matches no job */;
    jobq_settlement **rest; /* those that are not applied in bulk */
    size_t rest_count = 0;
    int rc;

    if (exchange->settle_count == 0)
        return 0;
    rest = jobq_batch_alloc(&store->scratch, exchange->settle_count * sizeof(jobq_settlement *));
    if (!rest)
        return jobq__error_nomem();
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (one_by_one || !is_plain(&exchange->settle[i]))
            rest[rest_count++] = &exchange->settle[i];

    rc = one_by_one ? 0 : settle_in_bulk(store, exchange, worker);
    if (rc != 0 || rest_count == 0)
        return rc;
    rc = settle_each(store, rest, rest_count, worker, &status->next_due);

    /* One job can have two settlements, such as PROGRESS and then DONE. If DONE was applied in
     * bulk, the job was gone and PROGRESS was wrongly rejected. Repeat them all in order. */
    if (rc == 0 && rest_count < exchange->settle_count && is_any_rejected(rest, rest_count))
        return SETTLE_MISMATCH;
    return rc;
}
