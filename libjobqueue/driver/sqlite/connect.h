/* SPDX-License-Identifier: MIT
 *
 * Opens and closes a store's SQLite connection. The caller must hold the store's lock (fork.h).
 */
#ifndef JOBQ_DRIVER_SQLITE_CONNECT_H
#define JOBQ_DRIVER_SQLITE_CONNECT_H

#include "driver/sqlite/sqlite.h"

int jobq__sqlite_connect(sqlite_store *store, bool force_migration);

void jobq__sqlite_disconnect(sqlite_store *store);

void jobq__sqlite_enable_checkpoints(sqlite_store *store);

#endif
