/* SPDX-License-Identifier: MIT
 *
 * Internals of the SQLite driver. sql/tables.sql describes the tables.
 *
 * A lease token holds the job's seq in word[0], the fence in word[1] and the nonce in word[2].
 */
#ifndef JOBQ_DRIVER_SQLITE_H
#define JOBQ_DRIVER_SQLITE_H

#include <sqlite3.h>
#include <sys/types.h>

#include "driver/common.h"

enum { SQL_LIVE = 0, SQL_DONE = 3, SQL_DEAD = 4 };         /* jobqueue_job.state */
enum { SQL_READY = 0, SQL_DELAYED = 1, SQL_RESERVED = 2 }; /* states of a live job */
enum { SQL_QUEUES_CACHED = 32 };

/* Matches the condition of the partial index jobqueue_job_unique. */
#define SQL_KEYED "unique_key IS NOT NULL AND state=0 AND key_state<>1"
#define SQL_IS_SUCCESSOR SQL_KEYED " AND key_state=2"
/* Selects the current owner of a unique key. */
#define SQL_KEY_OWNER              \
    "SELECT id FROM jobqueue_job " \
    "WHERE queue=?1 AND unique_key=?2 AND " SQL_KEYED " AND key_state=0"
/* The reservations `h` of queue ?1 and their workers `w`. One index lookup per worker is cheaper
 * than maintaining a second index on every reservation. */
#define SQL_QUEUE_RESERVATIONS \
    "jobqueue_worker w CROSS JOIN jobqueue_reserved h ON h.worker=w.key AND h.queue=?1 "
#define SQL_RESULT_DROP "DELETE FROM jobqueue_result WHERE seq=?1"
#define SQL_QUEUES "SELECT name FROM jobqueue_queue ORDER BY name"

/* Slots in the connection's prepared statement cache. The SQL is defined where it is used. */
typedef enum {
    ST_BEGIN,
    ST_COMMIT,
    ST_ROLLBACK,
    ST_QUEUE_GET,
    ST_QUEUE_ADD,
    ST_QUEUES,
    ST_JOB_ADD,
    ST_READY_ADD,
    ST_READY_ADD_RUN,
    ST_DELAYED_ADD,
    ST_DELAYED_ADD_RUN,
    ST_ID_EXISTS,
    ST_KEY_OWNER,
    ST_RESERVE_READY,
    ST_RESERVE_RESCUED,
    ST_INSERT_RESERVED_READY,
    ST_INSERT_RESERVED_RESCUED,
    ST_DELETE_RANGE_READY,
    ST_DELETE_RANGE_RESCUED,
    ST_UNRESERVE,
    ST_JOB_DROP,
    ST_JOB_DROP_ANY,
    ST_ERROR_DROP,
    ST_HISTORY_DROP,
    ST_RESULT_DROP,
    ST_JOB_KEEP,
    ST_JOB_RETRY,
    ST_JOB_REQUEUE,
    ST_JOB_DEAD,
    ST_SCHEDULE_READY,
    ST_SCHEDULE_RESCUED,
    ST_SCHEDULE_DELAYED,
    ST_ERROR_SET,
    ST_HISTORY_ADD,
    ST_HISTORY_DELETE,
    ST_NEXT_DUE,
    ST_NEXT_EXPIRY,
    ST_WORKER_GET,
    ST_WORKER_ADD,
    ST_WORKER_RENEW,
    ST_WORKER_SET_RUNNING,
    ST_WORKER_DESCRIBE,
    ST_WORKER_DEREGISTER,
    ST_WORKER_RESERVED,
    ST_RESERVED,
    ST_WORKERS,
    ST_PROMOTE,
    ST_PROMOTED_DELETE,
    ST_UNRESERVE_ANY,
    ST_WORKER_PURGE,
    ST_EXPIRED_NEXT,
    ST_EXPIRED_RESERVED,
    ST_RESCUE,
    ST_WORKER_RESCUED,
    ST_WORKER_DROP,
    ST_PURGE_NEXT,
    ST_EXTEND_LEASES,
    ST_POLL,
    ST_FIND,
    ST_LIST_READY,
    ST_LIST_DELAYED,
    ST_LIST_RESERVED,
    ST_LIST_DONE,
    ST_LIST_DEAD,
    ST_LIST_QUEUE_DEAD,
    ST_GET_ERROR,
    ST_GET_HISTORY,
    ST_COUNTS,
    ST_OLDEST,
    ST_DEAD_GET,
    ST_DEAD_RETRY,
    ST_CONTROL_GET,
    ST_CONTROL_BUMP,
    ST_GENERATION_BUMP,
    ST_PAUSES,
    ST_PAUSE_SET,
    ST_PAUSE_END,
    ST_CANCEL_GET,
    ST_CANCEL_REQUEST,
    ST_CANCEL_BURY,
    ST_DELETE_ENTRY_READY,
    ST_DELETE_ENTRY_RESCUED,
    ST_DELETE_ENTRY_DELAYED,
    ST_CLEAR_NEXT,
    ST_CHECK_LEASE,
    ST_KEY_FREE,
    ST_RESULT_SET,
    ST_SET_HAS_DETAIL,
    ST_GET_RESULT,
    ST_SUCCESSOR,
    ST_SUCCESSOR_ADD,
    ST_REPLACE,
    ST_ALIAS_ADD,
    ST_CLEAR_BODY,
    ST_CAPACITY_GET,
    ST_CAPACITY_SET,
    ST_REMAINING_SET,
    ST_QUEUE_SIZE,
    ST_FENCED_CHECK_LEASE,
    ST_METRIC_ADD,
    ST_READ_METRICS,
    ST_METRICS_DELETE,
    ST_JOB_STATE,
    ST_CLEANUP_DUE,
    ST_QUEUES_DELETE_UNUSED,
    ST_QUEUES_POSTPONE,
    ST_ORPHANS,
    ST_DELETE_STALE_READY,
    ST_DELETE_STALE_RESCUED,
    ST_ALSO_RESCUED,
    ST_AUDIT_JOBS,
    ST_AUDIT_READY,
    ST_AUDIT_RESCUED,
    ST_AUDIT_DELAYED,
    ST_AUDIT_RESERVED,
    ST_COUNT
} sqlite_statement;

