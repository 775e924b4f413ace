/* SPDX-License-Identifier: MIT
 *
 * Operations, their transactions and the connection.
 */
#ifndef JOBQ_DRIVER_MYSQL_CLIENT_OPERATION_H
#define JOBQ_DRIVER_MYSQL_CLIENT_OPERATION_H

#include "driver/mysql/store.h"

/* ---- operations and transactions (operation.c) ----------------------------------------------- */

/* The flags of jobq__mysql_run_operation. */
enum {
    MYSQL_AUTOCOMMIT = 0,         /* no flags */
    MYSQL_ANY_SCHEMA = 1,         /* the tables may be absent or of another version */
    MYSQL_TRANSACTION = 2,        /* wrap the work in a transaction */
    MYSQL_REPORT_UNKNOWN = 4,     /* report a lost reply to a write as JOBQ_EUNKNOWN */
    MYSQL_NEEDS_SERVER_START = 8, /* the work uses store->server_start_ms */
    MYSQL_FEW_RETRIES = 16        /* stop retrying after a few milliseconds; for store->no_wait */
};
/* Connects if necessary and calls `work`, retrying transient errors until the deadline. An open
 * transaction is committed on success and rolled back on failure. A positive result of `work`
 * counts as success and is returned as 0. */
int jobq__mysql_run_operation(mysql_store *store, int flags,
                              int (*work)(mysql_store *store, void *context), void *context);
/* An operation that consists of one query. `read` is NULL if the query has no result. */
int jobq__mysql_run_query_operation(mysql_store *store, const char *sql, const mysql_arg *args,
                                    int (*read)(jobq__sql_rows *, jobq_batch *), jobq_batch *out);
/* Moves the deadline to read_timeout from now, for operations that execute many statements. */
void jobq__mysql_restart_deadline(mysql_store *store);

int jobq__mysql_begin(mysql_store *store); /* does nothing if a transaction is open */
/* Starts a transaction that the server rolls back if this process is silent for a few seconds. Use
 * it for locks that a whole queue depends on, so that a frozen process cannot keep them. */
int jobq__mysql_begin_short(mysql_store *store);
int jobq__mysql_commit(mysql_store *store); /* first inserts the events in store->journal */
void jobq__mysql_roll_back(mysql_store *store);

/* ---- the connection (connect.c) -------------------------------------------------------------- */

/* The server closes a session that is silent for this long, which releases the row locks of a
 * client that vanished in a transaction. */
enum { MYSQL_SERVER_IDLE_S = 300 };

/* Connects, unless the current connection is still usable. */
int jobq__mysql_connect(mysql_store *store);
void jobq__mysql_disconnect(mysql_store *store);
void jobq__mysql_clear_capacities(mysql_store *store); /* empties store->capacity_cache */
int jobq__mysql_lock_timeout_s(const mysql_store *store);

/* Fails unless the server is at least MariaDB 10.6 or MySQL 8. */
int jobq__mysql_check_server_version(const char *version);
/* Reads max_allowed_packet, the connection and server ids, the server's estimated start, and the
 * schema version. */
int jobq__mysql_read_server_info(mysql_store *store);
int jobq__mysql_check_schema(mysql_store *store); /* fails unless the schema is usable */
/* Sets store->server_start_ms, unless it is known. */
int jobq__mysql_load_server_start(mysql_store *store);

#endif
