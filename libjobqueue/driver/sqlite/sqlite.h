/* SPDX-License-Identifier: MIT
 *
 * The state and the helper functions that the files of the SQLite driver share. The driver
 * implements the operations of driver/interface.h. The SQL_* macros are the named queries and
 * constants in sql/queries/.
 *
 * Each job has a row in jobqueue_job, whose primary key is called `seq`. A waiting job also has an
 * index entry: a small row in jobqueue_ready, jobqueue_rescued, jobqueue_delayed or
 * jobqueue_blocked that gives its state and position (sql/schema.sql). A "rescued" job is ready
 * again because its worker's lease has expired. A "blocked" job waits for a concurrency or rate
 * limit.
 *
 * An integer parameter `seq`, `queue` or `worker` is the primary key of a job, queue or worker.
 * Unless stated otherwise, a function returns 0, or sets the last error and returns its code.
 */
#ifndef JOBQ_DRIVER_SQLITE_H
#define JOBQ_DRIVER_SQLITE_H

#include <sqlite3.h>
#include <sys/types.h>

#include "driver/sql/sql.h"
#include "driver/sqlite/sql/queries/common.sql.inc"
#include "util/clock.h"
#include "util/error.h"

/* STATEMENT_SLOTS, the size of a hash table, is a prime and more than twice the number of
 * queries. */
enum { STATEMENT_SLOTS = 389, CACHED_QUEUES = 32 };

/* The part of SQLite's extended result code that is the primary code, such as SQLITE_BUSY. */
enum { PRIMARY_CODE_MASK = 0xff };

typedef struct {
    const char *sql; /* NULL: the slot is free */
    sqlite3_stmt *stmt;
} sqlite_statement;

/* A cached queue id. Names of more than 128 bytes are not cached. */
typedef struct {
    int64_t id;
    size_t name_length;
    char name[129];
} sqlite_queue;

typedef struct sqlite_store {
    /* The list of open stores, for the fork handlers. `link` is the address of the pointer to this
     * one. */
    struct sqlite_store *next, **link;

    /* The database, its write-ahead log (WAL), the index of that log, and the reserve file (see
     * "Disk space" below). */
    char *path, *wal_path, *shm_path, *reserve_path, *directory;
    bool migrate, full_sync; /* options: create or upgrade the schema; fsync each commit */
    int64_t timeout_ms;
    char boot_id[37]; /* the UUID of the current boot; leases from earlier boots have expired */

    /* A `memory:` store has no files. Its data lasts as long as its connection. */
    bool in_memory;
    int64_t clock_offset_ms; /* how far a test has advanced the store's clock */

    sqlite3 *db;  /* NULL: not connected */
    dev_t device; /* with `inode`, detects that the file was replaced */
    ino_t inode;
    sqlite_statement statements[STATEMENT_SLOTS]; /* a hash table, keyed by the SQL's address */
    bool current_full_sync;                       /* the current value of PRAGMA synchronous */
    int64_t polled_data_version; /* PRAGMA data_version when a wait last checked the queues */

    /* Disk space. The reserve is a file that is deleted to make room on a full disk (space.c). */
    uint64_t free_bytes;        /* free disk space at the start of the write transaction */
    int wal_frames;             /* the length of the WAL after this connection's last commit */
    int reserve_checked_frames; /* wal_frames when the size of the reserve was last checked */

    /* The current call. */
    int in_use;          /* atomic: a call is in progress */
    bool broken;         /* drop the connection when the call ends */
    bool disk_full;      /* checkpoint when the call ends */
    int64_t deadline_us; /* monotonic */

    /* The current transaction. Queue ids are not cached longer, because unused queues are
     * deleted. */
    bool defer_checkpoint;      /* avoid a WAL checkpoint after the commit, to keep latency low */
    int64_t unlimited_queue_id; /* a queue that is known to have no capacity limit; 0 = none */
    sqlite_queue queue_cache[CACHED_QUEUES]; /* a ring buffer */
    size_t queue_cache_insertions;

    /* For detecting that the write lock was held for long (slow_lock.c). Monotonic; 0 = never. */
    int64_t lock_requested_us; /* when the first of several timed-out waits for the lock began */
    int64_t lock_acquired_us;  /* when the current transaction got the write lock */
    int64_t rescues_suspended_at_us; /* when such a delay last suspended rescues */

    int64_t cleanup_checked_us; /* when maintenance last looked for unused queues; monotonic */

    /* For jobq__sqlite_discard_statistics, which has work only after a schema change. */
    int64_t next_statistics_check_us; /* monotonic */
    int schema_cookie; /* PRAGMA schema_version at the last check; 0 = never, -1 = it failed */
} sqlite_store;

