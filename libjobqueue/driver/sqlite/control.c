/* SPDX-License-Identifier: MIT
 *
 * Pauses queues and restarts workers.
 */
#include "driver/sqlite/sql/queries/cancel.sql.inc"
#include "driver/sqlite/sql/queries/control.sql.inc"
#include "driver/sqlite/sqlite.h"

int jobq__sqlite_control_version(sqlite_store *store, int64_t *version_out)
{
    return jobq__sqlite_select_integer(store, SQL_GET_CONTROL_VERSION, NO_ARGS, version_out);
}

static int apply_control(sqlite_store *store, const jobq_control *control)
{
    static const char *const statements[] = {[JOBQ_CONTROL_PAUSE] = SQL_PAUSE,
                                             [JOBQ_CONTROL_RESUME] = SQL_RESUME,
                                             [JOBQ_CONTROL_RESTART] = SQL_INCREMENT_GENERATION};
    const int64_t until_ms = control->ttl_ms > 0 ? control->now_ms + control->ttl_ms : 0;
    const int rc = jobq__sqlite_execute(
        store, statements[control->action],
        ARGS(STRING(control->queue), INTEGER(until_ms), BLOB(control->attribution)));

    return rc ? rc : jobq__sqlite_execute(store, SQL_INCREMENT_CONTROL_VERSION, NO_ARGS);
}

static int read_control(sqlite_store *store, jobq_control *control)
{
    sqlite_rows rows = jobq__sqlite_query(store, SQL_GET_CONTROL, ARGS(INTEGER(control->now_ms)));

    return jobq__sqlite_end_query(&rows, jobq__sql_read_control(&rows.base, control));
}

int jobq__sqlite_control(void *store, jobq_control *control)
{
    const bool read_only = control->action == JOBQ_CONTROL_READ;
    int rc = read_only ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    control->now_ms = jobq__sqlite_clock_ms(store);
    if (read_only)
        return jobq__sqlite_leave(store, read_control(store, control));
    rc = apply_control(store, control);
    return jobq__sqlite_leave_transaction(store, rc ? rc : read_control(store, control));
}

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
        params->result = JOBQ_EEXISTS;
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

/* With keeps_attached, stops at the first job that has attachments. The caller then examines and
 * removes the remaining jobs itself. */
static int clear_queue(sqlite_store *store, jobq_clear_params *params)
{
    enum { SEQ, HAS_ATTACHMENTS, COLUMNS };
    int64_t queue, job[COLUMNS];
    int rc = jobq__sqlite_queue_id(store, params->queue, /* create */ false, &queue);

    params->cleared = 0;
    params->more = false;
    if (rc < 0 || queue == 0)
        return rc;
    for (; rc == 0 && params->cleared < params->limit; params->cleared++) {
        const int found =
            jobq__sqlite_select(store, SQL_FIRST_WAITING_JOB, ARGS(INTEGER(queue)), job, COLUMNS);

        if (found <= 0)
            return found;
        if (params->keeps_attached && job[HAS_ATTACHMENTS])
            return 0;
        rc = jobq__sqlite_delete_waiting_job(store, job[SEQ]);
    }
    params->more = rc == 0;
    return rc;
}

int jobq__sqlite_clear(void *store, jobq_clear_params *params)
{
    const int rc = jobq__sqlite_enter_transaction(store);

    return rc < 0 ? rc : jobq__sqlite_leave_transaction(store, clear_queue(store, params));
}
