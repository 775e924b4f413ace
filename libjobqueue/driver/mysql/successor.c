/* SPDX-License-Identifier: MIT
 *
 * Passes a released unique key to its successor.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/successor.sql.inc"

/* The first UPDATE matches only a job without a group. For any other, it is repeated in a
 * transaction that also writes the journal entry. The enclosing operation commits that. */
static int promote_successor(mysql_store *store, int64_t seq, jobq_slice id)
{
    int rc = jobq__mysql_run(store, SQL_SUCCESSOR_PROMOTE,
                             ARGS(int_arg(seq), int_arg(/* uses_journal */ false)));

    if (rc < 0 || store->matched_rows > 0)
        return rc;
    rc = jobq__mysql_begin(store);
    if (rc == 0)
        rc = jobq__mysql_run(store, SQL_SUCCESSOR_PROMOTE,
                             ARGS(int_arg(seq), int_arg(/* uses_journal */ true)));
    return rc < 0 || store->matched_rows == 0 ? rc : jobq__mysql_journal_if_blocked(store, &id, 1);
}

int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *next_due)
{
    enum { SEQ, AVAILABLE_AT, ID };
    jobq_slice id;
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, SQL_SUCCESSOR_GET,
                                          ARGS(bytes_arg(queue), bytes_arg(key)), &row);

    if (rc <= 0)
        return rc;
    if (next_due)
        jobq__keep_earliest(next_due, row->integer(row, AVAILABLE_AT));
    if (!row->copy(row, ID, &store->scratch, &id))
        return jobq__error_nomem();
    return promote_successor(store, row->integer(row, SEQ), id);
}

/* JOBQ_EEXISTS means that a new job has taken the key in the meantime. */
static int pass_ownerless_keys(mysql_store *store, void *unused)
{
    enum { QUEUE, KEY };
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_SUCCESSORS_WITHOUT_OWNER, NULL, &rows);

    (void)unused;
    while ((rc == 0 || rc == JOBQ_EEXISTS) && rows->next(rows)) {
        jobq_slice queue, key;

        if (!rows->copy(rows, QUEUE, &store->scratch, &queue) ||
            !rows->copy(rows, KEY, &store->scratch, &key))
            return jobq__error_nomem();
        rc = jobq__mysql_pass_key(store, queue, key, NULL);
    }
    return rc;
}

void jobq__mysql_repair_successors(mysql_store *store)
{
    jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, pass_ownerless_keys, NULL);
    jobq__error_clear();
}
