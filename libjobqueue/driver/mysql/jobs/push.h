/* SPDX-License-Identifier: MIT
 *
 * Stores new jobs, for a push and for other operations that create jobs in their own transaction. A
 * rejected job, such as a duplicate, is not an error: it only gets the reason in its `result`.
 */
#ifndef JOBQ_DRIVER_MYSQL_JOBS_PUSH_H
#define JOBQ_DRIVER_MYSQL_JOBS_PUSH_H

#include "driver/mysql/admin/capacity.h"

/* ---- pushing (push.c, insert.c) -------------------------------------------------------------- */

typedef struct {
    jobq_push *items;
    size_t count;
    bool fail_if_oversized; /* an oversized job is an error, and not just that item's result */
    /* Look up each unique key before the INSERT, and report a conflict at once. Otherwise, if an
     * application has completed the key's owner in a transaction that is still open, the INSERT
     * waits for that transaction. */
    bool check_keys_first;
    mysql_quotas quotas; /* set by the push */
} mysql_push_batch;
/* Stores the jobs, in the current transaction if there is one. After the operation, pass its result
 * to jobq__mysql_end_push, which frees the quotas. */
int jobq__mysql_push_batch(mysql_store *store, mysql_push_batch *batch);
void jobq__mysql_end_push(mysql_store *store, mysql_push_batch *batch, int rc);
/* Inserts the jobs in the current transaction. No capacity applies. */
int jobq__mysql_push_failure_hooks(mysql_store *store, jobq_push *hooks, size_t count);

/* Stores all of the items or none. Returns JOBQ_EEXISTS if an id or a unique key is in use. */
int jobq__mysql_insert_jobs(mysql_store *store, jobq_push *items, size_t count);
/* Fills in the parameters of the insert_* queries. */
enum { MYSQL_JOB_ARG_COUNT = 15 };
void jobq__mysql_job_args(const mysql_store *store, const jobq_push *item, mysql_arg *args);
/* Handles a failed INSERT. If it failed because the cached capacities were stale, reloads them and
 * marks the operation for a retry. Returns the error. */
int jobq__mysql_handle_insert_error(mysql_store *store, int error);

/* ---- ids and unique keys (unique.c) ---------------------------------------------------------- */

/* How often an INSERT is tried if the job that it conflicts with keeps disappearing. */
enum { MYSQL_MAX_CONFLICT_ATTEMPTS = 5 };

/* If another job has the item's id or unique key, sets the item's result and returns 1. The item is
 * rejected, unless it becomes the successor of an ending owner, for which its queue needs room. */
int jobq__mysql_resolve_conflict(mysql_store *store, jobq_push *item, bool has_room);
/* Pushes an item with on_duplicate=replace. `has_room`: its queue can take another job. */
int jobq__mysql_push_replacing(mysql_store *store, jobq_push *item, bool has_room);

/* Passes a unique key that the current transaction has released to its successor, if any. Unless
 * next_due is NULL, lowers *next_due to the successor's due time. */
int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *next_due);
/* Passes keys to successors whose owner is gone, for example after a manual DELETE. */
void jobq__mysql_repair_successors(mysql_store *store);

#endif
