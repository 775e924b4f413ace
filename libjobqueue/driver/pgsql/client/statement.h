/* SPDX-License-Identifier: MIT
 *
 * Executes queries with a deadline and turns their failures into jobqueue's errors (error.c).
 * The functions that return an int return 0 or a negative error code.
 */
#ifndef JOBQ_DRIVER_PGSQL_STATEMENT_H
#define JOBQ_DRIVER_PGSQL_STATEMENT_H

#include "driver/pgsql/client/params.h"
#include "driver/pgsql/client/rows.h"

typedef struct pgsql_store pgsql_store; /* the connection; defined in ../pgsql.h */

/* How a lost reply is reported. */
typedef enum {
    PG_SAFE_TO_RETRY, /* as a retryable error, because repeating the statement is harmless */
    PG_REPORT_UNKNOWN /* as JOBQ_EUNKNOWN, because the write may have been committed */
} pgsql_lost_reply;

/* Executes a query on the open connection, between jobq__pgsql_enter and jobq__pgsql_leave. `sql`
 * must be static, because prepared statements are cached by its address. It frees `args`, which may
 * be NULL. On success the caller must PQclear *res_out. */
int jobq__pgsql_run(pgsql_store *store, const char *sql, pgsql_params *args,
                    pgsql_lost_reply lost_reply, PGresult **res_out);
/* Like jobq__pgsql_run, but reads the first `count` columns of the first row as integers. */
int jobq__pgsql_run_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                             pgsql_lost_reply lost_reply, int64_t *values, int count);
/* Executes statements that have no parameters or result, such as migrations and LISTEN. */
int jobq__pgsql_command(pgsql_store *store, const char *sql);

/* These set the last error, and mark the connection if it is no longer usable. `in_doubt` means
 * that a write may have been committed. */
int jobq__pgsql_server_error(pgsql_store *store, const PGresult *res, bool in_doubt);
int jobq__pgsql_connection_error(pgsql_store *store, bool in_doubt);
int jobq__pgsql_timeout_error(pgsql_store *store, bool in_doubt);
/* Sets the last error from libpq's message about a failed connection attempt. */
int jobq__pgsql_dial_error(const char *message, bool needs_password);
/* Reports that a stored function has returned unexpected rows. */
int jobq__pgsql_result_error(const char *function);
/* These compare the SQLSTATE. */
bool jobq__pgsql_state_is(const PGresult *res, const char *state);
bool jobq__pgsql_last_error_is(const char *state);
bool jobq__pgsql_is_transient(const PGresult *res); /* serialization failure or deadlock */

#endif