typedef struct {
    int64_t key;
    size_t n;
    char name[129];
} sqlite_queue;

typedef struct sqlite_store {
    struct sqlite_store *next, **link; /* list of open stores, for forks */
    char *path, *wal_path, *shm_path, *directory;
    bool migrate, full_sync;
    bool syncing; /* PRAGMA synchronous is currently FULL */
    bool
        defer_checkpoint; /* the transaction is latency-sensitive, so avoid a checkpoint after it */
    int64_t timeout_ms;
    int64_t unlimited; /* a queue known to be unlimited in this transaction; 0 = none */
    sqlite3 *db;       /* NULL: not connected */
    int busy;          /* atomic: a call is in progress */
    bool sleeping;     /* a call is polling the inotify descriptors; a fork must not close them */
    bool broken;       /* drop the connection when the call ends */
    dev_t device;
    ino_t inode;
    int64_t deadline_us; /* of the current call, monotonic */
    /* Monotonic times for stall.c, 0 = never: when the wait for the write lock began (across failed
     * calls), when this transaction acquired it, and when it was last acquired after a stall. */
    int64_t waiting_us, begun_us, stalled_us;
    int64_t cleanup_checked_us;  /* when maintenance last checked for cleanup, 0 = never */
    int64_t statistics_check_us; /* when to check for planner statistics again */
    int schema_cookie; /* PRAGMA schema_version at the last such check; 0 = never, -1 = it failed */
    char boot[37];
    sqlite3_stmt *statements[ST_COUNT];
    /* Valid in the current transaction only, because maintenance deletes unused queues. */
    sqlite_queue queues[SQL_QUEUES_CACHED];
    size_t queue_count;
    int notify_fd, change_fd; /* inotify, -1 = none */
} sqlite_store;

extern const jobq_driver jobq__sqlite_driver;

/* ---- connect.c ------------------------------------------------------------------------------- */

/* Every operation starts with enter, which connects if necessary and sets the deadline, and ends
 * with leave. */
int jobq__sqlite_enter(sqlite_store *store, bool for_schema);
int jobq__sqlite_leave(sqlite_store *store, int rc); /* returns rc */
/* Enclose a sleep within a call, so that another thread can fork meanwhile. A fork closes the
 * connection; sleep_end reopens it and returns 0 or an error. */
void jobq__sqlite_sleep_begin(sqlite_store *store);
int jobq__sqlite_sleep_end(sqlite_store *store);
void jobq__sqlite_finalize_statements(sqlite_store *store);
void jobq__sqlite_disconnect(sqlite_store *store);
/* Wakes idle workers. Call it after the commit. */
void jobq__sqlite_notify(const sqlite_store *store);

/* ---- vfs.c ----------------------------------------------------------------------------------- */

