/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs, runs delayed jobs now, or deletes jobs. One query locks the jobs and says for
 * each whether the action is possible. It is then applied to all of them at once.
 */
#include "driver/common/lane.h"
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/update.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/attachments.sql.inc"

/* The columns of SQL_JOBS_TO_UPDATE_GET. */
enum {
    ID_INDEX, /* the job's position in params->ids */
    RESULT,   /* 0, or an error code that says why the action is not possible */
    SEQ,
    STATE,
    KEEP_UNTIL, /* the time of its scheduled deletion in jobqueue_expiry, if any */
    HAS_ATTACHMENTS,
    FENCE,
    KEY, /* the unique key that a retry takes or a deletion passes on, or NULL */
    FIRST_JOURNAL_COLUMN
};

/* The jobs that one statement changes. */
typedef struct {
    int64_t seqs[MYSQL_MAX_BATCH];
    jobq_slice ids[MYSQL_MAX_BATCH], queues[MYSQL_MAX_BATCH], keys[MYSQL_MAX_BATCH];
    size_t count;
    bool has_groups;   /* some job has a group */
    bool has_expiries; /* some job has a scheduled deletion in jobqueue_expiry */
} job_set;

/* ---- changing jobs --------------------------------------------------------------------------- */

static void journal_deletion(mysql_store *store, mysql_journal_job *job, int64_t state)
{
    const uint8_t event =
        state == SQL_STATE_DEAD ? JOBQ_JOB_EVENT_DEAD_DELETED : JOBQ_JOB_EVENT_CLEARED;

    if (state != SQL_STATE_DONE) /* a done job no longer matters to a batch or limit */
        jobq__mysql_journal_change(store, job, (jobq_journal_entry){.event = event});
}

static bool has_key(const job_set *set, jobq_slice queue, jobq_slice key)
{
    for (size_t i = 0; key.p && i < set->count; i++)
        if (jobq__slice_equal(set->keys[i], key) && jobq__slice_equal(set->queues[i], queue))
            return true;
    return false;
}

/* Prepares the job in `row`, which is params->ids[i], for change_jobs. */
static int journal_and_add_to_set(mysql_store *store, const jobq_update_params *params,
                                  const jobq__sql_rows *row, size_t i, job_set *set)
{
    const bool is_retry = params->action == JOBQ_UPDATE_RETRY;
    mysql_journal_job job;
    jobq_slice key;

    if (jobq__mysql_read_journal_job(store, row, FIRST_JOURNAL_COLUMN, &job) < 0 ||
        !row->copy(row, KEY, &store->scratch, &key))
        return jobq__error_nomem();
    if (is_retry && has_key(set, job.queue, key)) {
        params->results[i] = JOBQ_EEXISTS;
        return 0;
    }

    if (is_retry)
        jobq__mysql_journal_change(store, &job,
                                   (jobq_journal_entry){.event = JOBQ_JOB_EVENT_RETRIED});
    else if (params->action == JOBQ_UPDATE_RUN_NOW)
        jobq__mysql_journal_available(store, &job);
    else
        journal_deletion(store, &job, row->integer(row, STATE));

    set->has_expiries |= row->integer(row, KEEP_UNTIL) != 0;
    set->has_groups |= job.group.p != NULL;
    set->ids[set->count] = job.id;
    set->queues[set->count] = job.queue;
    set->keys[set->count] = key;
    set->seqs[set->count++] = row->integer(row, SEQ);
    if (is_retry && params->fresh && row->integer(row, HAS_ATTACHMENTS))
        return jobq__mysql_delete_attachments(store, row->integer(row, SEQ));
    return 0;
}

/* Only the updated rows show which jobs have arrived in a group, because some may be delayed. */
static int retry_jobs(mysql_store *store, const job_set *set)
{
    const mysql_arg *seqs = ARGS(int_list_arg(set->seqs, set->count));
    const int rc =
        jobq__mysql_run_taking_keys(store, &(mysql_call){.sql = SQL_DEAD_JOBS_RETRY, .args = seqs});

    if (rc < 0 || !set->has_groups)
        return rc;
    return jobq__mysql_journal_if_blocked(store, set->ids, set->count);
}

static int change_jobs(mysql_store *store, int action, const job_set *set)
{
    const mysql_arg *seqs = ARGS(int_list_arg(set->seqs, set->count));
    int rc;

    if (action == JOBQ_UPDATE_RUN_NOW)
        return jobq__mysql_run(store, SQL_JOBS_WAKE, seqs);
    rc = set->has_expiries ? jobq__mysql_run(store, SQL_JOB_EXPIRIES_DELETE, seqs) : 0;
    if (rc == 0 && action == JOBQ_UPDATE_RETRY)
        return retry_jobs(store, set);
    rc = rc ? rc : jobq__mysql_run(store, SQL_JOBS_DELETE, seqs);
    for (size_t i = 0; i < set->count && rc == 0; i++)
        if (set->keys[i].p)
            rc = jobq__mysql_pass_key(store, set->queues[i], set->keys[i],
                                      /* next_due */ NULL);
    return rc;
}

