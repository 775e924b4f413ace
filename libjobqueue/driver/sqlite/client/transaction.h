/* SPDX-License-Identifier: MIT
 *
 * Begins and ends the SQLite driver's operations and transactions. SQLite has a single write lock
 * for the whole database. A typical operation is:
 *
 *     rc = jobq__sqlite_enter_transaction(store);
 *     if (rc < 0)
 *         return rc;
 *     rc = jobq__sqlite_execute(store, ...);
 *     return jobq__sqlite_leave_transaction(store, rc);
 */
#ifndef JOBQ_DRIVER_SQLITE_CLIENT_TRANSACTION_H
#define JOBQ_DRIVER_SQLITE_CLIENT_TRANSACTION_H

#include "driver/sqlite/store.h"

/* ---- connect.c ------------------------------------------------------------------------------- */

void jobq__sqlite_register(sqlite_store *store);   /* so that a fork closes its connection */
void jobq__sqlite_unregister(sqlite_store *store); /* also disconnects */
/* Every operation starts with enter, which connects if necessary and sets the deadline. If that
 * succeeds, the operation ends with leave, which returns `rc`. */
int jobq__sqlite_enter(sqlite_store *store);
int jobq__sqlite_leave(sqlite_store *store, int rc);
/* For an operation that is one transaction: enter and begin, then end it and leave. */
int jobq__sqlite_enter_transaction(sqlite_store *store);
int jobq__sqlite_leave_transaction(sqlite_store *store, int rc);

/* ---- transaction.c --------------------------------------------------------------------------- */

int jobq__sqlite_begin(sqlite_store *store);        /* takes the write lock */
int jobq__sqlite_begin_read(sqlite_store *store);   /* takes no lock */
int jobq__sqlite_begin_schema(sqlite_store *store); /* when there may be no tables yet */
/* Like jobq__sqlite_begin, but leaves the WAL checkpoint to a later transaction. Without `sync`,
 * the commit also skips the fsync, and can be lost in a power failure. The WAL is sequential, so
 * the next synced commit makes it durable too. */
int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync);
/* Commits, or rolls back if `rc` is an error. Returns the final result. */
int jobq__sqlite_end_transaction(sqlite_store *store, int rc);
/* Sets PRAGMA synchronous to FULL or NORMAL. */
int jobq__sqlite_set_sync(sqlite_store *store, bool full);

/* After a long wait for the write lock, rescues are suspended for a moment so that workers can
 * renew their leases. Returns how much longer that lasts, or 0. */
int64_t jobq__sqlite_rescue_suspended_ms(const sqlite_store *store);

#endif
