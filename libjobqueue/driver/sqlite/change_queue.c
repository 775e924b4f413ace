/* SPDX-License-Identifier: MIT
 *
 * Moves jobs to another queue.
 */
#include <jobqueue/inspect.h>

#include "driver/sqlite/sql/queries/change_queue.sql.inc"
#include "driver/sqlite/sql/queries/common.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t source, target;
} queue_ids;

static int leave_source(sqlite_store *store, int64_t seq, int64_t state, int64_t available_at_ms)
{
    const sqlite_args args =
        ARGS(INTEGER(seq), INTEGER(available_at_ms), INTEGER(state == JOBQ_BLOCKED));
    int rc = jobq__sqlite_unschedule(store, seq);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_LOWER_AVAILABLE_AT, args);
    return rc ? rc : jobq__sqlite_change_job(store, seq, (sqlite_change){0});
}

static int enter_target(sqlite_store *store, int64_t seq, int64_t state, queue_ids queues)
{
    const sqlite_args args = ARGS(INTEGER(seq), INTEGER(queues.target), INTEGER(queues.source));
    int rc = jobq__sqlite_claim_capacity(store, queues.target, /* force */ true);

    rc = rc < 0 ? rc : jobq__sqlite_execute(store, SQL_SET_JOB_QUEUE, args);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_SET_ATTACHMENTS_QUEUE, args);
    if (rc < 0 || state == JOBQ_DEAD)
        return rc;
    return jobq__sqlite_schedule(store, seq, state == JOBQ_DELAYED ? ENTRY_DELAYED : ENTRY_READY);
}

static int change_job(sqlite_store *store, const jobq_queue_change *change, queue_ids queues,
                      size_t i)
{
    enum { SEQ, STATE, RESULT, COLUMNS };
    int64_t job[COLUMNS];
    int rc = jobq__sqlite_select(store, SQL_FIND_JOB_TO_CHANGE,
                                 ARGS(STRING(change->ids[i]), INTEGER(jobq__sqlite_clock_ms(store)),
                                      INTEGER(queues.source), INTEGER(queues.target),
                                      INTEGER(change->dead ? JOBQ_DEAD : SQL_LIVE),
                                      INTEGER(change->fences[i])),
                                 job, COLUMNS);

    change->results[i] = rc > 0 ? (int)job[RESULT] : JOBQ_ENOTFOUND;
    if (change->results[i] != 0 || change->dry_run)
        return rc < 0 ? rc : 0;
    rc = change->dead ? 0 : leave_source(store, job[SEQ], job[STATE], change->available_at_ms[i]);
    return rc ? rc : enter_target(store, job[SEQ], job[STATE], queues);
}

int jobq__sqlite_change_queue(void *store, jobq_queue_change *change)
{
    queue_ids queues = {0};
    int rc = change->dry_run ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_queue_id(store, change->source, /* create */ false, &queues.source);
    rc = rc ? rc : jobq__sqlite_queue_id(store, change->target, !change->dry_run, &queues.target);
    for (size_t i = 0; i < change->count && rc == 0; i++)
        rc = change_job(store, change, queues, i);
    if (change->dry_run)
        return jobq__sqlite_leave(store, rc);
    return jobq__sqlite_leave_transaction(store, rc);
}