/* ---- the operation --------------------------------------------------------------------------- */

/* Cancelled jobs are the only dead jobs that do not count against a queue's capacity, so a retry
 * adds them to the queue's estimated size. If the retry is then refused, the estimate is too high.
 * That is harmless, because a push counts the jobs before it reports a full queue. */
static int count_retries_against_capacity(mysql_store *store, const jobq_update_params *params,
                                          mysql_arg seqs)
{
    if (params->action != JOBQ_UPDATE_RETRY || params->dry_run)
        return 0;
    return jobq__mysql_run(store, SQL_CANCELLED_JOBS_USE_CAPACITY, ARGS(seqs));
}

/* Returns 0 if the action applies to the job, or else the reason why not. */
static int read_result(const jobq_update_params *params, const jobq__sql_rows *row, size_t i)
{
    if (params->fences && row->integer(row, FENCE) > params->fences[i])
        return JOBQ_ENOTFOUND;
    return (int)row->integer(row, RESULT);
}

/* Applies the action to the rows of SQL_JOBS_TO_UPDATE_GET, and sets the result of each job. */
static int apply_action(mysql_store *store, const jobq_update_params *params, jobq__sql_rows *rows)
{
    job_set set = {0};
    int rc = 0;

    while (rc == 0 && set.count < params->count && rows->next(rows)) {
        const size_t i = (size_t)rows->integer(rows, ID_INDEX);

        if (i >= params->count)
            return jobq__mysql_missing_result_error();
        params->results[i] = read_result(params, rows, i);
        if (params->results[i] == 0 && !params->dry_run)
            rc = journal_and_add_to_set(store, params, rows, i, &set);
    }
    return rc < 0 || set.count == 0 ? rc : change_jobs(store, params->action, &set);
}

static int update_jobs(mysql_store *store, const jobq_update_params *params)
{
    const mysql_arg ids = bytes_list_arg(params->ids, params->count);
    int64_t unreserved_seqs[MYSQL_MAX_BATCH];
    mysql_arg seqs;
    jobq__sql_rows *rows;
    /* Reserved jobs are left out before any lock is taken, because a handler's transaction can keep
     * its job locked for a long time. */
    const int found_count = jobq__mysql_select_ints(store, SQL_UNRESERVED_JOBS_FIND, ARGS(ids),
                                                    unreserved_seqs, params->count);
    int rc;

    for (size_t i = 0; i < params->count; i++)
        params->results[i] = JOBQ_ENOTFOUND;
    if (found_count <= 0)
        return found_count;

    seqs = int_list_arg(unreserved_seqs, (size_t)found_count);
    rc = count_retries_against_capacity(store, params, seqs);
    if (rc < 0)
        return rc;
    rc = jobq__mysql_select(
        store, params->dry_run ? SQL_JOBS_TO_UPDATE_GET : SQL_JOBS_TO_UPDATE_GET " FOR UPDATE",
        ARGS(ids, seqs, int_arg(params->action), int_arg(params->states),
             int_arg(params->only_plain)),
        &rows);
    return rc ? rc : apply_action(store, params, rows);
}

static int edit_payload(mysql_store *store, jobq_slice id, const jobq_payload_edit *edit)
{
    enum { EDITED_SEQ, EDITED_HISTORY };
    jobq__sql_rows *row;
    jobq_slice history;
    const int rc = jobq__mysql_select(store, SQL_JOB_HISTORY_GET, ARGS(bytes_arg(id)), &row);

    if (rc < 0)
        return rc;
    if (!row->next(row))
        return jobq__mysql_missing_result_error();
    if (!row->copy(row, EDITED_HISTORY, &store->scratch, &history) ||
        jobq__mysql_append_history(store, &history, edit->history) < 0)
        return jobq__error_nomem();
    return jobq__mysql_run(store, SQL_JOB_EDIT,
                           ARGS(int_arg(row->integer(row, EDITED_SEQ)), bytes_arg(edit->header),
                                bytes_arg(edit->body), bytes_arg(history)));
}

/* The edit comes second because it must not happen if the action is refused. */
static int update_and_edit(mysql_store *store, void *context)
{
    const jobq_update_params *params = context;
    const bool has_edit = params->edit.body.p && !params->dry_run;
    const int rc = update_jobs(store, params);

    if (rc < 0 || !has_edit || params->results[0] != 0)
        return rc;
    return edit_payload(store, params->ids[0], &params->edit);
}

int jobq__mysql_update_jobs(void *handle, jobq_update_params *params)
{
    const int flags = params->dry_run ? MYSQL_AUTOCOMMIT : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN;

    return jobq__mysql_run_operation(handle, flags, update_and_edit, params);
}
