/* SPDX-License-Identifier: MIT
 *
 * Applies a settlement in the transaction of the exchange. It first deletes the job's reservation.
 * If the worker has lost its lease, no row matches its token and nothing changes. Otherwise:
 *
 *     settlement   the job                       new index entry             its admission
 *     DONE         is deleted, or kept as done   none                        ends
 *     RETRY        gets a new due time           delayed, ready or blocked   ends
 *     REQUEUE      returns to its old position   ready or rescued            is kept
 *     BLOCK        waits for a limit             blocked                     ends
 *     DEAD         has failed permanently        none                        ends
 */
#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sql/queries/jobs/settle.sql.inc"
#include "driver/sqlite/sqlite.h"

enum { ALL_ADMISSION_FLAGS = UINT8_MAX };

#define COUNTER_ARGS(counters)                                                               \
    INTEGER((counters).failures), INTEGER((counters).crashes), INTEGER((counters).releases), \
        INTEGER((counters).stalls), INTEGER((counters).snoozes),                             \
        INTEGER((counters).snoozed_since_ms), INTEGER((counters).snoozed_for_ms),            \
        INTEGER((counters).due_since_ms), INTEGER((counters).suspensions)

static int journal_job_end(sqlite_store *store, int64_t seq, jobq_job_event event,
                           jobq_slice result)
{
    return jobq__sqlite_journal_change(store, seq, (sqlite_change){.event = event, .data = result});
}

/* The job keeps ORDERED, so that no later job of its group overtakes it during the backoff. */
static int journal_retry(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_journal_change(store, seq,
                                       (sqlite_change){.kept_flags = JOBQ_ADMISSION_ORDERED});
}

static int journal_start(sqlite_store *store, int64_t seq)
{
    return jobq__sqlite_journal_change(
        store, seq,
        (sqlite_change){.kept_flags = ALL_ADMISSION_FLAGS, .added_flags = JOBQ_ADMISSION_STARTED});
}

static int leave_old_group(sqlite_store *store, const jobq_settlement *settlement, int64_t seq)
{
    return settlement->group.p ? jobq__sqlite_revoke_admission(store, seq) : 0;
}

static int store_if_present(sqlite_store *store, const char *sql, int64_t seq, jobq_slice value)
{
    return value.p ? jobq__sqlite_execute(store, sql, ARGS(INTEGER(seq), BLOB(value))) : 0;
}

/* The job's UPDATE sets has_detail afterwards. */
static int store_error_result_and_history(sqlite_store *store, const jobq_settlement *settlement,
                                          int64_t seq)
{
    int rc = store_if_present(store, SQL_SET_ERROR, seq, settlement->error);

    rc = rc ? rc : store_if_present(store, SQL_SET_RESULT, seq, settlement->stored_result);
    return rc ? rc : jobq__sqlite_add_history(store, seq, settlement->history);
}

static int complete(sqlite_store *store, const jobq_settlement *settlement, int64_t seq,
                    int64_t now_ms)
{
    int rc;

    if (settlement->keep_ms <= 0)
        return jobq__sqlite_delete_job(store, seq, JOBQ_JOB_EVENT_DONE, settlement->stored_result);

    rc = journal_job_end(store, seq, JOBQ_JOB_EVENT_DONE, settlement->stored_result);
    if (rc < 0)
        return rc;
    rc = jobq__sqlite_execute(store, SQL_MARK_DONE,
                              ARGS(INTEGER(seq), INTEGER(jobq__sql_has_details(settlement)),
                                   INTEGER(now_ms + settlement->keep_ms)));
    if (rc == 0 && settlement->keep_tombstone)
        rc = jobq__sqlite_delete_attachments_and_execute(store, SQL_CLEAR_BODY, seq);
    return rc;
}

static int replace_payload(sqlite_store *store, const jobq_settlement *settlement, int64_t seq)
{
    const int rc = leave_old_group(store, settlement, seq);

    if (rc < 0)
        return rc;
    return jobq__sqlite_execute(store, SQL_REVISE_JOB,
                                ARGS(INTEGER(seq), BLOB(settlement->header), BLOB(settlement->body),
                                     INTEGER(jobq__sql_rank(settlement->priority)),
                                     STRING(settlement->group)));
}

/* The UPDATE returns whether the job is delayed, because it may skip the delay: for example, if the
 * job `awaits` a signal that has arrived in the meantime. */
static int retry(sqlite_store *store, const jobq_settlement *settlement, int64_t seq,
                 int64_t now_ms)
{
    int64_t is_delayed = false;
    int rc = settlement->body.p ? replace_payload(store, settlement, seq) : 0;

    if (rc < 0)
        return rc;

    rc = jobq__sqlite_select_integer(
        store, SQL_RETRY_JOB,
        ARGS(INTEGER(seq), INTEGER(jobq__sql_has_details(settlement)),
             COUNTER_ARGS(settlement->counters), INTEGER(now_ms),
             INTEGER(settlement->delay_ms > 0 ? settlement->delay_ms : 0),
             INTEGER(settlement->awaits)),
        &is_delayed);
    if (rc == 0)
        rc = journal_retry(store, seq);
    if (rc != 0)
        return rc;
    return jobq__sqlite_add_index_entry(store, seq, is_delayed ? ENTRY_DELAYED : ENTRY_READY);
}

