/* SPDX-License-Identifier: MIT
 *
 * Executes guards and fenced statements. `kind` is JOBQ__SQL_GUARD or JOBQ__SQL_FENCED. Values are
 * always passed as parameters.
 */
#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "driver/sqlite/sql/queries/application.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/str.h"

enum { DEADLINE_CHECK_STEPS = 1000 }; /* VM instructions, some tens of microseconds */

/* Distinguishes an invalid statement from a store failure such as a full disk. */
static int statement_error(sqlite_store *store, const char *kind)
{
    switch (sqlite3_errcode(store->db) & 0xff) {
    case SQLITE_ERROR:
    case SQLITE_CONSTRAINT:
    case SQLITE_MISMATCH:
    case SQLITE_RANGE:
        return jobq__error_set_driver(JOBQ_EINVAL, 0, "sqlite", sqlite3_errcode(store->db),
                                      "sqlite: the %s failed: %s", kind, sqlite3_errmsg(store->db));
    case SQLITE_INTERRUPT:
        return jobq__error_set_driver(JOBQ_ETIMEOUT, JOBQ__RETRYABLE, "sqlite", SQLITE_INTERRUPT,
                                      "sqlite: the %s took longer than read_timeout (%g s for the "
                                      "whole call); nothing was changed",
                                      kind, (double)store->timeout_ms / 1000);
    default:
        return jobq__sqlite_error(store, "running the application's statement");
    }
}

/* ---- preparing ------------------------------------------------------------------------------- */

/* Skips everything that SQLite ignores before the first keyword: whitespace, comments, empty
 * statements and a byte order mark. */
static const char *skip_to_keyword(const char *sql)
{
    for (;;) {
        const char *end = NULL;

        if (*sql && strchr(" \t\n\v\f\r;", *sql))
            end = sql + 1;
        else if (strncmp(sql, "\xef\xbb\xbf", 3) == 0)
            end = sql + 3;
        else if (strncmp(sql, "--", 2) == 0)
            end = sql + strcspn(sql, "\n");
        else if (strncmp(sql, "/*", 2) == 0)
            end = (end = strstr(sql + 2, "*/")) ? end + 2 : sql + strlen(sql);
        if (!end)
            return sql;
        sql = end;
    }
}

/* Rejects statements that would interfere with the enclosing transaction. */
static int check_keyword(sqlite3_stmt *stmt, const char *kind)
{
    static const char *const forbidden[] = {"BEGIN",     "COMMIT",  "END",    "ROLLBACK",
                                            "SAVEPOINT", "RELEASE", "ATTACH", "DETACH"};
    const char *sql = skip_to_keyword(sqlite3_sql(stmt));

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(forbidden); i++)
        if (sqlite3_strnicmp(sql, forbidden[i], (int)strlen(forbidden[i])) == 0)
            return jobq__sql_statement_error("sqlite", kind, "must not contain %s", forbidden[i]);
    return 0;
}

/* Binds $N to the Nth value, although SQLite numbers such names in order of appearance. ? and ?N
 * use SQLite's numbering. Other names are rejected because they imply no order. */
static int bind_values(sqlite3_stmt *stmt, const jobq_statement *statement, const char *kind)
{
    const int count = sqlite3_bind_parameter_count(stmt);

    if ((size_t)count != statement->param_count)
        return jobq__sql_parameter_count_error("sqlite", kind, (size_t)count,
                                               statement->param_count);
    for (int position = 1; position <= count; position++) {
        const char *name = sqlite3_bind_parameter_name(stmt, position);
        char *end = NULL;
        long value_number = position;

        if (name && name[0] != '?')
            value_number = name[0] == '$' ? strtol(name + 1, &end, 10) : 0;
        if (value_number < 1 || value_number > count || (end && *end))
            return jobq__sql_statement_error(
                "sqlite", kind,
                "has an invalid placeholder \"%s\" for its %d value%s (allowed: ? or $1, $2, ...)",
                name, count, jobq__plural(count));
        jobq__sqlite_bind(stmt, position, &statement->params[value_number - 1]);
    }
    return 0;
}

/* Prepares and binds exactly one statement. The caller finalizes *stmt_out, even after an error. */
static int prepare(sqlite_store *store, const jobq_statement *statement, const char *kind,
                   sqlite3_stmt **stmt_out)
{
    const char *sql = statement->text.p, *end = sql + statement->text.n, *tail = end;
    int rc;

    if (sqlite3_prepare_v2(store->db, sql, (int)statement->text.n, stmt_out, &tail) != SQLITE_OK)
        return statement_error(store, kind);
    if (!*stmt_out)
        return jobq__sql_statement_error("sqlite", kind, "is empty");
    while (tail < end && strchr(" \t\r\n;", *tail))
        tail++;
    rc = check_keyword(*stmt_out, kind);
    if (rc == 0 && tail < end)
        rc = jobq__sql_statement_error("sqlite", kind, "contains more than one statement");
    return rc ? rc : bind_values(*stmt_out, statement, kind);
}

