/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs, runs delayed jobs now, or deletes jobs. One query decides for each job whether
 * the action is allowed. A dry run stops there.
 */
#include <jobqueue/inspect.h>

#include "driver/sqlite/sql/queries/admin/update.sql.inc"
#include "driver/sqlite/sqlite.h"

static int retry_job(sqlite_store *store, int64_t seq, bool fresh, int64_t now_ms)
{
    const sqlite_change change = {.event = JOBQ_JOB_EVENT_RETRIED};
    int rc = fresh ? jobq__sqlite_delete_attachments(store, seq) : 0;

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_USE_CAPACITY, ARGS(INTEGER(seq)));
    if (rc == 0)
        rc = jobq__sqlite_execute(store, SQL_RETRY_DEAD_JOB, ARGS(INTEGER(seq), INTEGER(now_ms)));
    rc = rc ? rc : jobq__sqlite_journal_change(store, seq, change);
    return rc ? rc : jobq__sqlite_add_entry_by_due_time(store, seq, now_ms);
}

static int edit_job(sqlite_store *store, int64_t seq, const jobq_payload_edit *edit)
{
    const int rc = jobq__sqlite_execute(store, SQL_EDIT_JOB,
                                        ARGS(INTEGER(seq), BLOB(edit->header), BLOB(edit->body)));

    return rc ? rc : jobq__sqlite_add_history(store, seq, edit->history);
}

static int update_job(sqlite_store *store, const jobq_update_params *params, size_t i)
{
    enum { SEQ, STATE, REFUSAL_CODE, COLUMNS };
    const int64_t now_ms = jobq__sqlite_clock_ms(store);
    const int64_t max_fence = params->fences ? params->fences[i] : INT64_MAX;
    int64_t job[COLUMNS];
    const int found = jobq__sqlite_select(store, SQL_FIND_JOB_TO_UPDATE,
                                          ARGS(STRING(params->ids[i]), INTEGER(now_ms),
                                               INTEGER(params->action), INTEGER(params->states),
                                               INTEGER(params->only_plain), INTEGER(max_fence)),
                                          job, COLUMNS);

    params->results[i] = found > 0 ? (int)job[REFUSAL_CODE] : JOBQ_ENOTFOUND;
    if (found < 0)
        return found;
    if (params->results[i] != 0 || params->dry_run)
        return 0;

    if (params->edit.body.p) {
        const int rc = edit_job(store, job[SEQ], &params->edit);

        if (rc < 0)
            return rc;
    }
    if (params->action == JOBQ_UPDATE_RETRY)
        return retry_job(store, job[SEQ], params->fresh, now_ms);
    if (params->action == JOBQ_UPDATE_RUN_NOW)
        return jobq__sqlite_end_delay(store, job[SEQ], now_ms);

    /* The action is JOBQ_UPDATE_DELETE. The state decides which event is reported. */
    if (job[STATE] == JOBQ_DONE)
        return jobq__sqlite_delete_job(store, job[SEQ], JOBQ_JOB_EVENT_NONE, NO_DATA);
    if (job[STATE] == JOBQ_DEAD)
        return jobq__sqlite_delete_job(store, job[SEQ], JOBQ_JOB_EVENT_DEAD_DELETED, NO_DATA);
    return jobq__sqlite_delete_waiting_job(store, job[SEQ]);
}

int jobq__sqlite_update_jobs(void *store, jobq_update_params *params)
{
    int rc = params->dry_run ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < params->count && rc == 0; i++)
        rc = update_job(store, params, i);
    if (params->dry_run)
        return jobq__sqlite_leave(store, rc);
    return jobq__sqlite_leave_transaction(store, rc);
}