extern const jobq_driver jobq__sqlite_driver, jobq__sqlite_memory_driver;

/* Returns the store's Unix time. */
static inline int64_t jobq__sqlite_clock_ms(const sqlite_store *store)
{
    return jobq__clock_wall_ms() + store->clock_offset_ms;
}

/* ---- fork.c, call.c -------------------------------------------------------------------------- */

void jobq__sqlite_register(sqlite_store *store);   /* so that a fork closes its connection */
void jobq__sqlite_unregister(sqlite_store *store); /* also disconnects */
/* Every operation starts with enter, which connects if necessary and sets the deadline. If that
 * succeeds, the operation ends with leave, which returns `rc`. */
int jobq__sqlite_enter(sqlite_store *store);
int jobq__sqlite_leave(sqlite_store *store, int rc);

/* ---- file.c, vfs.c --------------------------------------------------------------------------- */

/* A file system type and its suitability for the database. */
typedef struct {
    const char *name, *advice; /* either may be NULL */
    uint32_t magic;            /* the type as statfs() reports it */
    int severity; /* as `jobqueue doctor` reports it; at "problem", the store does not open */
} sqlite_file_system;
/* Returns the file system of the database's directory, or NULL with errno set. */
const sqlite_file_system *jobq__sqlite_file_system(const sqlite_store *store);

/* Returns the permission bits that let everyone who can write to the store's directory use its
 * files too: 0060 for a directory with mode 0775. If the result is not 0, the optional *group_out
 * is the directory's group. */
mode_t jobq__sqlite_mode_for_directory_writers(const sqlite_store *store, gid_t *group_out);
/* Validates the file before it is opened, and creates it if `create` is set. */
int jobq__sqlite_prepare_file(sqlite_store *store, bool create);

/* Someone may delete or replace the file while it is open. The first function records which file is
 * at the path, and the second returns whether it is still there. */
int jobq__sqlite_remember_inode(sqlite_store *store);
bool jobq__sqlite_is_same_file(const sqlite_store *store);
/* Deletes the -wal and -shm files if their database was deleted, emptied or replaced. */
void jobq__sqlite_remove_orphaned_wal(const sqlite_store *store);

uint64_t jobq__sqlite_free_bytes(const sqlite_store *store); /* UINT64_MAX if unknown */
/* Returns the name of the driver's VFS (SQLite's file access layer), and registers it on first use.
 * Unlike the default VFS, it is safe beside another copy of SQLite in the same process. */
const char *jobq__sqlite_vfs(void);
/* Whether an open connection uses the -shm file for a database that is no longer at the path. */
bool jobq__sqlite_is_shm_of_other_file(const sqlite_store *store, ino_t database_inode);

/* ---- space.c --------------------------------------------------------------------------------- */

/* SQLite needs free space even to delete jobs. The "reserve file" occupies some space in advance,
 * and is deleted when the disk is nearly full. It has nothing to do with reserving jobs. */

/* Sets store->free_bytes, after deleting the reserve file if less than its size is free. */
void jobq__sqlite_free_reserved_space_if_low(sqlite_store *store);
/* Creates or enlarges the reserve file if the disk has room for it. Errors are ignored. */
void jobq__sqlite_grow_reserve_file(sqlite_store *store);
/* Called before the commit of a transaction that adds work. Fails if it leaves too little room. */
int jobq__sqlite_require_disk_space(sqlite_store *store);

