/* SPDX-License-Identifier: MIT
 *
 * A prepared statement and its result.
 */
#ifndef JOBQ_DRIVER_MYSQL_CLIENT_STATEMENT_H
#define JOBQ_DRIVER_MYSQL_CLIENT_STATEMENT_H

#include "driver/mysql/mysql.h"

/* The source of a placeholder's value: an index into the call's arguments and, if that argument is
 * a list, the index of the element. */
typedef struct {
    size_t arg, list_index;
} mysql_placeholder;

/* A column of the current row. Strings are fetched on demand, so only their length is here. */
typedef struct {
    int64_t integer;
    unsigned long length;
    my_bool is_null;
} mysql_column;

struct mysql_statement {
    jobq__sql_rows rows;   /* first, so that a result can be cast to its statement */
    mysql_statement *next; /* in the connection's cache */

    /* The cache key. */
    const char *sql;
    size_t list_length;
    size_t repeat;
    bool no_wait; /* the statement fails instead of waiting for a row lock */

    MYSQL_STMT *stmt;

    /* The parameters. Both arrays have an element for each placeholder. */
    mysql_placeholder *placeholders;
    MYSQL_BIND *param_binds;
    size_t param_count;

    jobq__buf bulk_arrays; /* the arguments of a bulk execution */
    bool was_bulk;         /* the last execution was one */

    /* The result. */
    bool has_result; /* its rows are buffered, and have not been freed yet */
    mysql_column *columns;
    MYSQL_BIND *column_binds;
    unsigned int column_count, columns_allocated;
};

static inline bool is_list(const mysql_arg *arg)
{
    return arg->type == ARG_INT_LIST || arg->type == ARG_BYTES_LIST;
}

/* Appends the text to prepare to `sql`, and a mysql_placeholder for each of its ? to
 * `placeholders`. Lists get `list_length` elements, and sections `repeat` copies. */
void jobq__mysql_expand_query(const mysql_call *call, size_t list_length, size_t repeat,
                              jobq__buf *sql, jobq__buf *placeholders);
int jobq__mysql_bind_columns(mysql_statement *statement);

#endif
