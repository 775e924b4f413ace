/* SPDX-License-Identifier: MIT
 *
 * Moves waiting or dead jobs to another queue, in one transaction.
 */
#include <jobqueue/inspect.h>

#include "driver/sqlite/sql/queries/admin/change_queue.sql.inc"
#include "driver/sqlite/sql/queries/common.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t source, target;
} queue_ids;

static int remove_from_source(sqlite_store *store, int64_t seq, int64_t state,
                              int64_t available_at_ms)
{
    const sqlite_args args =
        ARGS(INTEGER(seq), INTEGER(available_at_ms), INTEGER(state == JOBQ_BLOCKED));
    int rc = jobq__sqlite_remove_index_entry(store, seq);

    rc = rc ? rc : jobq__sqlite_execute(store, SQL_LOWER_AVAILABLE_AT, args);
    return rc ? rc : jobq__sqlite_revoke_admission(store, seq);
}

static int add_to_target(sqlite_store *store, int64_t seq, int64_t state, queue_ids queues)
{
    const sqlite_args args = ARGS(INTEGER(seq), INTEGER(queues.target), INTEGER(queues.source));
    int rc = jobq__sqlite_take_capacity(store, queues.target, /* force */ true);

    rc = rc < 0 ? rc : jobq__sqlite_execute(store, SQL_SET_JOB_QUEUE, args);
    rc = rc ? rc : jobq__sqlite_execute(store, SQL_SET_ATTACHMENTS_QUEUE, args);
    if (rc < 0 || state == JOBQ_DEAD)
        return rc;
    return jobq__sqlite_add_index_entry(store, seq,
                                        state == JOBQ_DELAYED ? ENTRY_DELAYED : ENTRY_READY);
}

/* Moves the job change->ids[i], and sets change->results[i] to 0 or to why it cannot be moved:
 * - JOBQ_ENOTFOUND: it is gone or in another state. Or its attachments may have changed since the
 *   caller examined it, because its fence has grown beyond change->fences[i].
 * - JOBQ_EPENDING: it waits for another job's unique key, or another job waits for its key.
 * - JOBQ_EEXISTS: its unique key is in use in the target. */
static int move_job(sqlite_store *store, const jobq_queue_change *change, queue_ids queues,
                    size_t i)
{
    enum { SEQ, STATE, REFUSAL_CODE, COLUMNS };
    const int required_state = change->dead ? JOBQ_DEAD : SQL_LIVE;
    int64_t job[COLUMNS];
    const int found = jobq__sqlite_select(
        store, SQL_FIND_JOB_TO_CHANGE,
        ARGS(STRING(change->ids[i]), INTEGER(jobq__sqlite_clock_ms(store)), INTEGER(queues.source),
             INTEGER(queues.target), INTEGER(required_state), INTEGER(change->fences[i])),
        job, COLUMNS);

    change->results[i] = found > 0 ? (int)job[REFUSAL_CODE] : JOBQ_ENOTFOUND;
    if (found < 0)
        return found;
    if (change->results[i] != 0 || change->dry_run)
        return 0;

    if (!change->dead) {
        const int rc = remove_from_source(store, job[SEQ], job[STATE], change->available_at_ms[i]);

        if (rc < 0)
            return rc;
    }
    return add_to_target(store, job[SEQ], job[STATE], queues);
}

int jobq__sqlite_change_queue(void *store, jobq_queue_change *change)
{
    queue_ids queues = {0};
    int rc = change->dry_run ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;

    rc = jobq__sqlite_queue_id(store, change->source, /* create */ false, &queues.source);
    if (rc == 0)
        rc = jobq__sqlite_queue_id(store, change->target, /* create */ !change->dry_run,
                                   &queues.target);
    for (size_t i = 0; i < change->count && rc == 0; i++)
        rc = move_job(store, change, queues, i);
    if (change->dry_run)
        return jobq__sqlite_leave(store, rc);
    return jobq__sqlite_leave_transaction(store, rc);
}