/* ---- error.c: each function sets the last error and returns its code ------------------------- */

/* Translates the connection's last error. `activity` is a phrase such as "pushing a job". */
int jobq__sqlite_error(sqlite_store *store, const char *activity);
/* Reports "sqlite: PATH: problem". `code` is a JOBQ_E* value, `flags` may include JOBQ__RETRYABLE,
 * and `native` is the underlying error number. */
int jobq__sqlite_file_error(int code, int flags, int native, const sqlite_store *store,
                            const char *problem);
/* Reports that the file was deleted or replaced, and marks the connection as broken. */
int jobq__sqlite_file_replaced_error(sqlite_store *store, int native);
int jobq__sqlite_constraint_error(void); /* an insert violated an index that is not the driver's */

/* ---- statement.c ----------------------------------------------------------------------------- */

/* The values of a query's parameters, in the order of its `params` line. Surplus values are
 * ignored. Strings and blobs are not copied. */
typedef struct {
    const jobq_param *values;
    int count;
} sqlite_args;
#define ARGS(...)                                     \
    ((sqlite_args){(const jobq_param[]){__VA_ARGS__}, \
                   sizeof((const jobq_param[]){__VA_ARGS__}) / sizeof(jobq_param)})
#define NO_ARGS ((sqlite_args){NULL, 0})
#define INTEGER(value) jobq__sql_integer(value)
#define STRING(slice) jobq__sql_string(slice)
#define BLOB(slice) jobq__sql_blob(slice)
/* Leases are timed by the uptime, which never jumps. A query therefore needs these two parameters
 * to decide whether a lease has expired (lease.c). */
#define BOOT_AND_UPTIME(store) jobq__sqlite_boot_id(store), INTEGER(jobq__clock_boot_ms())

static inline jobq_param jobq__sqlite_boot_id(const sqlite_store *store)
{
    return STRING(jobq__slice_text(store->boot_id));
}

typedef struct {
    jobq__sql_rows base; /* lets the code that all SQL drivers share read the rows */
    sqlite_store *store;
    sqlite3_stmt *stmt; /* NULL if the query could not be prepared */
} sqlite_rows;

/* Starts a query, which is prepared on first use. `sql` must be static. Errors are reported by
 * jobq__sqlite_next, which returns 1 for a row and 0 after the last one. Every query must be ended
 * with jobq__sqlite_end_query, which returns `rc`. */
sqlite_rows jobq__sqlite_query(sqlite_store *store, const char *sql, sqlite_args args);
int jobq__sqlite_next(sqlite_rows *rows);
int jobq__sqlite_end_query(sqlite_rows *rows, int rc);

/* Reads the first `count` columns of the first row. Returns 1, an error, or 0 if there is no row,
 * which leaves `values` unchanged. */
int jobq__sqlite_select(sqlite_store *store, const char *sql, sqlite_args args, int64_t *values,
                        int count);
/* Like jobq__sqlite_select for one column, but returns 0 whether or not there is a row. */
int jobq__sqlite_select_integer(sqlite_store *store, const char *sql, sqlite_args args,
                                int64_t *value);
/* Copies the first value into the batch. *value is absent if there is no row. */
int jobq__sqlite_select_bytes(sqlite_store *store, const char *sql, sqlite_args args,
                              jobq_batch *out, jobq_slice *value);
/* Runs a statement whose rows, if any, are not needed. */
int jobq__sqlite_execute(sqlite_store *store, const char *sql, sqlite_args args);
/* Runs a statement without caching it, and copies its first value to `out`, which stays unchanged
 * if there is none. Returns an SQLite result code and does not set the last error. */
int jobq__sqlite_select_once(sqlite_store *store, const char *sql, char *out, size_t size);
/* Copies a column into the batch. Returns false if out of memory. */
bool jobq__sqlite_copy(sqlite3_stmt *stmt, int column, jobq_batch *out, jobq_slice *to);
/* Frees the cached prepared statements. */
void jobq__sqlite_finalize_statements(sqlite_store *store);

