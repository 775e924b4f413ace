/* SPDX-License-Identifier: MIT
 *
 * The steps from which the SQLite driver builds a worker's operations. Each comment names the file
 * that defines the step.
 *
 * A worker's main transaction is the "exchange". It settles finished jobs (records their outcomes)
 * and reserves new ones. The worker holds these under a lease, which it must renew. If the lease
 * expires, its jobs are "rescued": made ready again. Workers also take turns to run the
 * "coordinator", which applies a queue's limits and fires its schedules.
 *
 * Unless stated otherwise, a function returns 0, or sets the last error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQLITE_WORKER_H
#define JOBQ_DRIVER_SQLITE_WORKER_H

#include "driver/sqlite/store.h"

/* ---- the worker's record (lease.c) ----------------------------------------------------------- */

/* What the store knows about a worker. */
typedef struct {
    int64_t key;  /* the primary key of the worker's record, or 0 if it has none */
    bool alive;   /* its lease is valid */
    bool rescued; /* its jobs were rescued since its last renewal */
} sqlite_worker;
int jobq__sqlite_find_worker(sqlite_store *store, jobq_slice id, sqlite_worker *out);
/* Creates the worker's record, or restarts an expired lease. A reservation needs a live record. */
int jobq__sqlite_ensure_worker(sqlite_store *store, jobq_slice id, int64_t lease_ms,
                               sqlite_worker *worker);
/* Stores the exchange's list of running jobs, which count as crashed if the lease expires. */
int jobq__sqlite_store_running(sqlite_store *store, const sqlite_worker *worker,
                               jobq_exchange *exchange);

/* ---- the exchange, in the order of its steps ------------------------------------------------- */

/* settle.c. Stores one job's outcome. If the worker no longer holds the job, it only sets
 * settlement->result to JOBQ_ELEASE. */
int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *settlement,
                        int64_t now_ms);
/* reserve.c. Reserves up to exchange->want jobs for the worker. */
int jobq__sqlite_reserve(sqlite_store *store, jobq_exchange *exchange, sqlite_worker *worker);
/* queue_state.c. Fills exchange->status, which says for which queues the coordinator must run.
 * `reserved` is the number of jobs that the exchange has reserved. If the worker got all that it
 * wanted, the queues after that of its last job are skipped. */
int jobq__sqlite_read_queue_statuses(sqlite_store *store, jobq_exchange *exchange, size_t reserved);
/* control.c. Reads the counter by which workers notice pauses, restarts and cancel requests. */
int jobq__sqlite_control_version(sqlite_store *store, int64_t *version_out);
/* reserve.c. Repairs the tables of ready jobs after a failed exchange: deletes the rows
 * that are duplicates or do not match their job, in a transaction of its own. */
int jobq__sqlite_delete_stale_entries(sqlite_store *store, const jobq_slice *queues, size_t count);

/* ---- due work -------------------------------------------------------------------------------- */

/* maintain.c. Ends the delay of up to params->limit due jobs. Counts them in params->handled. */
int jobq__sqlite_promote_due_jobs(sqlite_store *store, jobq_maintenance *params);
/* maintain.c. Finds when the next delay, retention or (optionally) lease ends; 0 = never. The lease
 * of the worker with the key `except_worker` is ignored. */
int jobq__sqlite_next_due(sqlite_store *store, bool include_leases, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out);
/* wait.c. Returns 1 if a queue has a ready job, or with `include_coordinator` if the coordinator
 * must run for it. *due_out is the next due time; 0 = none. */
int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count,
                      bool include_coordinator, int64_t *due_out, int64_t *control_version_out);

#endif
