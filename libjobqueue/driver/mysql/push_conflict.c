/* SPDX-License-Identifier: MIT
 *
 *     another job has                       what happens                 item->result
 *     the id                                the item is rejected         JOBQ_EEXISTS
 *     the id, but its retention has ended   that job is deleted          not set yet
 *     the unique key                        the item is rejected         JOBQ_PUSH_CONFLICT
 *     the key, and on_duplicate=replace     the item replaces that job   JOBQ_PUSH_REPLACED
 *
 * As a return value, JOBQ_EEXISTS means that an INSERT has hit either unique index.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/push_conflict.sql.inc"

/* The journal entry and the DELETE need a transaction, which is started and committed here if none
 * is open. */
static int delete_expired_job(mysql_store *store, int64_t seq, bool uses_journal)
{
    const bool own_transaction = uses_journal && !store->in_transaction;
    int rc = own_transaction ? jobq__mysql_begin(store) : 0;

    if (rc == 0 && uses_journal)
        rc = jobq__mysql_journal_expiries(store, &seq, 1);
    rc = rc ? rc : jobq__mysql_run(store, SQL_EXPIRED_JOB_DELETE, ARGS(int_arg(seq)));
    return rc == 0 && own_transaction ? jobq__mysql_commit(store) : rc;
}

int jobq__mysql_reject_or_free_id(mysql_store *store, jobq_push *item)
{
    enum { EXPIRED_SEQ, USES_JOURNAL }; /* the columns; the first is 0 unless the job has expired */
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, SQL_ID_LOOKUP, ARGS(bytes_arg(item->id)), &row);

    if (rc <= 0)
        return rc;
    if (row->integer(row, EXPIRED_SEQ))
        return delete_expired_job(store, row->integer(row, EXPIRED_SEQ),
                                  row->integer(row, USES_JOURNAL));
    item->result = JOBQ_EEXISTS;
    return 1;
}

int jobq__mysql_reject_if_duplicate(mysql_store *store, jobq_push *item)
{
    jobq__sql_rows *row;
    int rc = jobq__mysql_reject_or_free_id(store, item);

    if (rc != 0 || !item->unique.p)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_KEY_OWNER_GET,
                                ARGS(bytes_arg(item->queue), bytes_arg(item->unique)), &row);
    if (rc > 0) {
        jobq__mysql_read_string(row, 0, item->key_owner, sizeof(item->key_owner));
        item->result = JOBQ_PUSH_CONFLICT;
    }
    return rc;
}

/* Returns 1 if the item now has its result, 0 if no job owns the key, or an error. */
static int reject_or_replace(mysql_store *store, jobq_push *item, bool id_may_exist, bool has_room)
{
    const int rejected = id_may_exist ? jobq__mysql_reject_or_free_id(store, item) : 0;

    return rejected != 0 ? rejected : jobq__mysql_replace(store, item, has_room);
}

/* Replaces the job that owns the item's unique key, or inserts the item if the key is free. Returns
 * 0 once the item has its result. If the INSERT finds the id or key taken after all, as by a
 * concurrent push, the loop looks them up again.
 *
 * `has_room` is false if the queue has reached its capacity. The item can then still overwrite a
 * waiting job, but cannot be added as a new one. */
int jobq__mysql_push_replacing(mysql_store *store, jobq_push *item, bool has_room)
{
    int rc = JOBQ_EEXISTS;

    for (int attempt = 0; attempt < MYSQL_MAX_CONFLICT_ATTEMPTS && rc == JOBQ_EEXISTS; attempt++) {
        /* An id that was generated for this push is looked up only after an INSERT has failed. */
        const bool id_may_exist = attempt > 0 || !item->fresh_id;
        const int handled = reject_or_replace(store, item, id_may_exist, has_room);

        if (handled != 0)
            return handled < 0 ? handled : 0;

        /* The key is free, so this is an ordinary push. */
        if (!has_room) {
            item->result = JOBQ_EFULL;
            return 0;
        }
        rc = jobq__mysql_insert_jobs(store, item, 1);
    }
    return rc;
}
