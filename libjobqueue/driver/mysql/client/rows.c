/* SPDX-License-Identifier: MIT
 *
 * Reads the results of prepared statements through jobq__sql_rows.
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
    const mysql_statement *statement = statement_of(rows);
    int64_t value = 0;

    if (statement->columns[column].is_null)
        return 0;
    if (statement->column_binds[column].buffer) /* only integer columns have a buffer */
        return statement->columns[column].integer;
    /* Let the client library convert the string. */
    mysql_stmt_fetch_column(statement->stmt,
                            &(MYSQL_BIND){.buffer_type = MYSQL_TYPE_LONGLONG, .buffer = &value},
                            (unsigned int)column, 0);
    return value;
}

size_t jobq__mysql_read_string(const jobq__sql_rows *rows, int column, char *buffer, size_t size)
{
    const mysql_statement *statement = statement_of(rows);
    const size_t available =
        statement->columns[column].is_null ? 0 : statement->columns[column].length;
    const size_t length = available < size ? available : size - 1;
    MYSQL_BIND bind = {.buffer_type = MYSQL_TYPE_BLOB, .buffer = buffer, .buffer_length = length};

    if (length)
        mysql_stmt_fetch_column(statement->stmt, &bind, (unsigned int)column, 0);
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

/* Returns 1, or 0 after the last row. Truncation is expected, because string columns are bound
 * without a buffer. */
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

/* Makes room for the columns of the current result. Returns false if out of memory. */
static bool grow_columns(mysql_statement *statement)
{
    const unsigned int count = statement->column_count;

    if (count <= statement->columns_allocated)
        return true;
    jobq__free(statement->columns);
    jobq__free(statement->column_binds);
    statement->columns = jobq__zalloc(count * sizeof(*statement->columns));
    statement->column_binds = jobq__zalloc(count * sizeof(*statement->column_binds));
    statement->columns_allocated = statement->columns && statement->column_binds ? count : 0;
    return statement->columns_allocated > 0;
}

/* Integers are fetched with the row. Other columns are fetched on demand, once their length is
 * known. */
int jobq__mysql_bind_columns(mysql_statement *statement)
{
    const MYSQL_FIELD *fields = mariadb_stmt_fetch_fields(statement->stmt);

    statement->rows =
        (jobq__sql_rows){next_row, read_integer, copy_bytes, jobq__mysql_read_history};
    statement->column_count = mysql_stmt_field_count(statement->stmt);
    if (statement->column_count == 0)
        return 0;
    if (!grow_columns(statement) || !fields)
        return jobq__error_nomem();
    for (unsigned int i = 0; i < statement->column_count; i++)
        statement->column_binds[i] = (MYSQL_BIND){
            .buffer_type = is_integer(&fields[i]) ? MYSQL_TYPE_LONGLONG : MYSQL_TYPE_BLOB,
            .buffer = is_integer(&fields[i]) ? &statement->columns[i].integer : NULL,
            .is_null = &statement->columns[i].is_null,
            .length = &statement->columns[i].length};
    if (mysql_stmt_bind_result(statement->stmt, statement->column_binds))
        return jobq__error_nomem();
    return 0;
}

/* ---- results --------------------------------------------------------------------------------- */

void jobq__mysql_free_result(mysql_statement *statement)
{
    if (statement->has_result)
        mysql_stmt_free_result(statement->stmt);
    statement->has_result = false;
}

void jobq__mysql_free_results(mysql_store *store)
{
    for (mysql_statement *statement = store->statements; statement; statement = statement->next)
        jobq__mysql_free_result(statement);
}

/* Sets has_result only on success, so that a partly read result is never freed. If it were freed,
 * libmariadb would wait for the rest of it the next time the statement is executed. */
static int store_result(mysql_store *store, mysql_statement *statement)
{
    const int rc = jobq__mysql_wire_store_result(store, statement->stmt);

    statement->has_result = rc == 0;
    return rc;
}

int jobq__mysql_select(mysql_store *store, const char *sql, const mysql_arg *args,
                       jobq__sql_rows **rows_out)
{
    mysql_statement *statement = NULL;
    const int rc = jobq__mysql_execute(store, &(mysql_call){.sql = sql, .args = args}, &statement);

    if (!statement)
        return rc;
    *rows_out = &statement->rows;
    return store_result(store, statement);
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
static int store_if_result_set(mysql_store *store, mysql_statement *statement)
{
    int rc = jobq__mysql_bind_columns(statement);

    if (rc < 0 || statement->column_count == 0)
        return rc;
    rc = store_result(store, statement);
    return rc < 0 ? rc : 1;
}

int jobq__mysql_first_result(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out)
{
    mysql_statement *statement = NULL;
    const int rc = jobq__mysql_execute(store, call, &statement);

    if (!statement)
        return rc;
    *rows_out = &statement->rows;
    return store_if_result_set(store, statement);
}

int jobq__mysql_select_call(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out)
{
    const int found = jobq__mysql_first_result(store, call, rows_out);

    if (found < 0)
        return found;
    return found ? 0 : jobq__mysql_missing_result_error();
}

/* Advances to the next result set, skipping results that have no columns. Returns 1, 0 after the
 * last one, or an error. */
int jobq__mysql_next_result(mysql_store *store, jobq__sql_rows *rows)
{
    mysql_statement *statement = (mysql_statement *)rows;

    jobq__mysql_free_result(statement);
    for (;;) {
        const int has_next = jobq__mysql_wire_next_result(store, statement->stmt);
        int is_result_set;

        if (has_next <= 0)
            return has_next;
        is_result_set = store_if_result_set(store, statement);
        if (is_result_set != 0)
            return is_result_set;
    }
}