/* ---- transaction.c --------------------------------------------------------------------------- */

int jobq__sqlite_begin(sqlite_store *store);        /* takes the write lock */
int jobq__sqlite_begin_read(sqlite_store *store);   /* takes no lock */
int jobq__sqlite_begin_schema(sqlite_store *store); /* when there may be no tables yet */
/* Begins a transaction that defers checkpoints. Without `sync`, the commit also skips the fsync. */
int jobq__sqlite_begin_low_latency(sqlite_store *store, bool sync);
/* Commits, or rolls back if `rc` is an error. Returns the final result. */
int jobq__sqlite_end_transaction(sqlite_store *store, int rc);
/* For an operation that is one transaction: enter and begin, then end it and leave. */
int jobq__sqlite_enter_transaction(sqlite_store *store);
int jobq__sqlite_leave_transaction(sqlite_store *store, int rc);
/* Sets PRAGMA synchronous to FULL or NORMAL. */
int jobq__sqlite_set_sync(sqlite_store *store, bool full);

/* ---- slow_lock.c ----------------------------------------------------------------------------- */

/* While one process holds the write lock, no worker can renew its lease, so healthy workers could
 * appear dead. These three functions measure how long the lock was held, and extend the leases
 * after a long delay. `requested_us` is when the caller began to wait for the lock. */
void jobq__sqlite_on_lock_failed(sqlite_store *store, int64_t requested_us);
int jobq__sqlite_on_lock_acquired(sqlite_store *store, int64_t requested_us); /* after BEGIN */
int jobq__sqlite_before_lock_release(sqlite_store *store);                    /* before COMMIT */
/* Returns how much longer rescues are suspended, so that the delayed workers can renew. */
int64_t jobq__sqlite_rescue_suspended_ms(const sqlite_store *store);

/* ---- schema.c -------------------------------------------------------------------------------- */

/* Creates or upgrades the tables, if necessary. */
int jobq__sqlite_migrate(sqlite_store *store);
/* Fails if this library cannot use the schema's version. */
int jobq__sqlite_check_schema(sqlite_store *store);
/* Deletes what an application's ANALYZE has recorded about the queue's tables. Their sizes vary so
 * fast that statistics mislead the query planner. After a failure, a later call tries again. */
void jobq__sqlite_discard_statistics(sqlite_store *store);
/* For `jobqueue doctor`: returns 1 if the schema is current. Otherwise it adds a finding to the
 * report and returns 0, or returns an error. */
int jobq__sqlite_diagnose_version(sqlite_store *store, jobq_diagnose_params *report);

/* ---- job.c: helpers that several operations share -------------------------------------------- */

/* Looks up a queue's id, inserting the queue if `create` is set. *id_out is 0 if not found. */
int jobq__sqlite_queue_id(sqlite_store *store, jobq_slice name, bool create, int64_t *id_out);

/* The table of a new index entry. ENTRY_READY selects jobqueue_blocked instead for a job that has
 * yet to pass its limits. */
typedef enum { ENTRY_READY, ENTRY_RESCUED, ENTRY_DELAYED } sqlite_entry;
int jobq__sqlite_add_index_entry(sqlite_store *store, int64_t seq, sqlite_entry entry);
int jobq__sqlite_remove_index_entry(sqlite_store *store, int64_t seq);
/* Makes a job ready or blocked if it is delayed. */
int jobq__sqlite_end_delay(sqlite_store *store, int64_t seq, int64_t now_ms);
int jobq__sqlite_delete_waiting_job(sqlite_store *store, int64_t seq); /* with its index entry */

