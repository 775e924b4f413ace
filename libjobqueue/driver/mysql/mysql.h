/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the driver for MariaDB and MySQL. A job is one row of jobqueue_job from its
 * push to its deletion, and `seq` is its primary key. sql/schema.sql describes the tables, and the
 * SQL_* macros are generated from sql/queries/. Unless stated otherwise, a function returns 0 or a
 * negative error code.
 *
 * The header has the state of a connection (mysql_store), then a section for each topic with the
 * helpers that the driver's files share, and finally the entry points that the library calls.
 *
 * A worker's main call is the "exchange", which settles its finished jobs (stores their outcomes)
 * and reserves new ones. Workers also take turns to run the "coordinator", which applies limits,
 * fires schedules and advances batches and chains (doc/internals/coordination.md).
 */
#ifndef JOBQ_DRIVER_MYSQL_H
#define JOBQ_DRIVER_MYSQL_H

#include <string.h>

#include "driver/mysql/client/client.h"
#include "driver/schema.h"
#include "util/buf.h"
#include "util/error.h"

enum { MYSQL_MAX_BATCH = 1024 };
/* The coordinator keeps its state in a key-value table. A statement names at most this many keys,
 * and thus stays below 256 KiB. */
enum { MYSQL_KEYS_PER_QUERY = 256 };

typedef struct {
    size_t length;
    char name[130]; /* includes the prefix byte of an internal queue and a NUL */
} mysql_queue;

/* One connection to the database, and what the driver remembers between calls. Fields that end in
 * _us are times on the monotonic clock. */
struct mysql_store {
    const jobq_driver_config *config;
    const char *socket; /* Unix socket path; NULL for TCP */
    const char *database;
    bool tls;

    /* The connection. */
    MYSQL *db; /* NULL: not connected */
    mysql_statement *statements;
    int64_t last_used_us;
    int64_t max_packet;      /* the server's max_allowed_packet */
    int64_t server_start_ms; /* on the server's clock; 0 = not read yet */
    int64_t server_id;       /* distinguishes servers behind the same address */
    int64_t session;         /* CONNECTION_ID(); 0 = unknown */
    jobq__schema schema;     /* valid if schema_is_cached */
    bool schema_is_cached;   /* the schema version was read on this connection */
    bool no_wait;            /* statements fail instead of waiting for a row lock */
    bool supports_compound;  /* compound statements (BEGIN ... END) */
    bool supports_bulk;      /* bulk execution (client/bulk.c) */
    bool has_routines;       /* the stored procedures exist */
    bool use_push_function;  /* applications can push with a stored function instead of CALL */
    /* innodb_snapshot_isolation has made a statement fail, so the next connection turns it off. */
    bool hit_snapshot_conflict;
    struct {
        int64_t session; /* 0 = none */
        int64_t server_id, server_start_ms;
    } abandoned; /* a dropped connection whose statement may still be executing */

    /* Each call of the driver is an "operation", which is attempted again after a transient error
     * (jobq__mysql_run_operation). These fields describe the current attempt. */
    int64_t deadline_us;
    jobq_batch scratch;  /* temporary memory, freed when the attempt ends */
    size_t matched_rows; /* by the last write */
    int64_t insert_id;   /* LAST_INSERT_ID() of the last write */
    bool timed_out;      /* the deadline passed while waiting for the server */
    bool broken;         /* drop the connection when the attempt ends */
    bool should_retry;   /* the last error is transient, such as a deadlock */
    bool was_connected;  /* the connection was already open when the attempt began */
    bool in_transaction;
    bool has_short_timeout; /* jobq__mysql_begin_short has lowered wait_timeout */
    /* If the connection breaks during a statement that commits, its outcome is unknown. */
    bool in_doubt;       /* such a statement is under way */
    bool report_unknown; /* the caller wants JOBQ_EUNKNOWN in that case */
    jobq__buf journal;   /* job events that the commit will insert (journal.c) */

    /* Reserving and polling. */
    size_t reserved_count;    /* by the last exchange */
    bool contended;           /* the last exchange met jobs that others had locked */
    int64_t poll_interval_ms; /* grows while idle */
    int64_t last_active_us;   /* when an exchange last settled or reserved a job */
    struct {
        int64_t at_us;                      /* 0 = jobs may be ready */
        uint64_t queues_hash;               /* identifies the queues that were empty */
        int64_t due_in_ms, control_version; /* as in mysql_poll */
    } found_empty; /* the last exchange found no ready jobs, so a wait can skip its first poll */

