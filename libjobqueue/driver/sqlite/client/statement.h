/* SPDX-License-Identifier: MIT
 *
 * Runs queries as cached prepared statements.
 */
#ifndef JOBQ_DRIVER_SQLITE_CLIENT_STATEMENT_H
#define JOBQ_DRIVER_SQLITE_CLIENT_STATEMENT_H

#include "driver/sqlite/store.h"

/* The values of a query's parameters, in the order of its `params` line. Surplus values are
 * ignored, so that related queries can share one list. Strings and blobs are not copied. */
typedef struct {
    const jobq_param *values;
    int count;
} sqlite_args;
#define ARGS(...)                                     \
    ((sqlite_args){(const jobq_param[]){__VA_ARGS__}, \
                   sizeof((const jobq_param[]){__VA_ARGS__}) / sizeof(jobq_param)})
#define NO_ARGS ((sqlite_args){NULL, 0})
#define INTEGER(value) jobq__sql_integer(value)
#define STRING(slice) jobq__sql_string(slice)
#define BLOB(slice) jobq__sql_blob(slice)
/* The two parameters by which a query decides whether a lease has expired. */
#define BOOT_AND_UPTIME(store) jobq__sqlite_boot_id(store), INTEGER(jobq__clock_boot_ms())

static inline jobq_param jobq__sqlite_boot_id(const sqlite_store *store)
{
    return STRING(jobq__slice_text(store->boot_id));
}

typedef struct {
    jobq__sql_rows base; /* lets the code that all SQL drivers share read the rows */
    sqlite_store *store;
    sqlite3_stmt *stmt; /* NULL if the query could not be prepared */
} sqlite_rows;

/* Starts a query, which is prepared on first use. `sql` must be static. Errors are reported by
 * jobq__sqlite_next, which returns 1 for a row and 0 after the last one. Every query must be ended
 * with jobq__sqlite_end_query, which returns `rc`. */
sqlite_rows jobq__sqlite_query(sqlite_store *store, const char *sql, sqlite_args args);
int jobq__sqlite_next(sqlite_rows *rows);
int jobq__sqlite_end_query(sqlite_rows *rows, int rc);

/* Reads the first `count` columns of the first row. Returns 1, an error, or 0 if there is no row,
 * which leaves `values` unchanged. */
int jobq__sqlite_select(sqlite_store *store, const char *sql, sqlite_args args, int64_t *values,
                        int count);
/* Like jobq__sqlite_select for one column, but returns 0 whether or not there is a row. */
int jobq__sqlite_select_integer(sqlite_store *store, const char *sql, sqlite_args args,
                                int64_t *value);
/* Copies the first value into the batch. *value is absent if there is no row. */
int jobq__sqlite_select_bytes(sqlite_store *store, const char *sql, sqlite_args args,
                              jobq_batch *out, jobq_slice *value);
int jobq__sqlite_execute(sqlite_store *store, const char *sql, sqlite_args args);
/* Runs a statement without caching it, and copies its first value to `out`, which stays unchanged
 * if there is none. Returns an SQLite result code and does not set the last error. */
int jobq__sqlite_select_once(sqlite_store *store, const char *sql, char *out, size_t size);
/* Copies a column into the batch. NULL leaves *to unchanged. Returns false if out of memory. */
bool jobq__sqlite_copy(sqlite3_stmt *stmt, int column, jobq_batch *out, jobq_slice *to);
void jobq__sqlite_finalize_statements(sqlite_store *store);

#endif
