/* SPDX-License-Identifier: MIT
 *
 * Reads a queue's claim and status.
 */
#ifndef JOBQ_DRIVER_SQLITE_QUEUE_STATE_H
#define JOBQ_DRIVER_SQLITE_QUEUE_STATE_H

#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t id;         /* 0: the queue has no row */
    int64_t claim;      /* the token; 0 = none */
    int64_t wake_at_ms; /* when the coordinator asked to run again; 0 = never */
    jobq_queue_status status;
} sqlite_queue_state;

int jobq__sqlite_read_queue_state(sqlite_store *store, jobq_slice name, bool create, int64_t now_ms,
                                  sqlite_queue_state *queue);

#endif
