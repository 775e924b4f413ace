/* SPDX-License-Identifier: MIT
 *
 * Reads the results of a query, which are in PostgreSQL's binary format.
 */
#ifndef JOBQ_DRIVER_PGSQL_ROWS_H
#define JOBQ_DRIVER_PGSQL_ROWS_H

#include <libpq-fe.h>

#include "driver/sql/sql.h"

/* Reads an integer or boolean. NULL is returned as 0. */
int64_t jobq__pgsql_integer(const PGresult *res, int row, int column);
/* Copies the first `count` columns of the first row, or zeros if there is no row. Returns 0. */
int jobq__pgsql_read_integers_and_free(PGresult *res, int64_t *values, int count);
/* Copies a value into memory that `out` owns, and points *to at it. SQL NULL becomes a NULL slice.
 * Returns false if out of memory. */
bool jobq__pgsql_copy(const PGresult *res, int row, int column, jobq_batch *out, jobq_slice *to);

/* An iterator over an array value. */
typedef struct {
    const unsigned char *next;
    size_t bytes_left, count; /* `count` elements are left */
} pgsql_array;
pgsql_array jobq__pgsql_array(const PGresult *res, int row, int column);
int64_t jobq__pgsql_array_int(pgsql_array *array); /* the next element, or 0 at the end */

/* A result in the form that the readers of driver/sql/sql.h take. */
typedef struct {
    jobq__sql_rows base;
    PGresult *res;
    int row;
} pgsql_rows;
pgsql_rows jobq__pgsql_rows(PGresult *res);
int jobq__pgsql_free_rows(pgsql_rows *rows, int rc); /* frees the result and returns rc */

#endif
