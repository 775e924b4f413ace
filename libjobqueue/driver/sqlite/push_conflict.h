/* SPDX-License-Identifier: MIT
 *
 * Handles a push whose INSERT has failed because the job's id or unique key is in use.
 */
#ifndef JOBQ_DRIVER_SQLITE_PUSH_CONFLICT_H
#define JOBQ_DRIVER_SQLITE_PUSH_CONFLICT_H

#include "driver/sqlite/sqlite.h"

/* Handles an INSERT that has failed because the job's id or unique key is in use, and sets
 * item->result. Sets *can_retry_out if the conflict is gone. */
int jobq__sqlite_resolve_push_conflict(sqlite_store *store, jobq_push *item, int64_t queue,
                                       int64_t due_ms, int64_t now_ms, bool *can_retry_out);

#endif
