/* SPDX-License-Identifier: MIT
 *
 * Reads the results of prepared statements through jobq__sql_rows.
 */
#include "driver/mysql/client/statement.h"
#include "driver/mysql/mysql.h"
#include "util/alloc.h"

enum { PREFIX_BYTES = 4 };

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

/* ---- the history column ---------------------------------------------------------------------- */

/* jobqueue_job.history holds up to JOBQ__HISTORY_MAX entries, oldest
 * first, each prefixed with its length as a 32-bit big-endian number. */

/* Removes the first entry from *history. Returns false if there is no complete entry. */
static bool shift_entry(jobq_slice *history, jobq_slice *entry_out)
{
    const unsigned char *p = history->p;
    size_t length;

    if (history->n < PREFIX_BYTES)
        return false;
    length = (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];
    if (length > history->n - PREFIX_BYTES)
        return false;
    *entry_out = jobq__slice(p + PREFIX_BYTES, length);
    *history = jobq__slice(p + PREFIX_BYTES + length, history->n - PREFIX_BYTES - length);
    return true;
}

int jobq__mysql_append_history(mysql_store *store, jobq_slice *history, jobq_slice entry)
{
    jobq_slice kept = *history, skipped;
    unsigned char *copy;
    size_t count = 0;

    *history = jobq__slice(NULL, 0);
    if (!entry.p)
        return 0;

    /* Drop the oldest entries until there is room for one more. */
    for (jobq_slice rest = kept; shift_entry(&rest, &skipped);)
        if (++count >= JOBQ__HISTORY_MAX)
            shift_entry(&kept, &skipped);

    copy = jobq_batch_alloc(&store->scratch, kept.n + PREFIX_BYTES + entry.n);
    if (!copy)
        return jobq__error_nomem();
    if (kept.n)
        memcpy(copy, kept.p, kept.n);
    for (size_t i = 0; i < PREFIX_BYTES; i++)
        copy[kept.n + i] = (unsigned char)(entry.n >> (24 - 8 * i));
    memcpy(copy + kept.n + PREFIX_BYTES, entry.p, entry.n);
    *history = jobq__slice(copy, kept.n + PREFIX_BYTES + entry.n);
    return 0;
}

/* Decodes such a history from a column into job->history, which is allocated in `out`. */
static int read_history(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_record *job)
{
    jobq_slice history;

    if (jobq__mysql_is_null(rows, column))
        return 0;
    job->history = jobq_batch_alloc(out, JOBQ__HISTORY_MAX * sizeof(*job->history));
    if (!job->history || !rows->copy(rows, column, out, &history))
        return jobq__error_nomem();
    while (job->history_count < JOBQ__HISTORY_MAX &&
           shift_entry(&history, &job->history[job->history_count]))
        job->history_count++;
    return 0;
}

/* ---- binding --------------------------------------------------------------------------------- */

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

    statement->rows = (jobq__sql_rows){next_row, read_integer, copy_bytes, read_history,
                                       jobq__mysql_column_count};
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