/* ---- executing ------------------------------------------------------------------------------- */

static int is_overdue(void *store)
{
    return jobq__clock_mono_us() >= ((const sqlite_store *)store)->deadline_us;
}

/* Returns 1 for a row, or 0 after the last one. Enforces the deadline, because the statement blocks
 * all other writers while it runs. */
static int step(sqlite_store *store, sqlite3_stmt *stmt, const char *kind)
{
    int code;

    sqlite3_progress_handler(store->db, DEADLINE_CHECK_STEPS, is_overdue, store);
    code = sqlite3_step(stmt);
    sqlite3_progress_handler(store->db, 0, NULL, NULL); /* a rollback must not be interrupted */
    if (code != SQLITE_ROW && code != SQLITE_DONE)
        return statement_error(store, kind);
    /* In case check_keyword missed something: the remaining work would not be atomic. */
    if (sqlite3_get_autocommit(store->db))
        return jobq__sql_statement_error("sqlite", kind, "must not end the transaction");
    return code == SQLITE_ROW;
}

/* Returns the first column. Its bytes are valid until the next step. */
static jobq_param first_value(sqlite3_stmt *stmt)
{
    const int type = sqlite3_column_type(stmt, 0);
    jobq_param value = {.type = type == SQLITE_TEXT ? JOBQ_PARAM_TEXT : JOBQ_PARAM_BYTES};

    if (type == SQLITE_NULL)
        return (jobq_param){.type = JOBQ_PARAM_NULL};
    if (type == SQLITE_INTEGER)
        return INTEGER(sqlite3_column_int64(stmt, 0));
    if (type == SQLITE_FLOAT)
        return (jobq_param){.type = JOBQ_PARAM_DOUBLE, .real = sqlite3_column_double(stmt, 0)};
    value.bytes.p = sqlite3_column_blob(stmt, 0);
    value.bytes.n = (size_t)sqlite3_column_bytes(stmt, 0);
    return value;
}

int jobq__sqlite_evaluate_guard(sqlite_store *store, const jobq_statement *guard)
{
    sqlite3_stmt *stmt = NULL;
    int rc = prepare(store, guard, JOBQ__SQL_GUARD, &stmt);

    if (rc == 0 && !sqlite3_stmt_readonly(stmt))
        rc = jobq__sql_statement_error("sqlite", JOBQ__SQL_GUARD, "must be a read-only statement");
    rc = rc ? rc : step(store, stmt, JOBQ__SQL_GUARD);
    if (rc > 0) {
        const jobq_param value = first_value(stmt);

        rc = jobq__sql_is_true(&value);
    }
    sqlite3_finalize(stmt);
    return rc;
}

static int run_fenced_statement(sqlite_store *store, jobq_fenced_params *params)
{
    const int64_t changes_before = sqlite3_total_changes(store->db);
    jobq_param *value = &params->value;
    sqlite3_stmt *stmt = NULL;
    int rc = prepare(store, &params->statement, JOBQ__SQL_FENCED, &stmt);

    rc = rc ? rc : step(store, stmt, JOBQ__SQL_FENCED);
    if (rc == 0)
        *value = INTEGER(sqlite3_total_changes(store->db) - changes_before);
    if (rc > 0) {
        *value = first_value(stmt);
        if ((value->type == JOBQ_PARAM_TEXT || value->type == JOBQ_PARAM_BYTES) &&
            !jobq__sqlite_copy(stmt, 0, params->out, &value->bytes))
            rc = jobq__error_nomem();
    }
    while (rc > 0)
        rc = step(store, stmt, JOBQ__SQL_FENCED);
    sqlite3_finalize(stmt);
    return rc;
}

int jobq__sqlite_execute_fenced(void *store, jobq_fenced_params *params)
{
    int rc = jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_select(store, SQL_CHECK_LEASE,
                             ARGS(INTEGER(jobq__sql_token_seq(params->token)),
                                  INTEGER(jobq__sql_token_nonce(params->token)),
                                  STRING(params->worker)),
                             NULL, 0);
    params->result = rc > 0 ? 0 : JOBQ_ELEASE;
    if (rc > 0)
        rc = run_fenced_statement(store, params);
    return jobq__sqlite_leave_transaction(store, rc, /* notify */ false);
}
