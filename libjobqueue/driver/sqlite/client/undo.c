/* SPDX-License-Identifier: MIT
 *
 * Undoes selected writes to the in-memory database that applications use in their tests. It cannot
 * join the application's transaction, so the test helpers label each push, and undo it when they
 * see a rollback.
 *
 * While a label is set, triggers record the inverse SQL statement of each change in an undo log.
 * Undoing a label runs its statements, newest first.
 */
#include "driver/sqlite/sql/queries/client/undo.sql.inc"
#include "driver/sqlite/sqlite.h"

static int run_script(sqlite_store *store, const char *script)
{
    if (sqlite3_exec(store->db, script, NULL, NULL, NULL) != SQLITE_OK)
        return jobq__sqlite_error(store, "using the undo log");
    return 0;
}

/* Runs a query whose result is SQL text, and then runs that text. *found_out is false if the query
 * returns no row. */
static int run_script_from_query(sqlite_store *store, const char *query, sqlite_args args,
                                 bool *found_out)
{
    jobq_batch memory = {0};
    jobq_slice script = {0};
    int rc = jobq__sqlite_select_bytes(store, query, args, &memory, &script);

    *found_out = script.p != NULL;
    if (rc == 0 && script.p)
        rc = run_script(store, script.p);
    jobq__batch_free(&memory);
    return rc;
}

/* Makes sure that the undo log exists and is not recording. It is created on first use, so that
 * other memory stores do not pay for its triggers. */
static int ensure_log_and_clear_label(sqlite_store *store)
{
    int64_t has_log = 0;
    bool found;
    int rc = jobq__sqlite_select_integer(store, SQL_UNDO_HAS_LOG, NO_ARGS, &has_log);

    if (rc < 0)
        return rc;
    if (has_log)
        return jobq__sqlite_execute(store, SQL_UNDO_CLEAR_LABEL, NO_ARGS);
    rc = run_script(store, SQL_UNDO_CREATE_LOG);
    return rc < 0 ? rc : run_script_from_query(store, SQL_UNDO_TRIGGERS, NO_ARGS, &found);
}

int jobq__sqlite_label_writes(void *store, int64_t label)
{
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = ensure_log_and_clear_label(store);
    if (rc == 0)
        rc = jobq__sqlite_execute(store, SQL_UNDO_SET_LABEL, ARGS(INTEGER(label)));
    return jobq__sqlite_leave_transaction(store, rc);
}

int jobq__sqlite_undo_writes(void *store, int64_t label)
{
    bool found = true;
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = ensure_log_and_clear_label(store);
    while (rc == 0 && found)
        rc = run_script_from_query(store, SQL_UNDO_TAKE_LAST, ARGS(INTEGER(label)), &found);
    if (rc == 0)
        rc = run_script(store, SQL_UNDO_DELETE_ORPHANS);
    return jobq__sqlite_leave_transaction(store, rc);
}
