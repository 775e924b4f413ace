/* SPDX-License-Identifier: MIT
 *
 * Checks that every job is in exactly one state, and repairs entries that would block a queue. Each
 * job is checked by a single statement and thus in one snapshot. An entry is a job's row in one of
 * the tables that record its state: ready, rescued (ready again after its worker's lease expired),
 * delayed, blocked or reserved.
 */
#include "driver/sqlite/sql/queries/audit.sql.inc"
#include <jobqueue/sys/array.h>

#include "driver/sqlite/sqlite.h"

static const char *const phases[] = {SQL_AUDIT_JOBS,    SQL_AUDIT_READY,    SQL_AUDIT_RESCUED,
                                     SQL_AUDIT_DELAYED, SQL_AUDIT_RESERVED, SQL_AUDIT_ATTACHMENTS,
                                     SQL_AUDIT_BLOCKED};
enum { PHASE_COUNT = JOBQ_ARRAY_LENGTH(phases), BLOCKED_PHASE = PHASE_COUNT - 1 };

static int scan_phase(void *store, jobq__sql_audit *audit)
{
    sqlite_rows rows;
    int64_t queue;
    const int rc = jobq__sqlite_queue_id(store, audit->params->queue, /* create */ false, &queue);

    if (rc < 0 || queue == 0)
        return rc;
    audit->sorts_by_group = audit->phase == BLOCKED_PHASE;
    rows = jobq__sqlite_query(store, phases[audit->phase],
                              ARGS(INTEGER(queue), INTEGER((int64_t)audit->remaining),
                                   INTEGER(audit->after.rank), INTEGER(audit->after.time),
                                   INTEGER(audit->after.seq), STRING(audit->after_group)));
    return jobq__sqlite_end_query(&rows, jobq__sql_read_audit(&rows.base, audit));
}

int jobq__sqlite_audit(void *store, jobq_audit *params)
{
    const int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    return jobq__sqlite_leave(store, jobq__sql_audit_page(params, PHASE_COUNT, scan_phase, store));
}

/* Deletes entries that are duplicates or no longer match their job. Reserving such an entry
 * violates the primary key of jobqueue_reserved, which would block the rest of the queue. */
static int repair_queue(sqlite_store *store, jobq_slice name)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, name, /* create */ false, &queue);

    if (rc < 0 || queue == 0)
        return rc;
    rc = jobq__sqlite_execute(store, SQL_DELETE_STALE_READY, ARGS(INTEGER(queue)));
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_STALE_RESCUED, ARGS(INTEGER(queue)));
    return rc ? rc : jobq__sqlite_execute(store, SQL_DELETE_READY_IF_RESCUED, ARGS(INTEGER(queue)));
}

int jobq__sqlite_repair_entries(sqlite_store *store, const jobq_slice *queues, size_t count)
{
    int rc = jobq__sqlite_begin(store);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = repair_queue(store, queues[i]);
    return jobq__sqlite_finish(store, rc);
}
