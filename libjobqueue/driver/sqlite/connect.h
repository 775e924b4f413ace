/* SPDX-License-Identifier: MIT
 *
 * Opens and closes a store's SQLite connection. The caller must hold the store's lock (fork.h).
 */
#ifndef JOBQ_DRIVER_SQLITE_CONNECT_H
#define JOBQ_DRIVER_SQLITE_CONNECT_H

#include "driver/sqlite/sqlite.h"

/* Sets store->db, or returns an error. With `force_migration`, the file and the tables are created
 * even if automatic migration is off. */
int jobq__sqlite_connect(sqlite_store *store, bool force_migration);

/* Closes the connection, if there is one. */
void jobq__sqlite_disconnect(sqlite_store *store);

/* Replaces SQLite's automatic checkpoints on a new connection with those of checkpoint.c. */
void jobq__sqlite_enable_checkpoints(sqlite_store *store);

#endif