/* Appends an entry to the job's history, and trims that. Does nothing if entry.p is NULL. */
int jobq__sqlite_add_history(sqlite_store *store, int64_t seq, jobq_slice entry);
/* Gives up the job's unique key, so that another job can have it. */
int jobq__sqlite_release_unique_key(sqlite_store *store, int64_t seq);
/* Deletes a job that has no index entry. If it belongs to a batch or chain, `event` and `data` (its
 * result, or NO_DATA) are reported in the journal, which is described below. */
int jobq__sqlite_delete_job(sqlite_store *store, int64_t seq, jobq_job_event event,
                            jobq_slice data);
#define NO_DATA jobq__slice(NULL, 0)

/* ---- journal.c ------------------------------------------------------------------------------- */

/* The journal is a queue's log of job events. The "coordinator", which is library code that workers
 * take turns to run, reads it to apply limits and to advance batches and chains.
 *
 * A job that has a group, such as a customer, is blocked until the coordinator "admits" it. Its
 * admission flags (JOBQ_ADMISSION_*) then say how it counts against the limits. */

/* A change to a job that the coordinator must know about. */
typedef struct {
    /* An admitted job's flags become (flags & kept_flags) | added_flags. */
    uint8_t kept_flags, added_flags;
    jobq_job_event event; /* such as done or dead; reported only for jobs of batches and chains */
    jobq_slice data;      /* the job's result, with JOBQ_JOB_EVENT_DONE */
    bool is_deletion;     /* the job's row is about to be deleted and need not be updated */
} sqlite_change;
/* Updates the admission flags and writes the journal entry, if there is anything to report. Call it
 * before a job is marked as done, and after it is marked as dead. */
int jobq__sqlite_journal_change(sqlite_store *store, int64_t seq, sqlite_change change);
/* Clears the job's admission flags. If it had any, tells the coordinator that the job no longer
 * counts against the limits of its group. */
int jobq__sqlite_revoke_admission(sqlite_store *store, int64_t seq);
/* If the system clock was set back, raises available_at of jobs that are about to be blocked, so
 * that they do not overtake the blocked jobs of their group. */
int jobq__sqlite_keep_group_order(sqlite_store *store, int64_t first_seq, int64_t last_seq);
/* Makes a job wait until the coordinator admits it. */
int jobq__sqlite_block(sqlite_store *store, int64_t seq); /* the job must have a group */
/* Lets up to admission->count blocked jobs of a group run. */
int jobq__sqlite_admit(sqlite_store *store, int64_t queue, const jobq_admission *admission,
                       int64_t now_ms);

/* Reads the oldest journal entries, and the number of newly blocked jobs in each group. */
int jobq__sqlite_read_journal(sqlite_store *store, int64_t queue, jobq_kv_read *params);
/* Deletes the journal entries that the coordinator has processed, and appends its new ones. */
int jobq__sqlite_update_journal(sqlite_store *store, int64_t queue, const jobq_kv_commit *commit);

/* ---- parts of pushing and changing jobs ------------------------------------------------------ */

/* push.c. Inserts the job's row without an index entry. Returns 1, or 0 on a unique violation.
 * `key_state` says whether the job has its unique key (SQL_KEY_OWNED) or waits for another job to
 * release it (SQL_KEY_AWAITED). */
int jobq__sqlite_insert_job(sqlite_store *store, const jobq_push *item, int64_t queue,
                            int64_t due_ms, int64_t now_ms, int key_state);
/* push.c. Inserts the job that runs a dead job's `failed` callback, in the current transaction.
 * Does nothing for NULL. */
int jobq__sqlite_add_failure_hook(sqlite_store *store, const jobq_push *hook, int64_t now_ms);
/* push.c. Pushes jobs in the current transaction. */
int jobq__sqlite_push_all(sqlite_store *store, jobq_push *items, size_t count, int64_t now_ms);
/* lanes.c. Moves a job to another list of blocked jobs (a lane), unless it has changed since the
 * coordinator read it. */
int jobq__sqlite_move_to_lane(sqlite_store *store, int64_t queue, const jobq_move *move);
/* unique.c. Pushes an item that is to replace the job with the same unique key. That job is
 * overwritten, or if it has started, the item waits for it. Sets the item's output fields. */