    /* Which queues have a capacity, a maximum number of jobs. The database has a version number for
     * the capacities, and the INSERT of a push fails if the cached version is out of date. */
    struct {
        jobq__buf queues;     /* a mysql_queue for each queue that has a capacity, sorted by name */
        int64_t version;      /* as read when the cache was loaded */
        int64_t validated_us; /* when a push last validated the cache */
    } capacity_cache;
    int64_t last_repair_us; /* when maintenance last looked for orphaned jobs (maintain.c) */
    int64_t compact_at_ms;  /* monotonic; when jobq__mysql_compact_all_deltas is next due */
};

/* Increments a job's counter without overflow, exactly as the queries do. */
static inline int64_t saturating_increment(int64_t value)
{
    return value < INT64_MAX ? value + 1 : value;
}

/* ---- the connection (connect.c, server.c) ---------------------------------------------------- */

/* The server closes a session that is silent for this long, which releases the row locks of a
 * client that vanished in a transaction. */
enum { MYSQL_SERVER_IDLE_S = 300 };

/* Connects, unless the current connection is still usable. */
int jobq__mysql_connect(mysql_store *store);
void jobq__mysql_disconnect(mysql_store *store);
/* Returns how many seconds a statement may wait for a row lock. */
int jobq__mysql_lock_timeout_s(const mysql_store *store);

/* Fails unless the server is at least MariaDB 10.6 or MySQL 8. */
int jobq__mysql_check_server_version(const char *version);
/* Sets store->server_start_ms. Queries that check leases need it, because after a restart of the
 * server every worker gets a full lease period to reconnect. */
int jobq__mysql_load_server_start(mysql_store *store);
/* A connection that is dropped during a statement is recorded. The next connection kills that
 * session first, so that the old statement cannot take effect later. */
void jobq__mysql_remember_broken_session(mysql_store *store);
int jobq__mysql_kill_abandoned_session(mysql_store *store);

/* ---- operations and transactions (operation.c) ----------------------------------------------- */

/* The flags of jobq__mysql_run_operation. */
enum {
    MYSQL_AUTOCOMMIT = 0,         /* no flags */
    MYSQL_ANY_SCHEMA = 1,         /* the tables may be absent or of another version */
    MYSQL_TRANSACTION = 2,        /* wrap the work in a transaction */
    MYSQL_REPORT_UNKNOWN = 4,     /* report a lost reply to a write as JOBQ_EUNKNOWN */
    MYSQL_NEEDS_SERVER_START = 8, /* the work uses store->server_start_ms */
    MYSQL_FEW_RETRIES = 16        /* stop retrying after a few milliseconds; for store->no_wait */
};
/* Connects if necessary and calls `work`, retrying transient errors until the deadline. An open
 * transaction is committed on success and rolled back on failure. A positive result of `work`
 * counts as success and is returned as 0. */
int jobq__mysql_run_operation(mysql_store *store, int flags,
                              int (*work)(mysql_store *store, void *context), void *context);
/* An operation that consists of one query. `read` is NULL if the query has no result. */
int jobq__mysql_run_query_operation(mysql_store *store, const char *sql, const mysql_arg *args,
                                    int (*read)(jobq__sql_rows *, jobq_batch *), jobq_batch *out);
/* Moves the deadline to read_timeout from now, for operations that execute many statements. */
void jobq__mysql_restart_deadline(mysql_store *store);

int jobq__mysql_begin(mysql_store *store); /* does nothing if a transaction is open */
/* Starts a transaction that the server rolls back if this process is silent for a few seconds. Use
 * it for locks that a whole queue depends on, so that a frozen process cannot keep them. */
int jobq__mysql_begin_short(mysql_store *store);
int jobq__mysql_commit(mysql_store *store); /* first inserts the events in store->journal */
void jobq__mysql_roll_back(mysql_store *store);

/* ---- tables and stored routines (schema.c) --------------------------------------------------- */

enum { MYSQL_TABLE_COUNT = 12 };
#define PROCEDURES_MISSING \
    "the stored procedures for transactional statements (jobqueue_push, jobqueue_done) are missing"
#define PROCEDURES_ADVICE \
    "grant CREATE ROUTINE, ALTER ROUTINE and EXECUTE on the database, and run `jobqueue migrate`"

