/* SPDX-License-Identifier: MIT
 *
 * Gives waiting jobs another priority or due time, in one transaction.
 */
#include "driver/sqlite/sql/queries/admin/reschedule.sql.inc"
#include "driver/sqlite/sqlite.h"

/* The index entry is keyed by the job's rank and time, so it is removed before those change. */
static int change_job(sqlite_store *store, int64_t seq, const jobq_reschedule_params *params)
{
    const int64_t now_ms = jobq__sqlite_clock_ms(store);
    const sqlite_args args = ARGS(INTEGER(seq), INTEGER(jobq__sql_new_rank(params)),
                                  INTEGER(params->due_at_ms), INTEGER(now_ms));
    int rc = jobq__sqlite_remove_index_entry(store, seq);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_RESCHEDULE_JOB, args);
    rc = rc ? rc : jobq__sqlite_revoke_admission(store, seq);
    return rc ? rc : jobq__sqlite_add_entry_by_due_time(store, seq, now_ms);
}

static int reschedule_job(sqlite_store *store, const jobq_reschedule_params *params, size_t i)
{
    enum { SEQ, REFUSAL_CODE, COLUMNS };
    int64_t job[COLUMNS];
    const int found =
        jobq__sqlite_select(store, SQL_FIND_JOB_TO_RESCHEDULE,
                            ARGS(STRING(params->ids[i]), INTEGER(params->due_at_ms)), job, COLUMNS);

    params->results[i] = found > 0 ? (int)job[REFUSAL_CODE] : JOBQ_ENOTFOUND;
    if (found < 0)
        return found;
    return params->results[i] == 0 ? change_job(store, job[SEQ], params) : 0;
}

int jobq__sqlite_reschedule(void *store, jobq_reschedule_params *params)
{
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < params->count && rc == 0; i++)
        rc = reschedule_job(store, params, i);
    return jobq__sqlite_leave_transaction(store, rc);
}
