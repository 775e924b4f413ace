/* SPDX-License-Identifier: MIT
 *
 * Admits the first blocked jobs of a lane.
 */
#include "driver/sqlite/sql/queries/coordinator/admit.sql.inc"
#include "driver/sqlite/sqlite.h"

/* Takes the group's first row out of jobqueue_blocked, admits its job and increments *admitted. If
 * the row is stale, for example because the job was deleted by hand, no job is admitted. Returns 1
 * if there was a row, 0 if not, or an error. */
static int admit_first(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms, int64_t *admitted)
{
    enum { RANK, AVAILABLE_AT, SEQ, COLUMNS };
    int64_t blocked[COLUMNS];
    sqlite_args args;
    int rc = jobq__sqlite_select(store, SQL_FIRST_BLOCKED,
                                 ARGS(INTEGER(queue), STRING(admission->group)), blocked, COLUMNS);

    if (rc <= 0)
        return rc;

    args = ARGS(INTEGER(queue), STRING(admission->group), INTEGER(blocked[RANK]),
                INTEGER(blocked[AVAILABLE_AT]), INTEGER(blocked[SEQ]), INTEGER(admission->flags),
                INTEGER(now_ms));
    rc = jobq__sqlite_execute(store, SQL_DELETE_BLOCKED, args);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_ADMIT_JOB, args);
    if (rc == 0 && sqlite3_changes(store->db) > 0) {
        *admitted += 1;
        rc = jobq__sqlite_add_index_entry(store, blocked[SEQ], ENTRY_READY);
    }
    return rc < 0 ? rc : 1;
}

int jobq__sqlite_admit(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms)
{
    int64_t admitted = 0;
    int found = 1;

    while (found > 0 && admitted < admission->count)
        found = admit_first(store, queue, admission, now_ms, &admitted);
    if (found < 0)
        return found;
    if (admitted >= admission->count)
        return 0;
    return jobq__sqlite_execute(
        store, SQL_INSERT_SHORTFALL,
        ARGS(INTEGER(queue), STRING(admission->group), INTEGER(admission->flags),
             INTEGER(admission->count - admitted), INTEGER(admission->mark)));
}
