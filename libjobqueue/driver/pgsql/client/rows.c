/* SPDX-License-Identifier: MIT
 *
 * Decodes results in PostgreSQL's binary format, in which integers are big-endian. The rows_*
 * functions implement jobq__sql_rows.
 */
#include "driver/pgsql/client/rows.h"

#include <arpa/inet.h>
#include <string.h>

#include "util/error.h"

/* Five 32-bit fields precede the elements of a one-dimensional array. The fourth is their count. */
enum { ARRAY_HEADER_SIZE = 20, ARRAY_COUNT_OFFSET = 12 };
/* The size of that count, and of the length that precedes each element. */
enum { LENGTH_SIZE = 4 };

/* Each job has many integers, so the usual sizes are not read byte by byte. */
static inline int64_t read_integer(const unsigned char *bytes, size_t size)
{
    uint32_t words[2];

    if (size == sizeof(int64_t)) {
        memcpy(words, bytes, sizeof(int64_t));
        return (int64_t)((uint64_t)ntohl(words[0]) << 32 | ntohl(words[1]));
    }
    if (size == sizeof(int32_t)) {
        memcpy(words, bytes, sizeof(int32_t));
        return (int32_t)ntohl(words[0]);
    }
    return jobq__read_int_be(bytes, size);
}

int64_t jobq__pgsql_integer(const PGresult *res, int row, int column)
{
    const size_t size = (size_t)PQgetlength(res, row, column);

    if (size == 0) /* NULL, as most of a job's counters are */
        return 0;
    return read_integer((const unsigned char *)PQgetvalue(res, row, column), size);
}

int jobq__pgsql_read_integers_and_free(PGresult *res, int64_t *values, int count)
{
    for (int i = 0; i < count; i++)
        values[i] = PQntuples(res) > 0 ? jobq__pgsql_integer(res, 0, i) : 0;
    PQclear(res);
    return 0;
}

bool jobq__pgsql_copy(const PGresult *res, int row, int column, jobq_batch *out, jobq_slice *to)
{
    *to = jobq__slice(NULL, 0);
    if (PQgetisnull(res, row, column))
        return true;
    *to = jobq_batch_copy(out, PQgetvalue(res, row, column), (size_t)PQgetlength(res, row, column));
    return to->p != NULL;
}

pgsql_array jobq__pgsql_array(const PGresult *res, int row, int column)
{
    const unsigned char *bytes = (const unsigned char *)PQgetvalue(res, row, column);
    const size_t size = (size_t)PQgetlength(res, row, column);

    if (size < ARRAY_HEADER_SIZE) /* NULL or empty */
        return (pgsql_array){0};
    return (pgsql_array){bytes + ARRAY_HEADER_SIZE, size - ARRAY_HEADER_SIZE,
                         (size_t)read_integer(bytes + ARRAY_COUNT_OFFSET, LENGTH_SIZE)};
}

/* Reads an array's next element, or returns false at the end. SQL NULL gives a NULL pointer. */
static bool next_element(pgsql_array *array, jobq_slice *element_out)
{
    int64_t size;

    if (array->count == 0 || array->bytes_left < LENGTH_SIZE)
        return false;
    size = read_integer(array->next, LENGTH_SIZE);
    array->next += LENGTH_SIZE;
    array->bytes_left -= LENGTH_SIZE;
    array->count--;
    if (size > (int64_t)array->bytes_left)
        return false;
    *element_out = size < 0 ? jobq__slice(NULL, 0) : jobq__slice(array->next, (size_t)size);
    array->next += element_out->n;
    array->bytes_left -= element_out->n;
    return true;
}

int64_t jobq__pgsql_array_int(pgsql_array *array)
{
    jobq_slice element;

    return next_element(array, &element) ? read_integer(element.p, element.n) : 0;
}

static int rows_next(jobq__sql_rows *base)
{
    pgsql_rows *rows = (pgsql_rows *)base;

    return ++rows->row < PQntuples(rows->res);
}

static int64_t rows_integer(const jobq__sql_rows *base, int column)
{
    const pgsql_rows *rows = (const pgsql_rows *)base;

    return jobq__pgsql_integer(rows->res, rows->row, column);
}

static bool rows_copy(const jobq__sql_rows *base, int column, jobq_batch *out, jobq_slice *to)
{
    const pgsql_rows *rows = (const pgsql_rows *)base;

    return jobq__pgsql_copy(rows->res, rows->row, column, out, to);
}

/* The column is a bytea[]. */
static int rows_history(const jobq__sql_rows *base, int column, jobq_batch *out, jobq_record *job)
{
    const pgsql_rows *rows = (const pgsql_rows *)base;
    pgsql_array entries = jobq__pgsql_array(rows->res, rows->row, column);
    jobq_slice entry;

    if (entries.count == 0)
        return 0;
    job->history = jobq_batch_alloc(out, entries.count * sizeof(*job->history));
    if (!job->history)
        return jobq__error_nomem();
    while (next_element(&entries, &entry)) {
        job->history[job->history_count] = jobq_batch_copy(out, entry.p, entry.n);
        if (!job->history[job->history_count++].p)
            return jobq__error_nomem();
    }
    return 0;
}

static int rows_column_count(const jobq__sql_rows *base)
{
    return PQnfields(((const pgsql_rows *)base)->res);
}

pgsql_rows jobq__pgsql_rows(PGresult *res)
{
    return (pgsql_rows){
        {rows_next, rows_integer, rows_copy, rows_history, rows_column_count}, res, /* row */ -1};
}

int jobq__pgsql_free_rows(pgsql_rows *rows, int rc)
{
    PQclear(rows->res);
    return rc;
}
