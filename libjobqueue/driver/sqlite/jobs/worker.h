/* SPDX-License-Identifier: MIT
 *
 * The parts of a worker's operations. They run in the caller's transaction, unless stated
 * otherwise.
 */
#ifndef JOBQ_DRIVER_SQLITE_JOBS_WORKER_H
#define JOBQ_DRIVER_SQLITE_JOBS_WORKER_H

#include "driver/sqlite/store.h"

/* ---- the worker's record (lease.c) ----------------------------------------------------------- */

typedef struct {
    int64_t key;  /* the primary key of the worker's record, or 0 if it has none */
    bool alive;   /* its lease is valid */
    bool rescued; /* its jobs were rescued since its last renewal */
} sqlite_worker;
int jobq__sqlite_find_worker(sqlite_store *store, jobq_slice id, sqlite_worker *out);
/* Creates the worker's record, or restarts an expired lease. A reservation needs a live record. */
int jobq__sqlite_ensure_worker(sqlite_store *store, jobq_slice id, int64_t lease_ms,
                               sqlite_worker *worker);
int jobq__sqlite_store_running(sqlite_store *store, const sqlite_worker *worker,
                               jobq_exchange *exchange);

/* ---- the exchange, in the order of its steps ------------------------------------------------- */

/* If the worker no longer holds the job, only sets settlement->result to JOBQ_ELEASE. */
int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *settlement,
                        int64_t now_ms);
int jobq__sqlite_reserve(sqlite_store *store, jobq_exchange *exchange, sqlite_worker *worker);
/* Fills exchange->status. `reserved` is the number of jobs that the exchange has reserved. If the
 * worker got all that it wanted, the queues after that of its last job are skipped. */
int jobq__sqlite_read_queue_statuses(sqlite_store *store, jobq_exchange *exchange, size_t reserved);
int jobq__sqlite_control_version(sqlite_store *store, int64_t *version_out);
/* Repairs the queues after a failed exchange: deletes the index entries that are duplicates or do
 * not match their job, in a transaction of its own. */
int jobq__sqlite_delete_stale_entries(sqlite_store *store, const jobq_slice *queues, size_t count);

/* ---- due work -------------------------------------------------------------------------------- */

/* Ends the delay of up to params->limit due jobs. Counts them in params->handled. */
int jobq__sqlite_promote_due_jobs(sqlite_store *store, jobq_maintenance *params);
/* Finds when the next delay, retention or (optionally) lease ends; 0 = never. The lease of the
 * worker with the key `except_worker` is ignored. */
int jobq__sqlite_next_due(sqlite_store *store, bool include_leases, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out);
/* The watch operation, within a call that has begun. */
int jobq__sqlite_find_work(sqlite_store *store, jobq_watch *watch);
/* Returns 1 if a queue has a ready job, or with `include_coordinator` if it needs a round. *due_out
 * is the next due time; 0 = none. */
int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count,
                      bool include_coordinator, int64_t *due_out, int64_t *control_version_out);

/* ---- rescue.c -------------------------------------------------------------------------------- */

int jobq__sqlite_rescue_expired_workers(sqlite_store *store, jobq_maintenance *params);

/* A reserved job is "ownerless" if its worker's record is missing, so that no lease can expire.
 * Returns 1 and the primary key of such a job, 0 if there is none, or an error. */
int jobq__sqlite_find_ownerless_job(sqlite_store *store, int64_t *seq_out);
int jobq__sqlite_rescue_ownerless_jobs(sqlite_store *store, jobq_maintenance *params);

#endif
