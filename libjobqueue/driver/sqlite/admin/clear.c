/* SPDX-License-Identifier: MIT
 *
 * Deletes a queue's waiting jobs.
 */
#include "driver/sqlite/sql/queries/admin/clear.sql.inc"
#include "driver/sqlite/sqlite.h"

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
