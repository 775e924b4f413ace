/* SPDX-License-Identifier: MIT
 *
 * Reads the results of prepared statements, and implements jobq__sql_rows for them.
 */
#include "driver/mysql/client/statement.h"
#include "util/alloc.h"

/* ---- columns --------------------------------------------------------------------------------- */

static const mysql_statement *statement_of(const jobq__sql_rows *rows)
{
    return (const mysql_statement *)rows;
}

int jobq__mysql_column_count(const jobq__sql_rows *rows)
{
    return (int)statement_of(rows)->column_count;
}

bool jobq__mysql_is_null(const jobq__sql_rows *rows, int column)
{
    return statement_of(rows)->columns[column].is_null;
}

static int64_t read_integer(const jobq__sql_rows *rows, int column)
{
    const mysql_statement *s = statement_of(rows);
    int64_t value = 0;

    if (s->columns[column].is_null)
        return 0;
    if (s->column_binds[column].buffer)
        return s->columns[column].integer;
    /* Let the client library convert the string. */
    mysql_stmt_fetch_column(s->stmt,
                            &(MYSQL_BIND){.buffer_type = MYSQL_TYPE_LONGLONG, .buffer = &value},
                            (unsigned int)column, 0);
    return value;
}

size_t jobq__mysql_read_string(const jobq__sql_rows *rows, int column, char *buffer, size_t size)
{
    const mysql_statement *s = statement_of(rows);
    const size_t available = s->columns[column].is_null ? 0 : s->columns[column].length;
    const size_t length = available < size ? available : size - 1;
    MYSQL_BIND bind = {.buffer_type = MYSQL_TYPE_BLOB, .buffer = buffer, .buffer_length = length};

    if (length)
        mysql_stmt_fetch_column(s->stmt, &bind, (unsigned int)column, 0);
    buffer[length] = '\0';
    return length;
}

static bool copy_bytes(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_slice *to)
{
    const size_t size = statement_of(rows)->columns[column].length + 1;
    char *copy;

    *to = jobq__slice(NULL, 0);
    if (jobq__mysql_is_null(rows, column))
        return true;
    copy = jobq_batch_alloc(out, size);
    if (copy)
        *to = jobq__slice(copy, jobq__mysql_read_string(rows, column, copy, size));
    return copy != NULL;
}

static int next_row(jobq__sql_rows *rows)
{
    const int rc = mysql_stmt_fetch(statement_of(rows)->stmt);

    return rc == 0 || rc == MYSQL_DATA_TRUNCATED;
}

static bool is_integer(const MYSQL_FIELD *field)
{
    return IS_NUM(field->type) && field->type != MYSQL_TYPE_FLOAT &&
           field->type != MYSQL_TYPE_DOUBLE;
}

/* Integers are fetched with the row. Other columns are fetched on demand, once their length is
 * known. */
int jobq__mysql_bind_columns(mysql_statement *s)
{
    const MYSQL_FIELD *fields = mariadb_stmt_fetch_fields(s->stmt);

    s->rows = (jobq__sql_rows){next_row, read_integer, copy_bytes, jobq__mysql_read_history};
    s->column_count = mysql_stmt_field_count(s->stmt);
    if (s->column_count == 0)
        return 0;
    if (s->column_count > s->columns_allocated) {
        jobq__free(s->columns);
        jobq__free(s->column_binds);
        s->columns = jobq__zalloc(s->column_count * sizeof(*s->columns));
        s->column_binds = jobq__zalloc(s->column_count * sizeof(*s->column_binds));
        s->columns_allocated = s->columns && s->column_binds ? s->column_count : 0;
    }
    if (!fields || !s->columns_allocated)
        return jobq__error_nomem();
    for (unsigned int i = 0; i < s->column_count; i++)
        s->column_binds[i] = (MYSQL_BIND){
            .buffer_type = is_integer(&fields[i]) ? MYSQL_TYPE_LONGLONG : MYSQL_TYPE_BLOB,
            .buffer = is_integer(&fields[i]) ? &s->columns[i].integer : NULL,
            .is_null = &s->columns[i].is_null,
            .length = &s->columns[i].length};
    return mysql_stmt_bind_result(s->stmt, s->column_binds) ? jobq__error_nomem() : 0;
}

/* ---- results --------------------------------------------------------------------------------- */

void jobq__mysql_free_result(mysql_statement *s)
{
    if (s->has_result)
        mysql_stmt_free_result(s->stmt);
    s->has_result = false;
}

void jobq__mysql_free_results(mysql_store *store)
{
    for (mysql_statement *s = store->statements; s; s = s->next)
        jobq__mysql_free_result(s);
}

/* Sets has_result only on success, so that a partly read result is never freed. If it were freed,
 * libmariadb would wait for the rest of it the next time the statement is executed. */
static int store_result(mysql_store *store, mysql_statement *s)
{
    const int rc = jobq__mysql_wire_store_result(store, s->stmt);

    s->has_result = rc == 0;
    return rc;
}

int jobq__mysql_select(mysql_store *store, const char *sql, const mysql_arg *args,
                       jobq__sql_rows **rows_out)
{
    mysql_statement *s = NULL;
    const int rc = jobq__mysql_execute(store, &(mysql_call){.sql = sql, .args = args}, &s);

    if (!s)
        return rc;
    *rows_out = &s->rows;
    return store_result(store, s);
}

int jobq__mysql_select_row(mysql_store *store, const char *sql, const mysql_arg *args,
                           jobq__sql_rows **row_out)
{
    jobq__sql_rows *rows = NULL;
    const int rc = jobq__mysql_select(store, sql, args, &rows);

    if (row_out)
        *row_out = rows;
    return rc < 0 || !rows ? rc : next_row(rows);
}

int jobq__mysql_select_ints(mysql_store *store, const char *sql, const mysql_arg *args,
                            int64_t *values, size_t max)
{
    jobq__sql_rows *rows = NULL;
    const int rc = jobq__mysql_select(store, sql, args, &rows);
    size_t count = 0;

    if (rc < 0 || !rows)
        return rc;
    while (count < max && next_row(rows))
        values[count++] = read_integer(rows, 0);
    return (int)count;
}

/* Buffers the current result. Returns 1, 0 if it is not a result set, or an error. */
static int buffer_result(mysql_store *store, mysql_statement *s)
{
    int rc = jobq__mysql_bind_columns(s);

    if (rc < 0 || s->column_count == 0)
        return rc;
    rc = store_result(store, s);
    return rc < 0 ? rc : 1;
}

int jobq__mysql_first_result(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out)
{
    mysql_statement *s = NULL;
    const int rc = jobq__mysql_execute(store, call, &s);

    if (!s)
        return rc;
    *rows_out = &s->rows;
    return buffer_result(store, s);
}

int jobq__mysql_next_result(mysql_store *store, jobq__sql_rows *rows)
{
    mysql_statement *s = (mysql_statement *)rows;
    int rc;

    jobq__mysql_free_result(s);
    while ((rc = jobq__mysql_wire_next_result(store, s->stmt)) > 0)
        if ((rc = buffer_result(store, s)) != 0)
            break;
    return rc;
}
