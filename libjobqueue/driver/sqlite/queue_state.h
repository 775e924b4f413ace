/* SPDX-License-Identifier: MIT
 *
 * Reads when a queue next needs the coordinator, the part of the library that applies limits, fires
 * schedules and advances batches. Any worker can run it, after taking the queue's claim: a lock
 * that has a token and expires.
 */
#ifndef JOBQ_DRIVER_SQLITE_QUEUE_STATE_H
#define JOBQ_DRIVER_SQLITE_QUEUE_STATE_H

#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t id;         /* 0: the queue has no row */
    int64_t claim;      /* the token; 0 = none */
    int64_t wake_at_ms; /* when the coordinator asked to run again; 0 = never */
    /* What workers are told. Its due time also takes unprocessed job events into account. */
    jobq_queue_status status;
} sqlite_queue_state;

/* With `create`, the queue's row is inserted if it is missing. */
int jobq__sqlite_read_queue_state(sqlite_store *store, jobq_slice name, bool create, int64_t now_ms,
                                  sqlite_queue_state *queue);

#endif