static int requeue(sqlite_store *store, const jobq_settlement *settlement, int64_t seq)
{
    int64_t rescued = false;
    const int rc = jobq__sqlite_select_integer(
        store, SQL_REQUEUE_JOB, ARGS(INTEGER(seq), INTEGER(jobq__sql_has_details(settlement))),
        &rescued);

    if (rc != 0)
        return rc;
    return jobq__sqlite_add_index_entry(store, seq, rescued ? ENTRY_RESCUED : ENTRY_READY);
}

/* A job without any group has nothing to wait for, and becomes ready. */
static int block(sqlite_store *store, const jobq_settlement *settlement, int64_t seq)
{
    int64_t has_group = false;
    int rc = leave_old_group(store, settlement, seq);

    if (rc == 0)
        rc = jobq__sqlite_select_integer(store, SQL_RETURN_TO_GROUP,
                                         ARGS(INTEGER(seq),
                                              INTEGER(jobq__sql_has_details(settlement)),
                                              STRING(settlement->group)),
                                         &has_group);
    if (rc < 0)
        return rc;
    return has_group ? jobq__sqlite_block(store, seq)
                     : jobq__sqlite_add_index_entry(store, seq, ENTRY_READY);
}

static int mark_dead(sqlite_store *store, const jobq_settlement *settlement, int64_t seq,
                     int64_t now_ms)
{
    const int rc =
        jobq__sqlite_execute(store, SQL_MARK_DEAD,
                             ARGS(INTEGER(seq), INTEGER(jobq__sql_has_details(settlement)),
                                  COUNTER_ARGS(settlement->counters), INTEGER(now_ms),
                                  INTEGER(settlement->reason), INTEGER(settlement->keep_ms)));

    if (rc != 0)
        return rc;
    return journal_job_end(store, seq, JOBQ_JOB_EVENT_DEAD, NO_DATA);
}

static bool keeps_reservation(uint8_t op)
{
    return op == JOBQ_OP_FREE_KEY || op == JOBQ_OP_PROGRESS || op == JOBQ_OP_STARTED;
}

static int update_reserved(sqlite_store *store, jobq_settlement *settlement, int64_t seq,
                           sqlite_args reservation)
{
    const int found = jobq__sqlite_select(store, SQL_HAS_RESERVATION, reservation, NULL, 0);
    int rc;

    settlement->result = found > 0 ? 0 : JOBQ_ELEASE;
    if (found <= 0)
        return found;
    if (settlement->op == JOBQ_OP_FREE_KEY)
        return jobq__sqlite_release_unique_key(store, seq);
    if (settlement->op == JOBQ_OP_STARTED)
        return journal_start(store, seq);
    /* JOBQ_OP_PROGRESS: until the job ends, the column for its result holds its progress. */
    rc = store_if_present(store, SQL_SET_RESULT, seq, settlement->stored_result);
    return rc ? rc : jobq__sqlite_execute(store, SQL_SET_HAS_DETAIL, ARGS(INTEGER(seq)));
}

int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *settlement,
                        int64_t now_ms)
{
    const int64_t seq = jobq__sql_token_seq(settlement->token);
    const sqlite_args reservation =
        ARGS(INTEGER(seq), INTEGER(jobq__sql_token_nonce(settlement->token)), INTEGER(worker));
    int rc;

    if (keeps_reservation(settlement->op))
        return update_reserved(store, settlement, seq, reservation);

    rc = jobq__sqlite_execute(store, SQL_DELETE_RESERVATION, reservation);
    if (rc < 0)
        return rc;

    settlement->result = sqlite3_changes(store->db) == 1 ? 0 : JOBQ_ELEASE;
    if (settlement->result != 0)
        return 0;
    /* A done job that is not kept is about to be deleted, so nothing is stored for it. */
    if (settlement->op != JOBQ_OP_DONE || settlement->keep_ms > 0)
        rc = store_error_result_and_history(store, settlement, seq);
    rc = rc ? rc : jobq__sqlite_add_failure_hook(store, settlement->failure_hook, now_ms);
    if (rc < 0)
        return rc;

    switch (settlement->op) {
    case JOBQ_OP_DONE:
        return complete(store, settlement, seq, now_ms);
    case JOBQ_OP_RETRY:
        return retry(store, settlement, seq, now_ms);
    case JOBQ_OP_REQUEUE:
        return requeue(store, settlement, seq);
    case JOBQ_OP_BLOCK:
        return block(store, settlement, seq);
    default: /* JOBQ_OP_DEAD */
        return mark_dead(store, settlement, seq, now_ms);
    }
}