int jobq__sqlite_replace(sqlite_store *store, jobq_push *item, int64_t queue, int64_t due_ms,
                         int64_t now_ms);
/* attachments.c. Attachments are a job's key-value pairs, such as its intermediate results. The
 * job's row must still exist. */
int jobq__sqlite_delete_attachments(sqlite_store *store, int64_t seq);
/* attachments.c. Deletes any attachments of the job `seq`, and runs `sql` on the job. `sql` must
 * match only a job without attachments. It is tried first, so most jobs need just one statement. */
int jobq__sqlite_delete_attachments_and_execute(sqlite_store *store, const char *sql, int64_t seq);
/* capacity.c. Takes one unit of the queue's capacity. If the queue is full and `force` is not set,
 * returns JOBQ_EFULL without setting the last error. */
int jobq__sqlite_take_capacity(sqlite_store *store, int64_t queue, bool force);

/* ---- parts of a worker's operations ---------------------------------------------------------- */

/* An "exchange" is a worker's main transaction. It settles finished jobs (records their outcomes)
 * and reserves new ones. */

/* lease.c. What the store knows about a worker. */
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

/* reserve.c. Reserves up to exchange->want jobs for the worker. */
int jobq__sqlite_reserve(sqlite_store *store, jobq_exchange *exchange, sqlite_worker *worker);
/* settle.c. Stores one job's outcome. If the worker no longer holds the job, it only sets
 * settlement->result to JOBQ_ELEASE. */
int jobq__sqlite_settle(sqlite_store *store, int64_t worker, jobq_settlement *settlement,
                        int64_t now_ms);
/* queue_state.c. Fills exchange->status, which says for which queues the coordinator must run.
 * `reserved` is the number of jobs that the exchange has reserved. */
int jobq__sqlite_read_queue_statuses(sqlite_store *store, jobq_exchange *exchange, size_t reserved);
/* control.c. Reads the counter by which workers notice pauses, restarts and cancel requests. */
int jobq__sqlite_control_version(sqlite_store *store, int64_t *version_out);
/* maintain.c. Ends the delay of up to params->limit due jobs. Counts them in params->handled. */
int jobq__sqlite_promote_due_jobs(sqlite_store *store, jobq_maintenance *params);
/* maintain.c. Finds when the next delay, retention or (optionally) lease ends; 0 = never. The lease
 * of the worker with the key `except_worker` is ignored. */
int jobq__sqlite_next_due(sqlite_store *store, bool include_leases, int64_t except_worker,
                          int64_t now_ms, int64_t *due_out);
/* reserve.c. Deletes the ready and rescued entries that are duplicates or do not match their job,
 * in a transaction of its own. */
int jobq__sqlite_delete_stale_entries(sqlite_store *store, const jobq_slice *queues, size_t count);

/* wait.c. Returns 1 if a queue has a ready job, or with `include_coordinator` if the coordinator
 * must run for it. *due_out is the next due time; 0 = none. */
int jobq__sqlite_poll(sqlite_store *store, const jobq_slice *queues, size_t count,
                      bool include_coordinator, int64_t *due_out, int64_t *control_version_out);

/* ---- the operations of jobq_driver, which driver/interface.h documents ----------------------- */

bool jobq__sqlite_can_persist(void *store);
int jobq__sqlite_count_backlog(void *store, jobq_backlog_page *page);
int jobq__sqlite_deferred_queues(void *store, jobq_batch *out);
int jobq__sqlite_diagnose(void *store, jobq_diagnose_params *report);
int jobq__sqlite_label_writes(void *store, int64_t label);
int jobq__sqlite_undo_writes(void *store, int64_t label);
extern const jobq_tx_dialect jobq__sqlite_tx_dialect;
int jobq__sqlite_tx_statement(void *store, jobq_tx_params *params);

/* Declares jobq__sqlite_NAME for each operation that all drivers have. */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, sqlite)

#endif
