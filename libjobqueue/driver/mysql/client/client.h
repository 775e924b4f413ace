/* SPDX-License-Identifier: MIT
 *
 * A thin layer over libmariadb: calls with a deadline, cached prepared statements, results and
 * errors.
 *
 * Most of the driver needs only jobq__mysql_run for writes and jobq__mysql_select for reads:
 *
 *     rc = jobq__mysql_run(store, SQL_WORKER_DEREGISTER, ARGS(bytes_arg(worker_id)));
 */
#ifndef JOBQ_DRIVER_MYSQL_CLIENT_CLIENT_H
#define JOBQ_DRIVER_MYSQL_CLIENT_CLIENT_H

#include <mysql.h>

#include "driver/sql/sql.h"

typedef struct mysql_store mysql_store;
typedef struct mysql_statement mysql_statement;

/* ---- the options of the DSN (connect.c) ------------------------------------------------------ */

/* The options that are specific to this driver. The list ends with NULL. */
extern const char *const jobq__mysql_option_names[];
/* Validates the options in store->config, and copies them to the fields of `store`. */
int jobq__mysql_parse_options(mysql_store *store);

/* ---- network calls (wire.c) ------------------------------------------------------------------ */

/* These wrap the libmariadb calls of similar names, and give up at store->deadline_us. */
int jobq__mysql_wire_connect(mysql_store *store, MYSQL *db, const char *host, unsigned int port);
int jobq__mysql_wire_prepare(mysql_store *store, MYSQL_STMT *stmt, const char *sql, size_t length);
int jobq__mysql_wire_execute(mysql_store *store, MYSQL_STMT *stmt);
int jobq__mysql_wire_store_result(mysql_store *store, MYSQL_STMT *stmt);
int jobq__mysql_wire_next_result(mysql_store *store, MYSQL_STMT *stmt); /* 1 if there is one */

/* Sends SQL as text, without preparing it. It must have no parameters and no result. */
int jobq__mysql_query(mysql_store *store, const char *sql);
/* The same for a query whose first row has `count` integers. NULL is read as 0. */
int jobq__mysql_query_ints(mysql_store *store, const char *sql, int64_t *values, unsigned count);
/* Returns false if the server closed the idle connection or sent unexpected data. */
bool jobq__mysql_is_connection_usable(const mysql_store *store);

/* ---- errors (error.c) ------------------------------------------------------------------------ */

enum {
    /* The server's error numbers that the driver handles specially. */
    MYSQL_DATABASE_DENIED = 1044,
    MYSQL_NULL_NOT_ALLOWED = 1048,
    MYSQL_DUPLICATE_ENTRY = 1062,
    MYSQL_PARSE_ERROR = 1064,
    MYSQL_LOCK_WAIT_TIMEOUT = 1205,
    MYSQL_READ_ONLY = 1290,
    MYSQL_CANNOT_PREPARE = 1295,
    MYSQL_ROUTINE_EXISTS = 1304,
    MYSQL_ROUTINE_DENIED = 1370,
    MYSQL_FUNCTION_NEEDS_SUPER = 1419,
    MYSQL_LOCK_NOWAIT = 3572 /* MariaDB reports MYSQL_LOCK_WAIT_TIMEOUT instead */
};

bool jobq__mysql_last_error_is(int mysql_code);
/* These set the last error from a MySQL error, and return its JOBQ_E* code. They also decide
 * whether to retry (store->should_retry) and to drop the connection (store->broken). */
int jobq__mysql_fail(mysql_store *store, unsigned int mysql_code, const char *message);
int jobq__mysql_fail_statement(mysql_store *store, MYSQL_STMT *stmt);
int jobq__mysql_fail_read_only(mysql_store *store); /* as if the server had rejected a write */
/* Handles the failure of a compound statement (BEGIN ... END). If the server or a proxy does not
 * support such statements, stops using them on this connection and returns 0. */
int jobq__mysql_handle_compound_error(mysql_store *store, int error);
/* If a connection fails before the reply to a write arrives, the write may have been committed.
 * This changes the last error to JOBQ_EUNKNOWN where the caller must know that, and returns the
 * last error's code. */
int jobq__mysql_lost_reply_error(mysql_store *store);
/* Sets and returns JOBQ_EPROTO, for a query that must return a row but did not. */
int jobq__mysql_missing_result_error(void);

/* ---- prepared statements and writes (statement.c) -------------------------------------------- */

/* The value of a query's parameter. ARG_END ends an array of arguments. */
typedef struct {
    enum { ARG_END, ARG_INT, ARG_BYTES, ARG_INT_LIST, ARG_BYTES_LIST } type;
    int64_t integer;
    const void *data; /* the bytes (NULL for an SQL NULL) or the elements of a list */
    size_t count;     /* the number of bytes or elements */
} mysql_arg;

static inline mysql_arg int_arg(int64_t value)
{
    return (mysql_arg){.type = ARG_INT, .integer = value};
}

static inline mysql_arg bytes_arg(jobq_slice value)
{
    return (mysql_arg){.type = ARG_BYTES, .data = value.p, .count = value.n};
}

