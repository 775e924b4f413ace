/* SPDX-License-Identifier: MIT
 *
 * Retries or deletes dead jobs. The result for a job is JOBQ_ELIMIT if its retention has ended, and
 * JOBQ_EEXISTS if another job now owns its unique key.
 */
#include "driver/sqlite/sql/queries/dead.sql.inc"
#include "driver/sqlite/sqlite.h"

static int update_dead_job(sqlite_store *store, const jobq_update_dead_params *params,
                           jobq_slice id, int *result_out)
{
    enum { SEQ, IS_EXPIRED, HAS_KEY_CONFLICT, COLUMNS };
    const bool retry = params->action == JOBQ_UPDATE_DEAD_RETRY;
    const int64_t now_ms = jobq__sqlite_clock_ms(store);
    int64_t job[COLUMNS];
    int rc = jobq__sqlite_select(store, SQL_FIND_DEAD_JOB, ARGS(STRING(id), INTEGER(now_ms)), job,
                                 COLUMNS);

    *result_out = rc > 0 ? 0 : JOBQ_ENOTFOUND;
    if (rc <= 0)
        return rc;
    if (retry && (job[IS_EXPIRED] || job[HAS_KEY_CONFLICT]))
        *result_out = job[IS_EXPIRED] ? JOBQ_ELIMIT : JOBQ_EEXISTS;
    if (*result_out != 0 || params->dry_run)
        return 0;
    if (!retry)
        return jobq__sqlite_delete_job(store, job[SEQ], JOBQ_JOB_EVENT_DEAD_DELETED, NO_DATA);
    rc = params->fresh ? jobq__sqlite_delete_attachments(store, job[SEQ]) : 0;
    rc = rc ? rc
            : jobq__sqlite_execute(store, SQL_RETRY_DEAD_JOB,
                                   ARGS(INTEGER(job[SEQ]), INTEGER(now_ms)));
    rc = rc ? rc
            : jobq__sqlite_change_job(store, job[SEQ],
                                      (sqlite_change){.event = JOBQ_JOB_EVENT_RETRIED});
    return rc ? rc : jobq__sqlite_schedule(store, job[SEQ], ENTRY_READY);
}

int jobq__sqlite_update_dead(void *store, jobq_update_dead_params *params)
{
    int rc = params->dry_run ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < params->count && rc == 0; i++)
        rc = update_dead_job(store, params, params->ids[i], &params->results[i]);
    if (params->dry_run)
        return jobq__sqlite_leave(store, rc);
    return jobq__sqlite_leave_transaction(store, rc);
}
