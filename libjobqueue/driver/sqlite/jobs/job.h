/* SPDX-License-Identifier: MIT
 *
 * Changes to jobs. They run in the caller's transaction.
 */
#ifndef JOBQ_DRIVER_SQLITE_JOBS_JOB_H
#define JOBQ_DRIVER_SQLITE_JOBS_JOB_H

#include "driver/sqlite/store.h"

/* Looks up a queue's id, inserting the queue if `create` is set. *id_out is 0 if not found. */
int jobq__sqlite_queue_id(sqlite_store *store, jobq_slice name, bool create, int64_t *id_out);

/* The table of a new index entry. ENTRY_READY selects jobqueue_blocked instead for a job that has
 * yet to pass its limits. */
typedef enum { ENTRY_READY, ENTRY_RESCUED, ENTRY_DELAYED } sqlite_entry;
int jobq__sqlite_add_index_entry(sqlite_store *store, int64_t seq, sqlite_entry entry);
/* Adds ENTRY_READY if the job is due, and otherwise ENTRY_DELAYED. */
int jobq__sqlite_add_entry_by_due_time(sqlite_store *store, int64_t seq, int64_t now_ms);
int jobq__sqlite_remove_index_entry(sqlite_store *store, int64_t seq);
/* Makes a job ready or blocked if it is delayed. */
int jobq__sqlite_end_delay(sqlite_store *store, int64_t seq, int64_t now_ms);
int jobq__sqlite_delete_waiting_job(sqlite_store *store, int64_t seq); /* with its index entry */

/* Appends an entry to the job's history, and trims that. Does nothing if entry.p is NULL. */
int jobq__sqlite_add_history(sqlite_store *store, int64_t seq, jobq_slice entry);
int jobq__sqlite_release_unique_key(sqlite_store *store, int64_t seq);
/* Deletes a job that has no index entry. A journaled job reports `event` and `data`, which is its
 * result or NO_DATA. */
int jobq__sqlite_delete_job(sqlite_store *store, int64_t seq, jobq_job_event event,
                            jobq_slice data);
#define NO_DATA jobq__slice(NULL, 0)

/* Inserts the job's row without an index entry. Returns 1, or 0 on a unique violation. `key_state`
 * is SQL_KEY_OWNED, or SQL_KEY_AWAITED for a successor. */
int jobq__sqlite_insert_job(sqlite_store *store, const jobq_push *item, int64_t queue,
                            int64_t due_ms, int64_t now_ms, int key_state);

int jobq__sqlite_set_has_attachments(sqlite_store *store, int64_t seq, bool value);
/* The job's row must still exist. */
int jobq__sqlite_delete_attachments(sqlite_store *store, int64_t seq);
/* Deletes any attachments of the job `seq`, and runs `sql` on the job. `sql` must match only a job
 * without attachments. It is tried first, so most jobs need just one statement. */
int jobq__sqlite_delete_attachments_and_execute(sqlite_store *store, const char *sql, int64_t seq);

/* ---- push.c, unique.c, admin/capacity.c ------------------------------------------------------ */

int jobq__sqlite_push_all(sqlite_store *store, jobq_push *items, size_t count, int64_t now_ms);
/* Pushes the job that runs a failure hook. Does nothing for NULL. */
int jobq__sqlite_add_failure_hook(sqlite_store *store, const jobq_push *hook, int64_t now_ms);
/* Handles an INSERT that has failed because the job's id or unique key is in use, and sets
 * item->result. Sets *can_retry_out if the conflict is gone. */
int jobq__sqlite_resolve_push_conflict(sqlite_store *store, jobq_push *item, int64_t queue,
                                       int64_t due_ms, int64_t now_ms, bool *can_retry_out);
/* Takes one unit of the queue's capacity. If the queue is full and `force` is not set, returns
 * JOBQ_EFULL without setting the last error. Call it before the job gets its index entry, or the
 * job would be counted twice. */
int jobq__sqlite_take_capacity(sqlite_store *store, int64_t queue, bool force);

#endif