/* Registers the VFS on first use and returns its name. */
const char *jobq__sqlite_vfs(void);

/* ---- file.c ---------------------------------------------------------------------------------- */

/* A file system type and its suitability for the database. */
typedef struct {
    const char *name, *advice; /* either may be NULL */
    uint32_t magic;
    int severity; /* severity of the finding; a problem prevents opening the store */
} jobq__sqlite_disk;
/* Returns the file system of the database's directory, or NULL with errno set. */
const jobq__sqlite_disk *jobq__sqlite_disk_of(const sqlite_store *store);

/* Validates the file before it is opened, and creates it if `create` is set. */
int jobq__sqlite_check_file(sqlite_store *store, bool create);
int jobq__sqlite_remember_file(sqlite_store *store);
bool jobq__sqlite_is_same_file(const sqlite_store *store); /* not deleted or replaced since */
int jobq__sqlite_file_error(int code, int flags, int native, const sqlite_store *store,
                            const char *what);

/* ---- statement.c ----------------------------------------------------------------------------- */

/* Returns the cached statement, preparing it on first use. Returns NULL with the error set. */
sqlite3_stmt *jobq__sqlite_prepare(sqlite_store *store, sqlite_statement which, const char *sql);
int jobq__sqlite_run(sqlite_store *store, sqlite3_stmt *stmt); /* executes and resets */
/* Runs a statement whose only parameter is a number, a job's seq or a worker's key. */
int jobq__sqlite_run_on(sqlite_store *store, sqlite_statement which, const char *sql, int64_t seq);
/* Runs a statement with two integer parameters. */
int jobq__sqlite_run_with(sqlite_store *store, sqlite_statement which, const char *sql,
                          int64_t first, int64_t second);
/* Returns 1 if a row is available; the caller must reset the statement later. Otherwise resets it
 * and returns 0 or an error. */
int jobq__sqlite_row(sqlite_store *store, sqlite3_stmt *stmt);
void jobq__sqlite_bind(sqlite3_stmt *stmt, int at, jobq_slice s); /* as text */
void jobq__sqlite_bind_blob(sqlite3_stmt *stmt, int at, jobq_slice s);
/* Copies a column into the batch. Returns false if out of memory. */
bool jobq__sqlite_copy(sqlite3_stmt *stmt, int column, jobq_batch *out, jobq_slice *to);
/* Reads the counters, fence, enqueued_at and deadline_base, starting at column `at`. The row of a
 * reserved job does not include the current delivery yet, so this adds it. */
void jobq__sqlite_read_counters(sqlite3_stmt *stmt, int at, bool held, jobq_record *r);
int jobq__sqlite_begin(sqlite_store *store);        /* takes the write lock */
int jobq__sqlite_begin_schema(sqlite_store *store); /* when there may be no tables yet */
/* Begins a transaction that defers checkpoints. Without `sync`, the commit also skips the fsync. */
int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync);
int jobq__sqlite_set_sync(sqlite_store *store, bool full);
/* Commits, or rolls back if rc is an error. Returns the final result. */
int jobq__sqlite_finish(sqlite_store *store, int rc);
/* Sets the last error from SQLite's and returns its code. */
int jobq__sqlite_fail(sqlite_store *store, const char *doing);
/* Looks up a queue's row id, inserting the queue if `add` is set. *key_out is 0 if not found. */
int jobq__sqlite_queue_key(sqlite_store *store, jobq_slice name, bool add, int64_t *key_out);

/* ---- stall.c --------------------------------------------------------------------------------- */

void jobq__sqlite_record_lock_timeout(sqlite_store *store, int64_t requested_us);
int jobq__sqlite_check_lock_wait(sqlite_store *store,
                                 int64_t requested_us);    /* in the transaction */
int jobq__sqlite_check_lock_duration(sqlite_store *store); /* before the commit */
/* Returns how much longer rescues are suspended after a stall, so that other workers can renew. */
int64_t jobq__sqlite_stall_grace_ms(const sqlite_store *store);

/* ---- schema.c -------------------------------------------------------------------------------- */

int jobq__sqlite_migrate(sqlite_store *store);
int jobq__sqlite_check_schema(sqlite_store *store);
/* Deletes planner statistics of the queue's tables. After a failure a later call tries again. */
void jobq__sqlite_discard_statistics(sqlite_store *store);
/* Migrates `db` to the current version. Returns an SQLite result code. */
int jobq__sqlite_run_migrations(sqlite3 *db, int from_version);

