/* SPDX-License-Identifier: MIT
 *
 * A prepared statement and its result. statement.c prepares and executes it; rows.c reads the rows.
 */
#ifndef JOBQ_DRIVER_MYSQL_STATEMENT_H
#define JOBQ_DRIVER_MYSQL_STATEMENT_H

#include "driver/mysql/mysql.h"

struct mysql_statement {
    mysql_statement *next;
    const char *sql; /* sql, copies and blocks form the cache key */
    size_t copies, blocks;
    MYSQL_STMT *stmt;
    size_t params;
    uint32_t *source; /* for each ?: index into args, or list * LIST_BIT + index into the list */
    MYSQL_BIND *in, *out;
    void *arrays; /* buffers for bulk execution (array.c) */
    size_t rows_capacity;
    bool has_rows;                  /* the last execution was a bulk execution */
    unsigned int columns, capacity; /* `capacity` is the size of the per-column arrays */
    int64_t *numbers;
    unsigned long *lengths;
    my_bool *nulls;
};

/* Binds the columns of the current result, if it has any. */
int jobq__mysql_bind_columns(mysql_statement *s);
/* array.c: binds `rows` rows of s->params arguments each. */
int jobq__mysql_bind_rows(mysql_statement *s, const mysql_arg *args, size_t rows);
int jobq__mysql_execute(mysql_store *store, const mysql_call *call,
                        mysql_statement **statement_out);

#endif
