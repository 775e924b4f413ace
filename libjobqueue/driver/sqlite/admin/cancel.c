/* SPDX-License-Identifier: MIT
 *
 * Cancels waiting jobs, and stores cancel requests for reserved ones.
 */
#include "driver/sqlite/sql/queries/admin/cancel.sql.inc"
#include "driver/sqlite/sql/queries/admin/control.sql.inc"
#include "driver/sqlite/sqlite.h"

static int cancel_waiting(sqlite_store *store, const jobq_cancel_params *params, int64_t seq)
{
    const int64_t now_ms = jobq__sqlite_clock_ms(store);
    const bool adds_history = params->history.p != NULL;
    int rc = jobq__sqlite_remove_index_entry(store, seq);

    if (rc < 0)
        return rc;
    if (params->deletes)
        return jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_CLEARED, NO_DATA);

    rc = jobq__sqlite_execute(store, SQL_CANCEL_WAITING_JOB,
                              ARGS(INTEGER(seq), INTEGER(now_ms), INTEGER(params->reason),
                                   INTEGER(adds_history), INTEGER(params->keep_ms)));
    if (rc == 0)
        rc = jobq__sqlite_journal_change(store, seq, (sqlite_change){.event = JOBQ_JOB_EVENT_DEAD});
    rc = rc ? rc : jobq__sqlite_add_history(store, seq, params->history);
    return rc ? rc : jobq__sqlite_add_failure_hook(store, params->failure_hook, now_ms);
}

static int update_cancel_request(sqlite_store *store, const jobq_cancel_params *params, int64_t seq)
{
    const int request = params->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT;
    int rc;

    if (params->withdraws)
        return jobq__sqlite_execute(store, SQL_WITHDRAW_CANCEL, ARGS(INTEGER(seq)));
    rc = jobq__sqlite_execute(store, SQL_REQUEST_CANCEL, ARGS(INTEGER(seq), INTEGER(request)));
    return rc ? rc : jobq__sqlite_execute(store, SQL_INCREMENT_CONTROL_VERSION, NO_ARGS);
}

static int cancel_job(sqlite_store *store, jobq_cancel_params *params)
{
    enum { SEQ, IS_RESERVED, HAS_ATTACHMENTS, COLUMNS };
    int64_t job[COLUMNS];
    const int found =
        jobq__sqlite_select(store, SQL_FIND_LIVE_JOB, ARGS(STRING(params->id)), job, COLUMNS);

    params->result = JOBQ_ENOTFOUND;
    if (found <= 0)
        return found;
    if (params->only_reserved && !job[IS_RESERVED])
        return 0;
    if (params->skip_with_attachments && job[HAS_ATTACHMENTS])
        return 0;

    if (job[IS_RESERVED]) {
        params->result = JOBQ_STILL_RESERVED;
        return params->only_waiting ? 0 : update_cancel_request(store, params, job[SEQ]);
    }
    params->result = 0;
    return cancel_waiting(store, params, job[SEQ]);
}

int jobq__sqlite_cancel(void *store, jobq_cancel_params *jobs, size_t count)
{
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count && rc >= 0; i++)
        rc = cancel_job(store, &jobs[i]);
    return jobq__sqlite_leave_transaction(store, rc);
}