/* ---- the operations -------------------------------------------------------------------------- */

int jobq__sqlite_push(void *handle, jobq_push *items, size_t n);
int jobq__sqlite_exchange(void *handle, jobq_exchange *x);
/* Applies one settlement. Sets *notify if the job returns to its queue. */
int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *s, int64_t now_ms,
                        bool *notify);
int jobq__sqlite_next_due(sqlite_store *store, bool with_workers, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out);
int jobq__sqlite_drop_job(sqlite_store *store, int64_t seq);
/* Removes the job's ready, rescued or delayed entry. */
int jobq__sqlite_unschedule(sqlite_store *store, int64_t seq);
/* Deletes inconsistent ready and rescued entries in a separate transaction. Returns their
 * number. */
int jobq__sqlite_repair_entries(sqlite_store *store, const jobq_slice *queues, size_t n);
/* Does nothing if the entry is absent. */
int jobq__sqlite_add_history(sqlite_store *store, int64_t seq, jobq_slice entry);
int jobq__sqlite_schedule_ready(sqlite_store *store, int64_t seq, bool rescued);
int jobq__sqlite_schedule_delayed(sqlite_store *store, int64_t seq); /* until its available_at */
int jobq__sqlite_renew(void *handle, jobq_renewal *r);
int jobq__sqlite_deregister(void *handle, jobq_slice worker);
int jobq__sqlite_list_reserved(void *handle, jobq_slice worker, jobq_batch *out);
int jobq__sqlite_workers(void *handle, jobq_batch *out);
int jobq__sqlite_maintain(void *handle, jobq_maintenance *m);
typedef struct {
    int64_t key; /* 0: no record */
    bool alive, rescued;
} sqlite_worker;
int jobq__sqlite_worker(sqlite_store *store, jobq_slice id, sqlite_worker *out);
/* Creates the worker's record, or renews it if it has expired. A reservation needs a live
 * record. */
int jobq__sqlite_ensure_worker(sqlite_store *store, jobq_slice id, int64_t lease_ms,
                               sqlite_worker *worker);
int jobq__sqlite_wait(void *handle, const jobq_wait *w);
/* Returns 1 if a queue has a ready job. *due_out is the next delayed job's due time, or 0. */
int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count, int64_t *due_out,
                      int64_t *control_out);
void jobq__sqlite_wait_close(sqlite_store *store);
int jobq__sqlite_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out);
int jobq__sqlite_list(void *handle, jobq_list_params *l);
int jobq__sqlite_counts(void *handle, jobq_slice queue, jobq_counts *counts_out);
int jobq__sqlite_queues(void *handle, jobq_batch *out);
int jobq__sqlite_update_dead(void *handle, jobq_update_dead_params *m);
int jobq__sqlite_control(void *handle, jobq_control *c);
int jobq__sqlite_cancel(void *handle, jobq_cancel_params *c);
int jobq__sqlite_clear(void *handle, jobq_clear_params *c);
int jobq__sqlite_capacity(void *handle, jobq_capacity_params *l);
/* Takes one unit of the queue's capacity. Returns 1, 0 if the queue is full, or an error. */
int jobq__sqlite_claim_capacity(sqlite_store *store, int64_t queue);
int jobq__sqlite_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n);
int jobq__sqlite_read_metrics(void *handle, jobq_read_metrics_params *m);
int jobq__sqlite_audit(void *handle, jobq_audit *a);
int jobq__sqlite_diagnose(void *handle, jobq_diagnose_params *e);
int jobq__sqlite_execute_fenced(void *handle, jobq_fenced_params *e);
int jobq__sqlite_tx_statement(void *handle, jobq_tx_params *r);
/* Returns 1 if the guard is true, 0 if it is false, or an error. */
int jobq__sqlite_evaluate_guard(sqlite_store *store, const jobq_statement *guard);
/* Resolves a key conflict for JOBQ_DUPLICATE_REPLACE. Sets item->result and item->key_owner. */
int jobq__sqlite_replace(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms);
/* Inserts the job's row without scheduling it. Returns 1, 0 on a unique violation, or an error. */
int jobq__sqlite_add_job(sqlite_store *store, const jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms, bool successor);
/* Reads the control version. */
int jobq__sqlite_read_control(sqlite_store *store, int64_t *control_out);
/* Inserts a failure-hook job in the current transaction. Does nothing for NULL. */
int jobq__sqlite_add_failure_hook(sqlite_store *store, const jobq_push *hook, int64_t now_ms);

#endif
