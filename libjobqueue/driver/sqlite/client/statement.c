/* SPDX-License-Identifier: MIT
 *
 * The cache of prepared statements, and the reading of their rows.
 */
#include <stdio.h>

#include "driver/sqlite/sql/queries/jobs/job.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    jobq_slice key; /* the address of the SQL, which is a string literal */
    sqlite3_stmt *stmt;
} cached_statement;

/* Returns the prepared statement, or NULL with the last error set. */
static sqlite3_stmt *prepare(sqlite_store *store, const char *sql)
{
    const jobq_slice key = {&sql, sizeof(sql)};
    cached_statement *cached = jobq__hash_table_find_or_add(
        &store->statements, &store->statement_arena, key, sizeof(*cached));

    if (!cached) {
        jobq__error_nomem();
        return NULL;
    }
    if (!cached->stmt && sqlite3_prepare_v3(store->db, sql, -1, SQLITE_PREPARE_PERSISTENT,
                                            &cached->stmt, NULL) != SQLITE_OK)
        jobq__sqlite_error(store, "preparing a statement");
    return cached->stmt;
}

void jobq__sqlite_finalize_statements(sqlite_store *store)
{
    for (size_t i = 0; i < store->statements.capacity; i++) {
        const cached_statement *cached = store->statements.slots[i];

        if (cached)
            sqlite3_finalize(cached->stmt);
    }
    store->statements = (jobq__hash_table){0};
    jobq__arena_free(&store->statement_arena);
}

static void bind_value(sqlite3_stmt *stmt, int position, const jobq_param *value)
{
    if (value->type == JOBQ_PARAM_INT)
        sqlite3_bind_int64(stmt, position, value->integer);
    else if (value->type == JOBQ_PARAM_TEXT)
        sqlite3_bind_text64(stmt, position, value->bytes.p, value->bytes.n, SQLITE_STATIC,
                            SQLITE_UTF8);
    else if (value->type == JOBQ_PARAM_BYTES)
        sqlite3_bind_blob64(stmt, position, value->bytes.p, value->bytes.n, SQLITE_STATIC);
    else
        sqlite3_bind_null(stmt, position);
}

bool jobq__sqlite_copy(sqlite3_stmt *stmt, int column, jobq_batch *out, jobq_slice *to)
{
    const void *bytes;

    if (sqlite3_column_type(stmt, column) == SQLITE_NULL)
        return true;
    bytes = sqlite3_column_blob(stmt, column); /* also returns a string unconverted */
    *to = jobq_batch_copy(out, bytes ? bytes : "",
                          bytes ? (size_t)sqlite3_column_bytes(stmt, column) : 0);
    return to->p != NULL;
}

int jobq__sqlite_next(sqlite_rows *rows)
{
    int code;

    if (!rows->stmt)
        return jobq__error_code();
    code = sqlite3_step(rows->stmt);
    if (code == SQLITE_ROW || code == SQLITE_DONE)
        return code == SQLITE_ROW;
    return jobq__sqlite_error(rows->store, "running a statement");
}

int jobq__sqlite_end_query(sqlite_rows *rows, int rc)
{
    sqlite3_reset(rows->stmt);
    return rc;
}

/* ---- the methods of jobq__sql_rows ----------------------------------------------------------- */

static int rows_next(jobq__sql_rows *rows)
{
    return jobq__sqlite_next((sqlite_rows *)rows);
}

static int64_t rows_integer(const jobq__sql_rows *rows, int column)
{
    return sqlite3_column_int64(((const sqlite_rows *)rows)->stmt, column);
}

static bool rows_copy(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_slice *to)
{
    return jobq__sqlite_copy(((const sqlite_rows *)rows)->stmt, column, out, to);
}

/* Reads a job's history with a second query. The column holds the job's primary key, or NULL if
 * there is no history to read. */
static int rows_history(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_record *job)
{
    const int64_t seq = rows_integer(rows, column);
    sqlite_rows entries;
    int rc;

    if (seq == 0)
        return 0;

    job->history = jobq_batch_alloc(out, JOBQ__HISTORY_MAX * sizeof(*job->history));
    if (!job->history)
        return jobq__error_nomem();
    entries =
        jobq__sqlite_query(((const sqlite_rows *)rows)->store, SQL_GET_HISTORY, ARGS(INTEGER(seq)));
    while ((rc = jobq__sqlite_next(&entries)) > 0)
        if (!jobq__sqlite_copy(entries.stmt, 0, out, &job->history[job->history_count++]))
            return jobq__sqlite_end_query(&entries, jobq__error_nomem());
    return jobq__sqlite_end_query(&entries, rc);
}

static int rows_column_count(const jobq__sql_rows *rows)
{
    return sqlite3_column_count(((const sqlite_rows *)rows)->stmt);
}

/* ---- running queries ------------------------------------------------------------------------- */

sqlite_rows jobq__sqlite_query(sqlite_store *store, const char *sql, sqlite_args args)
{
    sqlite3_stmt *stmt = prepare(store, sql);
    const int parameter_count = stmt ? sqlite3_bind_parameter_count(stmt) : 0;

    for (int i = 0; i < args.count && i < parameter_count; i++)
        bind_value(stmt, i + 1, &args.values[i]);
    return (sqlite_rows){
        {rows_next, rows_integer, rows_copy, rows_history, rows_column_count}, store, stmt};
}

int jobq__sqlite_select(sqlite_store *store, const char *sql, sqlite_args args, int64_t *values,
                        int count)
{
    sqlite_rows rows = jobq__sqlite_query(store, sql, args);
    const int rc = jobq__sqlite_next(&rows);

    for (int i = 0; i < count && rc > 0; i++)
        values[i] = sqlite3_column_int64(rows.stmt, i);
    return jobq__sqlite_end_query(&rows, rc);
}

int jobq__sqlite_select_integer(sqlite_store *store, const char *sql, sqlite_args args,
                                int64_t *value)
{
    const int rc = jobq__sqlite_select(store, sql, args, value, 1);

    return rc < 0 ? rc : 0;
}

int jobq__sqlite_select_bytes(sqlite_store *store, const char *sql, sqlite_args args,
                              jobq_batch *out, jobq_slice *value)
{
    sqlite_rows rows = jobq__sqlite_query(store, sql, args);
    int rc = jobq__sqlite_next(&rows);

    *value = NO_DATA;
    if (rc > 0)
        rc = jobq__sqlite_copy(rows.stmt, 0, out, value) ? 0 : jobq__error_nomem();
    return jobq__sqlite_end_query(&rows, rc);
}

int jobq__sqlite_execute(sqlite_store *store, const char *sql, sqlite_args args)
{
    const int rc = jobq__sqlite_select(store, sql, args, NULL, 0);

    return rc < 0 ? rc : 0;
}

int jobq__sqlite_select_once(sqlite_store *store, const char *sql, char *out, size_t size)
{
    sqlite3_stmt *stmt = NULL;
    const int code = sqlite3_prepare_v2(store->db, sql, -1, &stmt, NULL);

    if (code != SQLITE_OK)
        return code;
    if (sqlite3_step(stmt) == SQLITE_ROW && sqlite3_column_text(stmt, 0))
        snprintf(out, size, "%s", (const char *)sqlite3_column_text(stmt, 0));
    return sqlite3_finalize(stmt); /* repeats the error of a failed step */
}