static inline mysql_arg int_list_arg(const int64_t *values, size_t count)
{
    return (mysql_arg){.type = ARG_INT_LIST, .data = values, .count = count};
}

static inline mysql_arg bytes_list_arg(const jobq_slice *values, size_t count)
{
    return (mysql_arg){.type = ARG_BYTES_LIST, .data = values, .count = count};
}

/* The arguments of a query, in the order of the `-- params:` line in its .sql file. */
#define ARGS(...) ((const mysql_arg[]){__VA_ARGS__, {.type = ARG_END}})

/* A query from sql/queries/ with its arguments. It is prepared once per connection and cached by
 * the address of `sql`. Two extensions handle a variable number of values:
 *
 * - A list argument expands to its elements, separated by commas, as in `IN (:ids)`.
 * - A section in [brackets] is repeated, without a trailing comma in the last copy. In the i-th
 *   copy, a list argument stands for its i-th element. For example, with `repeat` 2 and the list
 *   {7, 8}, `VALUES [(:ids),]` runs as `VALUES (7),(8)`. */
typedef struct {
    const char *sql;
    const mysql_arg *args; /* usually from ARGS(); NULL if there are none */
    size_t repeat;         /* the number of copies of the section in brackets */
    size_t row_size;       /* if not 0, `args` has this many arguments for each copy */
    bool bulk;             /* prepare one copy only (see jobq__mysql_supports_bulk) */
} mysql_call;

/* These execute a write and set store->matched_rows and store->insert_id. */
int jobq__mysql_run_call(mysql_store *store, const mysql_call *call);
int jobq__mysql_run(mysql_store *store, const char *sql, const mysql_arg *args);
/* Executes a write that takes unique keys, which the transaction has found to be free. If another
 * one has taken a key since then, the operation starts again. */
int jobq__mysql_run_taking_keys(mysql_store *store, const mysql_call *call);
/* Executes an INSERT with a [repeated section] for `count` rows of `row_size` arguments. It uses as
 * many statements as max_allowed_packet requires, so it must be called in a transaction. */
int jobq__mysql_insert_rows(mysql_store *store, const char *sql, const mysql_arg *args,
                            size_t row_size, size_t count);
/* Empties the cache of prepared statements, after the connection was closed. */
void jobq__mysql_free_statements(mysql_store *store);

/* Whether the server has MariaDB's bulk execution, which runs one prepared statement for many rows
 * of arguments in a single round trip. */
bool jobq__mysql_supports_bulk(MYSQL *db);
/* Rounds up to a power of four. Each list length needs its own prepared statement, so lists are
 * padded to such a length to keep the number of statements small. */
size_t jobq__mysql_padded_length(size_t length);
/* Returns how many of `count` rows the next INSERT should have. Without bulk execution this is a
 * power of four, to limit the number of prepared statements. */
size_t jobq__mysql_rows_per_insert(const mysql_store *store, size_t count);
/* Returns the size of the largest job that a server with this max_allowed_packet can store. */
int64_t jobq__mysql_max_job_bytes(int64_t max_packet);
/* The size up to which rows are combined in one statement. */
int64_t jobq__mysql_max_statement_bytes(const mysql_store *store);

/* ---- results (statement.c, rows.c) ----------------------------------------------------------- */

/* Executes a query. Its result is buffered, so other queries can run while it is being read. It is
 * valid until the same query runs again, or until jobq__mysql_free_results. */
int jobq__mysql_select(mysql_store *store, const char *sql, const mysql_arg *args,
                       jobq__sql_rows **rows_out);
/* The same for a query that has a [repeated section]. */
int jobq__mysql_select_call(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out);
/* Also moves to the first row. Returns 1, or 0 if there is none. `row_out` may be NULL. */
int jobq__mysql_select_row(mysql_store *store, const char *sql, const mysql_arg *args,
                           jobq__sql_rows **row_out);
/* Reads the first column of up to `max` rows. Returns the number of rows read. */
int jobq__mysql_select_ints(mysql_store *store, const char *sql, const mysql_arg *args,
                            int64_t *values, size_t max);
/* For statements with several results. These return 1 for a result set, or 0 after the last one. */
int jobq__mysql_first_result(mysql_store *store, const mysql_call *call, jobq__sql_rows **rows_out);
int jobq__mysql_next_result(mysql_store *store, jobq__sql_rows *rows);
/* Frees all buffered results, at the end of an attempt. */
void jobq__mysql_free_results(mysql_store *store);

int jobq__mysql_column_count(const jobq__sql_rows *rows);
bool jobq__mysql_is_null(const jobq__sql_rows *rows, int column);
/* Copies a column as a NUL-terminated string, truncated to fit. Returns its length. */
size_t jobq__mysql_read_string(const jobq__sql_rows *rows, int column, char *buffer, size_t size);

/* Appends `entry` to a job's history of attempts, by replacing *history with a longer copy in
 * store->scratch. Without an entry, *history becomes NULL, which the queries treat as unchanged. */
int jobq__mysql_append_history(mysql_store *store, jobq_slice *history, jobq_slice entry);

#endif
