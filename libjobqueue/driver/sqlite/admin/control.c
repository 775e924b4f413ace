/* SPDX-License-Identifier: MIT
 *
 * Pauses queues and restarts workers.
 */
#include "driver/sqlite/sql/queries/admin/control.sql.inc"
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
