/* SPDX-License-Identifier: MIT
 *
 * Deletes a limited number of a queue's waiting jobs in one transaction.
 */
#include <jobqueue/sys/array.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/admin/cancel.sql.inc"
#include "driver/mysql/sql/queries/common.sql.inc"

typedef struct {
    jobq_slice queue;
    bool keeps_attached;
    size_t limit, count, key_count;
    int64_t seqs[MYSQL_MAX_BATCH];
    jobq_slice keys[MYSQL_MAX_BATCH]; /* the unique keys that have a successor */
} clear_call;

/* Locks the queue's jobs in one state and adds them to `call`, up to its limit. Reports their
 * coming deletion in the journal. */
static int collect_jobs_to_clear(mysql_store *store, clear_call *call, int state)
{
    enum { SEQ, KEY, FIRST_JOURNAL_COLUMN };
    const mysql_arg limit = int_arg((int64_t)(call->limit - call->count));
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(
        store, SQL_WAITING_JOBS_LOCK,
        ARGS(bytes_arg(call->queue), int_arg(state), limit, int_arg(call->keeps_attached)), &rows);

    while (rc == 0 && call->count < call->limit && rows->next(rows)) {
        mysql_journal_job job;

        call->seqs[call->count++] = rows->integer(rows, SEQ);
        if (jobq__mysql_read_journal_job(store, rows, FIRST_JOURNAL_COLUMN, &job) < 0)
            return jobq__error_nomem();
        jobq__mysql_journal_change(store, &job,
                                   (jobq_journal_entry){.event = JOBQ_JOB_EVENT_CLEARED});
        if (!jobq__mysql_is_null(rows, KEY) &&
            !rows->copy(rows, KEY, &store->scratch, &call->keys[call->key_count++]))
            return jobq__error_nomem();
    }
    return rc;
}

static int clear(mysql_store *store, void *context)
{
    static const int states[] = {SQL_STATE_READY, SQL_STATE_RESCUED, SQL_STATE_BLOCKED,
                                 SQL_STATE_DELAYED, SQL_STATE_SUCCESSOR};
    clear_call *call = context;
    int rc = 0;

    call->count = call->key_count = 0; /* the transaction may be a retry */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && call->count < call->limit && rc == 0; i++)
        rc = collect_jobs_to_clear(store, call, states[i]);
    if (rc == 0 && call->count)
        rc = jobq__mysql_run(store, SQL_JOBS_DELETE, ARGS(int_list_arg(call->seqs, call->count)));
    for (size_t i = 0; i < call->key_count && rc == 0; i++)
        rc = jobq__mysql_pass_key(store, call->queue, call->keys[i], NULL);
    return rc;
}

int jobq__mysql_clear(void *handle, jobq_clear_params *params)
{
    clear_call call = {.queue = params->queue,
                       .keeps_attached = params->keeps_attached,
                       .limit = params->limit < MYSQL_MAX_BATCH ? params->limit : MYSQL_MAX_BATCH};
    const int rc =
        jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, clear, &call);

    if (rc == 0) {
        params->cleared = call.count;
        params->more = call.count == call.limit;
    }
    return rc;
}
