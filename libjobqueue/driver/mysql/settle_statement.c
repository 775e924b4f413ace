/* SPDX-License-Identifier: MIT
 *
 * Lets adjacent settlements share one statement, to save round trips.
 */
#include "driver/mysql/settle.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/settle_statement.sql.inc"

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

int jobq__mysql_shared_flush(mysql_store *store, shared_statement *shared)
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
int jobq__mysql_shared_add(mysql_store *store, shared_statement *shared,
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
        rc = jobq__mysql_shared_flush(store, shared);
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
        return jobq__mysql_shared_flush(store, shared);
    return 0;
}