/* Reads max_allowed_packet, the connection and server ids, and the schema version. */
int jobq__mysql_read_server_info(mysql_store *store);
int jobq__mysql_check_schema(mysql_store *store); /* fails unless the schema is usable */
const char *jobq__mysql_table_name(size_t index); /* index < MYSQL_TABLE_COUNT */

/* Applications call the stored routines to push or complete a job in their own transaction. */
int jobq__mysql_has_procedures(mysql_store *store);  /* 1, 0 or an error */
int jobq__mysql_create_routines(mysql_store *store); /* as far as the user's privileges allow */

/* ---- inserting a job (push.c) ---------------------------------------------------------------- */

/* Fills in the parameters of the insert_* queries. */
enum { MYSQL_JOB_ARG_COUNT = 15 };
void jobq__mysql_job_args(const mysql_store *store, const jobq_push *item, mysql_arg *args);
/* Handles a failed INSERT. If it failed because the cached capacities were stale, reloads them and
 * marks the operation for a retry. Returns the error. */
int jobq__mysql_handle_insert_error(mysql_store *store, int error);
/* Returns the size of the largest job that a server with this max_allowed_packet can store. */
int64_t jobq__mysql_max_job_bytes(int64_t max_packet);
/* If the item's id is in use, sets its result to JOBQ_EEXISTS and returns 1. If the id belongs to a
 * finished job whose retention has ended, deletes that job instead. */
int jobq__mysql_reject_or_free_id(mysql_store *store, jobq_push *item);
/* Inserts failure-hook jobs, which run the application's `failed` callback for a dead job, in the
 * current transaction. */
int jobq__mysql_push_failure_hooks(mysql_store *store, jobq_push *hooks, size_t count);

/* ---- unique jobs (unique.c) ------------------------------------------------------------------ */

/* One job at a time owns a unique key. A push can replace that owner, as in debouncing. If the
 * owner is already running, the new job becomes its "successor", and waits for the key. */

/* Replaces the job that owns the item's unique key. Returns 1 after setting item->result, or 0 if
 * the key is free. `has_capacity` says whether the queue can take another job. */
int jobq__mysql_replace(mysql_store *store, jobq_push *item, bool has_capacity);
/* Passes a unique key that the current transaction has released to its successor, if any. Unless
 * next_due is NULL, lowers *next_due to the successor's due time. */
int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *next_due);
/* Passes keys to successors whose owner is gone, for example after a manual DELETE. */
void jobq__mysql_repair_successors(mysql_store *store);

/* ---- bulk pushes and a queue's capacity (push.c, capacity.c) --------------------------------- */

/* Counting a queue for every push would be slow. A push to a queue with a capacity therefore
 * inserts a "size delta", a row with the number of jobs that it has added. The last count plus the
 * deltas is an estimate of the queue's size. Compaction replaces the deltas by a new count. */

/* The unused capacity of a queue during one push. */
typedef struct {
    jobq_slice queue;
    int64_t remaining;
    int64_t added;         /* jobs added by this push */
    bool needs_compaction; /* the queue's size deltas should be compacted */
} mysql_quota;

/* The jobs of one push. */
typedef struct {
    jobq_push *items;
    size_t count;
    bool fail_if_oversized; /* an oversized job is an error, and not just that item's result */
    /* Look up each unique key before the INSERT, and report a conflict at once. Otherwise, if an
     * application has completed the key's owner in a transaction that is still open, the INSERT
     * waits for that transaction. */
    bool check_keys_first;
    mysql_quota *quotas; /* one for each queue in the batch that has a capacity */
    size_t quota_count;
} mysql_push_batch;
/* Stores the jobs, in the current transaction if there is one. After the operation, pass its result
 * to jobq__mysql_end_push, which frees the quotas. */
int jobq__mysql_push_batch(mysql_store *store, mysql_push_batch *batch);
void jobq__mysql_end_push(mysql_store *store, mysql_push_batch *batch, int rc);

/* These three read, fill and empty store->capacity_cache. */
bool jobq__mysql_has_capacity_limit(const mysql_store *store, jobq_slice queue);
int jobq__mysql_load_capacities(mysql_store *store);
void jobq__mysql_clear_capacities(mysql_store *store);
/* Sets quota->remaining. Counts the queue's jobs if the estimate is less than `needed`. */
int jobq__mysql_read_quota(mysql_store *store, int64_t needed, mysql_quota *quota);
/* Records quota->added as a size delta. Must run in the transaction that inserts the jobs. */
int jobq__mysql_add_size_delta(mysql_store *store, const mysql_quota *quota);
/* These run as operations of their own. Compaction is an optimization, so errors are ignored. */
void jobq__mysql_compact_deltas(mysql_store *store, jobq_slice queue);
void jobq__mysql_compact_all_deltas(mysql_store *store);

