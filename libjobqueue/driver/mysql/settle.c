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

#include "driver/mysql/exchange.h"
#include "driver/mysql/settle.h"
#include "driver/mysql/sql/queries/settle.sql.inc"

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
    rc = jobq__mysql_settle_each(store, rest, rest_count, worker, &status->next_due);

    /* One job can have two settlements, such as PROGRESS and then DONE. If DONE was applied in
     * bulk, the job was gone and PROGRESS was wrongly rejected. Repeat them all in order. */
    if (rc == 0 && rest_count < exchange->settle_count && is_any_rejected(rest, rest_count))
        return SETTLE_MISMATCH;
    return rc;
}
