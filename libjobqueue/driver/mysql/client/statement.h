/* SPDX-License-Identifier: MIT
 *
 * A prepared statement and its result. statement.c prepares and executes it; rows.c reads the rows.
 */
#ifndef JOBQ_DRIVER_MYSQL_STATEMENT_H
#define JOBQ_DRIVER_MYSQL_STATEMENT_H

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
    const char *sql;       /* sql, list_length, repeat and no_wait form the cache key */
    size_t list_length;    /* the number of placeholders for each list argument */
    size_t repeat;         /* the number of copies of the query's [repeated section] */
    bool no_wait;          /* the statement fails instead of waiting for a row lock */
    MYSQL_STMT *stmt;
    mysql_placeholder *placeholders;
    MYSQL_BIND *param_binds;
    size_t param_count;
    jobq__buf bulk_arrays; /* the arguments of an execution for many rows (bulk.c) */
    bool was_bulk;         /* the last execution was a bulk execution */
    bool has_result;       /* a buffered result has not been freed yet */
    mysql_column *columns;
    MYSQL_BIND *column_binds;
    unsigned int column_count, columns_allocated;
};

/* Prepares the query unless it is cached, and executes it. Sets *out only on success. */
int jobq__mysql_execute(mysql_store *store, const mysql_call *call, mysql_statement **out);
int jobq__mysql_bind_bulk(mysql_statement *statement, const mysql_call *call);
/* Binds the columns of the current result, if it has any. */
int jobq__mysql_bind_columns(mysql_statement *statement);
void jobq__mysql_free_result(mysql_statement *statement);

#endif