/* ---- values stored with a job (attachments.c) ------------------------------------------------ */

/* Deletes the named values that are stored with a job, such as the results of its steps, and keeps
 * the job. The current transaction must have locked the job. */
int jobq__mysql_delete_attachments(mysql_store *store, int64_t seq);

/* ---- jobs that wait for limits (lanes.c) ----------------------------------------------------- */

/* Jobs that wait for different limits are kept in separate waiting lines, called lanes. This moves
 * jobs between lanes in the current transaction, and skips those that are locked or changed. */
int jobq__mysql_move_jobs(mysql_store *store, jobq_slice queue, const jobq_move *moves,
                          size_t count);

/* ---- job events for the coordinator (journal.c) ---------------------------------------------- */

/* The journal is a table of job events, from which the coordinator learns what has happened. Each
 * entry is written in the same transaction as the change that it reports.
 *
 * For example, a job is pushed for a group, such as a tenant, that has a concurrency limit. The job
 * is "blocked" at first, and an entry reports its "arrival". When the limit allows, the coordinator
 * "admits" the job, which makes it ready. When the job ends, another entry reports the end of its
 * admission, so that the coordinator can admit the next job. */

/* What the journal needs to know about a job. The slices are in store->scratch. */
typedef struct {
    jobq_slice queue, id, group, header;
    uint8_t admission; /* JOBQ_ADMISSION_*: how the job counts against limits */
    bool journaled;    /* its end must be reported, for example to its batch */
} mysql_journal_job;
/* Fills *out from a row that has the SQL fragment {journal_columns} from the column `first` on. */
int jobq__mysql_read_journal_job(mysql_store *store, const jobq__sql_rows *row, int first,
                                 mysql_journal_job *out);

/* These add entries to the current transaction. The slices must stay valid until its commit, which
 * also reports a failed allocation. The job's row must be locked. */
void jobq__mysql_journal_add(mysql_store *store, jobq_slice queue, jobq_journal_entry entry);
/* Reports up to two things about the job:
 * - change.event, such as its end, if the job is `journaled`;
 * - change.new_admission, if that differs from job->admission, which is then updated. */
void jobq__mysql_journal_change(mysql_store *store, mysql_journal_job *job,
                                jobq_journal_entry change);
/* Reports that the job no longer counts against the limits of its group. */
void jobq__mysql_journal_end_admission(mysql_store *store, mysql_journal_job *job);
/* Reports that a job has become blocked. */
void jobq__mysql_journal_arrival(mysql_store *store, jobq_slice queue, jobq_slice group,
                                 jobq_slice id);
/* Reports that a job is due, for example for its retry. A job with a group must then pass its
 * limits again, so it loses its admission and becomes blocked. */
void jobq__mysql_journal_available(mysql_store *store, mysql_journal_job *job);
/* Queries which of the jobs are blocked, and reports their arrival. Use it if only the server's
 * clock decides whether a job has become blocked or is still delayed. */
int jobq__mysql_journal_if_blocked(mysql_store *store, const jobq_slice *ids, size_t count);
/* These lock the jobs and report what the caller is about to do: make due jobs available, or delete
 * dead jobs whose retention has ended. */
int jobq__mysql_journal_promotions(mysql_store *store, const int64_t *seqs, size_t count);
int jobq__mysql_journal_expiries(mysql_store *store, const int64_t *seqs, size_t count);

/* Whether the current transaction has entries for the queue that are not flushed (inserted) yet. */
bool jobq__mysql_journal_is_pending(const mysql_store *store, jobq_slice queue);
int jobq__mysql_flush_journal(mysql_store *store);
/* These read entries for the coordinator, and delete the entries that it has processed. */
int jobq__mysql_read_journal(mysql_store *store, jobq_kv_read *request);
int jobq__mysql_delete_entries(mysql_store *store, const jobq_kv_commit *commit);
/* Returns an error that makes jobq__mysql_run_operation start again. A read that takes several
 * queries calls this if another process has deleted rows between them. */
int jobq__mysql_fail_and_retry_read(mysql_store *store);

/* ---- checking for work (status.c, wait.c, watch.c) ------------------------------------------- */

