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
 *
 * Unless stated otherwise, a function returns 0, or sets the last error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQLITE_TRANSACTION_H
#define JOBQ_DRIVER_SQLITE_TRANSACTION_H

#include "driver/sqlite/store.h"

/* ---- fork.c, call.c -------------------------------------------------------------------------- */

void jobq__sqlite_register(sqlite_store *store);   /* so that a fork closes its connection */
void jobq__sqlite_unregister(sqlite_store *store); /* also disconnects */
/* Every operation starts with enter, which connects if necessary and sets the deadline. If that
 * succeeds, the operation ends with leave, which returns `rc`. */
int jobq__sqlite_enter(sqlite_store *store);
int jobq__sqlite_leave(sqlite_store *store, int rc);

/* ---- transaction.c --------------------------------------------------------------------------- */

int jobq__sqlite_begin(sqlite_store *store);        /* takes the write lock */
int jobq__sqlite_begin_read(sqlite_store *store);   /* takes no lock */
int jobq__sqlite_begin_schema(sqlite_store *store); /* when there may be no tables yet */
/* Like jobq__sqlite_begin, but leaves the slow copying of the write-ahead log into the database (a
 * checkpoint) to a later transaction. Without `sync`, the commit also skips the fsync. */
int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync);
/* Commits, or rolls back if `rc` is an error. Returns the final result. */
int jobq__sqlite_end_transaction(sqlite_store *store, int rc);
/* For an operation that is one transaction: enter and begin, then end it and leave. */
int jobq__sqlite_enter_transaction(sqlite_store *store);
int jobq__sqlite_leave_transaction(sqlite_store *store, int rc);
/* Sets PRAGMA synchronous to FULL or NORMAL. */
int jobq__sqlite_set_sync(sqlite_store *store, bool full);

/* ---- slow_lock.c ----------------------------------------------------------------------------- */

/* While one process holds the write lock, no worker can renew its lease, so healthy workers could
 * appear dead. These three functions measure how long the lock was held, and extend the leases
 * after a long delay. `requested_us` is when the caller began to wait for the lock. */
void jobq__sqlite_on_lock_failed(sqlite_store *store, int64_t requested_us);
int jobq__sqlite_on_lock_acquired(sqlite_store *store, int64_t requested_us); /* after BEGIN */
int jobq__sqlite_before_lock_release(sqlite_store *store);                    /* before COMMIT */
/* After such a delay, no jobs are taken back (rescued) from expired workers for a moment, so that
 * those can renew. Returns how much longer that lasts, or 0. */
int64_t jobq__sqlite_rescue_suspended_ms(const sqlite_store *store);

#endif
