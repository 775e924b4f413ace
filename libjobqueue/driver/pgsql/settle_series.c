/* SPDX-License-Identifier: MIT
 *
 * Decides which settlements form a series.
 */
#include "driver/pgsql/pgsql.h"

/* Returns false for the settlements that the server applies one at a time: those that leave the job
 * reserved, such as progress, and a retry that replaces the payload. */
static bool may_share_series(const jobq_settlement *settlement)
{
    const int op = settlement->op;

    return op == JOBQ_OP_DONE || (op == JOBQ_OP_RETRY && !settlement->body.p) ||
           op == JOBQ_OP_DEAD || op == JOBQ_OP_REQUEUE || op == JOBQ_OP_BLOCK;
}

static bool have_same_options(const jobq_settlement *a, const jobq_settlement *b)
{
    return a->reason == b->reason && a->keep_ms == b->keep_ms &&
           a->keep_tombstone == b->keep_tombstone && a->awaits == b->awaits &&
           jobq__sql_has_details(a) == jobq__sql_has_details(b);
}

/* Settlements of a series may differ only in their job, delay, error, history entry, result and
 * failure-hook job. The server takes all other fields from the last one. */
bool jobq__pgsql_are_same_series(const jobq_settlement *a, const jobq_settlement *b)
{
    const bool has_counters = a->op == JOBQ_OP_RETRY || a->op == JOBQ_OP_DEAD;

    if (a->op != b->op || !may_share_series(a) || !may_share_series(b))
        return false;
    /* The jobs must have been reserved together, from one queue. */
    if (jobq__sql_token_nonce(a->token) != jobq__sql_token_nonce(b->token) ||
        !jobq__slice_equal(a->queue, b->queue))
        return false;
    if (a->op == JOBQ_OP_BLOCK && !jobq__slice_equal(a->group, b->group))
        return false;
    if (has_counters && !jobq__sql_same_counters(&a->counters, &b->counters))
        return false;
    return have_same_options(a, b);
}