/* An overview that one query reads before an exchange, or before maintenance (making delayed jobs
 * ready and recovering the jobs of dead workers). It shows which further statements are needed. */
typedef struct {
    int64_t now_ms;
    int64_t worker;            /* key of the worker's record, 0 = none */
    bool lease_valid;          /* the worker's lease has not expired */
    bool any_rescued;          /* jobs of a worker whose lease expired are ready again */
    bool any_ready;            /* in the requested queues */
    bool ready_checked;        /* any_ready is valid */
    int64_t next_due;          /* earliest due or expiry time of a job; 0 = none */
    int64_t next_lease_expiry; /* earliest lease expiry of another worker; 0 = none */
    int64_t control_version;   /* a counter of pauses, restarts and cancel requests */
} mysql_status;
/* Fills *out for the exchange's worker and queues. The same query can also tell when the
 * coordinator has work in each queue. That goes into the array exchange->status, unless it is
 * NULL. */
int jobq__mysql_read_status(mysql_store *store, const jobq_exchange *exchange, bool check_ready,
                            mysql_status *out);
/* Does the same from the result of a query that the caller has run. `rows` must be at its first
 * row, in which the status starts at the column `first`. */
void jobq__mysql_read_status_rows(jobq__sql_rows *rows, int first, const jobq_exchange *exchange,
                                  bool ready_checked, mysql_status *out);

/* Packs queue names into one query parameter, a JSON array of hexadecimal strings: a and bc become
 * ["61","6263"]. An empty list gets one empty name, so that a join with it still has a row. */
int jobq__mysql_format_queue_list(mysql_store *store, const jobq_slice *queues, size_t count,
                                  jobq_slice *list_out);
/* Formats the exchange's queues in that way. The list is NULL if exchange->status is not wanted. */
int jobq__mysql_format_coordinator_list(mysql_store *store, const jobq_exchange *exchange,
                                        jobq_slice *list_out);

/* What an idle worker learns from one poll of its queues. */
typedef struct {
    bool any_ready;
    bool any_coordinator_due; /* the coordinator has work in one of the queues */
    int64_t due_in_ms;        /* of the next delayed job, -1 = none */
    int64_t control_version;  /* as in mysql_status */
} mysql_poll;
int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            mysql_poll *out);
/* Finds out which of very many queues have work (watch.c). `context` is a jobq_watch, which has the
 * names and receives the answer. */
int jobq__mysql_find_work(mysql_store *store, void *context);

/* Notes in a queue's status that the coordinator has work there now. */
static inline void mark_due(jobq_queue_status *status, int64_t now_ms)
{
    jobq__keep_earliest(&status->due_at_ms, now_ms);
}

/* Remembers whether an exchange found the queues empty, so that a wait immediately after it can
 * skip its first poll. `active` says that it settled or reserved jobs. */
void jobq__mysql_prepare_next_wait(mysql_store *store, const jobq_exchange *exchange, int rc,
                                   bool active);

/* ---- workers and the history of attempts (lease.c, history.c) -------------------------------- */

/* Creates the worker's record, or restarts its lease if it has expired. */
int jobq__mysql_ensure_worker(mysql_store *store, jobq_slice id, int64_t lease_ms,
                              mysql_status *status);

/* Appends `entry` to a job's history of attempts, by replacing *history with a longer copy in
 * store->scratch. Without an entry, *history becomes NULL, which the queries treat as unchanged. */
int jobq__mysql_append_history(mysql_store *store, jobq_slice *history, jobq_slice entry);
/* Decodes such a history from a column into job->history, which is allocated in `out`. */
int jobq__mysql_read_history(const jobq__sql_rows *rows, int column, jobq_batch *out,
                             jobq_record *job);

/* ---- entry points (driver.c) ----------------------------------------------------------------- */

/* driver/interface.h documents these as the members of jobq_driver. `handle` is a mysql_store. */

extern const jobq_driver jobq__mysql_driver;

int jobq__mysql_diagnose(void *handle, jobq_diagnose_params *report);
int jobq__mysql_count_backlog(void *handle, jobq_backlog_page *page);
int jobq__mysql_deferred_queues(void *handle, jobq_batch *out);
extern const jobq_tx_dialect jobq__mysql_tx_dialect;
int jobq__mysql_tx_statement(void *handle, jobq_tx_params *params);

/* Declares those that every driver has, such as jobq__mysql_push and jobq__mysql_exchange. */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, mysql)

#endif
