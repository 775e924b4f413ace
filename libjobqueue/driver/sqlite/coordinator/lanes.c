/* SPDX-License-Identifier: MIT
 *
 * Peeks at blocked and admitted jobs without a lock, and moves them between lanes.
 */
#include "driver/sqlite/sql/queries/coordinator/lanes.sql.inc"
#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sqlite.h"

/* Each row repeats `i`, so that jobq__sql_read_peeked_jobs can add it to the right range. */
static int peek_ranges(sqlite_store *store, jobq_peek *peek)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, peek->queue, /* create */ false, &queue);

    for (size_t i = 0; i < peek->range_count && rc == 0; i++) {
        const jobq_peek_range *range = &peek->ranges[i];
        sqlite_rows rows = jobq__sqlite_query(
            store, range->lane.p ? SQL_PEEK_BLOCKED : SQL_PEEK_ADMITTED,
            ARGS(INTEGER(queue), INTEGER((int64_t)i), INTEGER((int64_t)range->limit),
                 INTEGER(peek->with_bodies), STRING(range->lane), INTEGER(range->below_priority)));

        rc = jobq__sqlite_end_query(&rows, jobq__sql_read_peeked_jobs(&rows.base, peek));
    }
    return rc;
}

int jobq__sqlite_peek(void *store, jobq_peek *peek)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_begin_read(store);
    return jobq__sqlite_leave_transaction(store, rc ? rc : peek_ranges(store, peek));
}

int jobq__sqlite_move_to_lane(sqlite_store *store, int64_t queue, const jobq_move *move)
{
    const jobq_peeked_job *job = move->job;
    const jobq_param seq = INTEGER(job->sequence);
    const bool was_ready = job->admission & JOBQ_ADMISSION_ADMITTED;
    int64_t is_unchanged = false;
    int rc = jobq__sqlite_select_integer(store, SQL_IS_AS_PEEKED,
                                         ARGS(seq, STRING(job->id), STRING(job->lane),
                                              INTEGER(job->available_at_ms), INTEGER(queue)),
                                         &is_unchanged);

    if (rc < 0 || !is_unchanged)
        return rc;

    /* If this deletes nothing, the job has changed its state, for example by being reserved. */
    rc = jobq__sqlite_execute(store, was_ready ? SQL_REMOVE_FROM_READY : SQL_REMOVE_FROM_BLOCKED,
                              ARGS(seq));
    if (rc < 0 || sqlite3_changes(store->db) == 0)
        return rc;
    if (was_ready)
        rc = jobq__sqlite_revoke_admission(store, job->sequence);
    if (rc == 0)
        rc = jobq__sqlite_execute(store, SQL_MOVE_JOB,
                                  ARGS(seq, STRING(move->lane), INTEGER(move->available_at_ms),
                                       INTEGER(move->admission)));
    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_ADD_TO_BLOCKED, ARGS(seq, INTEGER(move->goes_first)));
}
