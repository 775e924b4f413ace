/* SPDX-License-Identifier: MIT
 *
 * Internals of the PostgreSQL driver. sql/schema.sql describes the tables. Each operation calls a
 * stored function (sql/functions/), so it takes one round trip and one transaction. The SQL_*
 * macros are the named queries in sql/queries/. The SQL files use the PG_* constants too.
 *
 * Behind a pooler the session's search path is unknown and may contain another role's objects. A
 * query must therefore qualify every function and operator, or set the path first.
 *
 * A worker alternates between two operations. An "exchange" stores the outcomes of finished jobs
 * ("settlements") and reserves new jobs. If there were no new jobs, a "wait" sleeps until a NOTIFY
 * arrives. A connection that has registered for these notifications is a "listener".
 *
 * This header has three parts: the constants that C and SQL must agree on, the state of a
 * connection (pgsql_store), and the functions, by source file.
 */
#ifndef JOBQ_DRIVER_PGSQL_H
#define JOBQ_DRIVER_PGSQL_H

#include <libpq-fe.h>

#include "driver/sql/sql.h"
#include "util/error.h"

enum {
    PG_QUEUE_MAX = 129,     /* bytes in a queue name, including the prefix of an internal queue */
    PG_SCHEMA_MAX = 63,     /* bytes in a schema name */
    PG_CACHED_QUEUES = 64,  /* queues for which a connection keeps a pgsql_marks */
    PG_MAX_STATEMENTS = 80, /* more than the number of queries */
    PG_MAX_WAKEUPS = 32     /* pgsql_wakeup timers that can run at once */
};

/* ---- the formats of parameters, results and notifications ------------------------------------ */

/* The flags of each job in a batch push. The end of a JOURNALED job is reported to its flow (a
 * chain, batch or graph). The result of a TRACKED job is kept. */
enum { PG_ITEM_JOURNALED = 1, PG_ITEM_IGNORES_CAPACITY = 2, PG_ITEM_TRACKED = 4 };

/* An exchange sends its settlements as one flat array, with PG_FIELD_COUNT integers for each job.
 * These are the offsets within one job's part. Those without a comment are the job's retry
 * counters, which jobq_counters describes. */
enum {
    PG_FIELD_SEQ,    /* the job's primary key */
    PG_FIELD_NONCE,  /* the random number that identifies this reservation */
    PG_FIELD_OP,     /* JOBQ_OP_*: done, retry, dead, ... */
    PG_FIELD_REASON, /* why the job is dead */
    PG_FIELD_DELAY,  /* milliseconds until the retry */
    PG_FIELD_KEEP,   /* milliseconds for which the finished job is kept */
    PG_FIELD_FAILURES,
    PG_FIELD_CRASHES,
    PG_FIELD_RELEASES,
    PG_FIELD_STALLS,
    PG_FIELD_SNOOZES,
    PG_FIELD_SNOOZED_SINCE,
    PG_FIELD_DROP_BODY, /* keep the done job without its payload */
    PG_FIELD_SUSPENSIONS,
    PG_FIELD_AWAITS, /* the delay ends when awaited data, such as a signal, arrives */
    PG_FIELD_SNOOZED_FOR,
    PG_FIELD_RANK,        /* the priority as a sort key */
    PG_FIELD_ENDS_SERIES, /* the last of several similar settlements that are applied together */
    PG_FIELD_COUNT
};

/* When a job dies, the same call pushes its failure hook, an internal job that runs the `failed`
 * callback. Hooks are sent in two flat arrays, one of integers and one of strings. These are the
 * offsets within one hook's part of each. */
enum {
    PG_HOOK_POSITION, /* which of the call's jobs the hook belongs to */
    PG_HOOK_VERSION,
    PG_HOOK_RANK,
    PG_HOOK_DUE, /* see jobq__pgsql_encode_due */
    PG_HOOK_NUMBER_COUNT
};
enum {
    PG_HOOK_ID,
    PG_HOOK_QUEUE,
    PG_HOOK_NAME,
    PG_HOOK_KEY, /* its unique key */
    PG_HOOK_HEADER,
    PG_HOOK_BODY,
    PG_HOOK_STRING_COUNT
};

/* Given to list_jobs() instead of a state, this selects the jobs that wait for a retry. */
enum { PG_LIST_RETRYING = -1 };

/* The coordinator, which applies limits and advances flows, keeps its state in a key-value table
 * and learns of job events from the table `journal`. The stored function kv_read() reads both, and
 * returns these columns. PART says what kind of row it is, and NUMBERS is an array of integers. */
enum { PG_KV_PART, PG_KV_NUMBERS, PG_KV_NAME, PG_KV_DATA, PG_KV_ID, PG_KV_HEADER };
/* The values of the column PART. sql/functions/kv_read.sql describes the columns of each. */
enum {
    PG_KV_SUMMARY, /* the first row: the time and the coordinator's status */
    PG_KV_KEY,     /* the value of a requested key */
    PG_KV_RANGE,   /* a key and its value from a requested range of keys */
    PG_KV_ENTRY,   /* a journal entry (journal.c) */
    PG_KV_ARRIVAL  /* a journal entry about jobs that have begun to wait for a limit */
};

/* A notification starts with one of these characters. The comments describe the rest of it. */
enum {
    PG_NOTIFY_READY = 'r',        /* a queue that all its listeners should fetch from */
    PG_NOTIFY_DELAYED = 'd',      /* a queue whose next delayed job is now due earlier */
    PG_NOTIFY_CONTROL = 'c',      /* nothing: there is a new pause, restart or cancel request */
    PG_NOTIFY_WAKEUP = 'w',       /* a request for one listener to fetch (wakeup.c) */
    PG_NOTIFY_ACKNOWLEDGED = 'a', /* a wakeup that a listener has acted on */
};

/* OIDs of built-in types. */
enum {
    PG_BOOL = 16,
    PG_BYTEA = 17,
    PG_INT8 = 20,
    PG_INT2 = 21,
    PG_INT4 = 23,
    PG_TEXT = 25,
    PG_BYTEA_ARRAY = 1001,
    PG_INT2_ARRAY = 1005,
    PG_INT4_ARRAY = 1007,
    PG_TEXT_ARRAY = 1009,
    PG_INT8_ARRAY = 1016,
};

/* ---- the state of a connection --------------------------------------------------------------- */

/* An entry in the cache of prepared statements. */
typedef struct {
    const char *sql;     /* the query's template; its address identifies the statement */
    char *expanded;      /* with the schema's name filled in */
    bool used, prepared; /* on the current connection */
} pgsql_statement;

/* How an exchange looks for the jobs of a queue (scan_start.c). Deleted rows stay in the index
 * until vacuum runs, and a full scan has to step over them. A scan therefore normally starts at a
 * "mark": the index position of the last job that this connection took. */
enum {
    PG_SCAN_FROM_MARKS, /* scan only from the marks */
    PG_SCAN_MAY_RESCAN, /* scan again from the start if the marks yield too few jobs */
    PG_SCAN_CHECK_EMPTY /* like PG_SCAN_MAY_RESCAN, but first check whether the queue is empty */
};

/* The marks of one queue. There is one for each rank, the sort key that encodes a priority. */
typedef struct {
    size_t name_length;
    char name[PG_QUEUE_MAX];
    bool had_full_scan; /* until then, the marks are not used */
    bool may_have_jobs; /* the last exchange reserved jobs here, or skipped the queue */
    /* A requeued job can land before a mark. The server then increments the queue's epoch, and
     * ignores marks that are sent with an older one. */
    int64_t epoch;

    int64_t full_scan_at_us;   /* monotonic time of the last full scan */
    int64_t full_scan_cost_us; /* duration of that scan */

    int64_t available_at[JOBQ__RANKS], seq[JOBQ__RANKS]; /* each mark's due time and primary key */
} pgsql_marks;

/* A wakeup is a notification that asks one chosen listener to fetch, so that one job does not wake
 * every idle worker. The other listeners start a timer, and fetch at `due_us` unless the chosen one
 * has acknowledged the wakeup by then. */
typedef struct {
    int64_t due_us; /* monotonic */
    char payload[PG_QUEUE_MAX + 64];
} pgsql_wakeup;

/* The driver's handle. A backend is the server process of a connection, and is identified by its
 * pid and start time. All other times that end in _us are on the monotonic clock. */
typedef struct pgsql_store {
    const jobq_driver_config *config;
    char schema[PG_SCHEMA_MAX + 3]; /* in quotes */
    char channel[64];               /* for LISTEN and NOTIFY */
    int64_t connect_timeout_ms, read_timeout_ms;

    /* The connection. */
    PGconn *conn;
    size_t host_index; /* the host to try first, modulo the number of hosts */
    int64_t pid;       /* of the backend; 0 if unknown or pooled */
    int64_t backend_start_us;
    /* The backend of a call that got no reply. The next connection terminates it. */
    int64_t lost_pid, lost_backend_start_us;
    bool pooled;    /* the session may be shared, so keep no state in it */
    bool listening; /* LISTEN has been executed */
    pgsql_statement statements[PG_MAX_STATEMENTS];
    int statement_count;

    /* The current call. */
    int64_t deadline_us;
    bool migrating;    /* changes the advice in a "permission denied" error */
    bool broken;       /* drop the connection when the call ends */
    bool sent;         /* the current request was completely written */
    bool unreplicated; /* the wait for synchronous standbys was cancelled */

    /* scan_start.c: where the scans for ready jobs start. */
    pgsql_marks queue_marks[PG_CACHED_QUEUES];
    size_t queue_marks_created; /* includes entries that were evicted since */

    /* scan_start.c: a "due scan" looks for delayed and expired jobs whose time has come. It starts
     * at due_mark, the time up to which all have been handled. -1 asks for a full scan. */
    int64_t due_mark;
    int64_t full_due_scan_at_us, full_due_scan_cost_us; /* when the last full one ran; how long */

    /* wait.c: this connection's registration in the table `listener`. A push sends a NOTIFY only if
     * its queue has a listener. */
    int64_t listener_key;        /* identifies this listener */
    int64_t listener_expires_us; /* 0 = not registered */
    int64_t listener_hash;       /* of the registered queues */
    int64_t registered_us;       /* when it registered */
    int64_t wait_ended_us;       /* a worker that stays busy for long after this unregisters */
    /* A watch is a long list of queues that is registered once for many waits. */
    uint64_t watch_hash;    /* of the registered list */
    int64_t watch_renew_us; /* when to register it again; 0 = not registered */

    /* wait.c: if an exchange has just found its queues empty, the next wait can sleep without a
     * query, until a notification arrives or their next delayed job is due. */
    struct {
        int64_t found_us; /* the time of that exchange; 0 = there was none */
        int64_t until_us; /* when the next delayed job is due */
        int64_t hash;     /* of the exchange's queues */
    } empty_queues;

    int64_t control_version; /* the last seen count of pauses, restarts and cancel requests */

    /* wait.c: if another transaction has locked a ready job, each wait finds the job and each
     * exchange skips it. These fields detect that busy loop and slow it down. */
    struct {
        bool check_found_work; /* the last wait ended because a query found work */
        bool is_suspected;     /* the exchange after that wait reserved nothing */
        int64_t backoff_ms;    /* the pause before the next try */
    } locked_job;

    pgsql_wakeup wakeups[PG_MAX_WAKEUPS]; /* received and not yet acknowledged */
    size_t wakeup_count;

    int64_t ownerless_check_us; /* when maintenance last looked for jobs of deleted workers */
} pgsql_store;

extern const jobq_driver jobq__pgsql_driver;

/* ---- connect.c, client/dial.c ---------------------------------------------------------------- */

/* Every operation starts with enter, which connects if necessary and sets the deadline. If that
 * succeeds, the operation ends with leave, which returns `rc`. */
int jobq__pgsql_enter(pgsql_store *store);
int jobq__pgsql_leave(pgsql_store *store, int rc);
/* Gives the current operation another read_timeout_ms from now. */
void jobq__pgsql_restart_deadline(pgsql_store *store);
/* Closes the connection, and forgets its prepared statements, notifications and marks. */
void jobq__pgsql_disconnect(pgsql_store *store);
/* Opens store->conn, trying each host in turn. */
int jobq__pgsql_dial(pgsql_store *store);
/* Whether a DSN may pass this option on to libpq. */
bool jobq__pgsql_accepts_option(const char *name);
/* Common libpq options, for spelling suggestions. Ends with NULL. */
extern const char *const jobq__pgsql_client_options[];

/* ---- client/params.c: parameters in binary format -------------------------------------------- */

/* Zero-initialise this, and add the parameters in the order of the query's `params` line. */
enum { PG_MAX_PARAMS = 41 }; /* the largest query, restore_jobs, has this many */
typedef struct {
    jobq__buf bytes;
    int count;
    Oid types[PG_MAX_PARAMS];
    size_t offsets[PG_MAX_PARAMS];
    int lengths[PG_MAX_PARAMS]; /* -1 = NULL */
    const char *values[PG_MAX_PARAMS];
    int formats[PG_MAX_PARAMS];
} pgsql_params;

/* Each of these adds one parameter. A slice with a NULL pointer becomes SQL NULL. */
void jobq__pgsql_add_null(pgsql_params *args, Oid type);
void jobq__pgsql_add_bool(pgsql_params *args, bool value);
void jobq__pgsql_add_int(pgsql_params *args, int64_t value); /* bigint */
void jobq__pgsql_add_optional_int(pgsql_params *args, bool present, int64_t value);
void jobq__pgsql_add_text(pgsql_params *args, jobq_slice value);
void jobq__pgsql_add_bytes(pgsql_params *args, jobq_slice value);
void jobq__pgsql_add_text_array(pgsql_params *args, const jobq_slice *values, size_t count);
/* Adds an array. The caller must then append exactly `count` elements. */
void jobq__pgsql_add_array(pgsql_params *args, Oid element_type, size_t count);
void jobq__pgsql_append_slice(pgsql_params *args, jobq_slice value); /* text or bytea */
void jobq__pgsql_append_int(pgsql_params *args, int64_t value); /* of the array's integer type */

/* ---- client/rows.c: results in binary format ------------------------------------------------- */

/* Reads an integer or boolean. NULL is returned as 0. */
int64_t jobq__pgsql_integer(const PGresult *res, int row, int column);
/* Copies a value into memory that `out` owns, and points *to at it. SQL NULL becomes a NULL slice.
 * Returns false if out of memory. */
bool jobq__pgsql_copy(const PGresult *res, int row, int column, jobq_batch *out, jobq_slice *to);

/* An iterator over an array value. */
typedef struct {
    const unsigned char *next;
    size_t bytes_left, count; /* `count` elements are left */
} pgsql_array;
pgsql_array jobq__pgsql_array(const PGresult *res, int row, int column);
int64_t jobq__pgsql_array_int(pgsql_array *array); /* the next element, or 0 at the end */

/* A result in the form that the readers of driver/sql/sql.h take. */
typedef struct {
    jobq__sql_rows base;
    PGresult *res;
    int row;
} pgsql_rows;
pgsql_rows jobq__pgsql_rows(PGresult *res);
int jobq__pgsql_free_rows(pgsql_rows *rows, int rc); /* frees the result and returns rc */

/* ---- client/call.c --------------------------------------------------------------------------- */

/* How a lost reply is reported. */
typedef enum {
    PG_SAFE_TO_RETRY, /* as a retryable error, because repeating the statement is harmless */
    PG_REPORT_UNKNOWN /* as JOBQ_EUNKNOWN, because the write may have been committed */
} pgsql_lost_reply;

/* Executes a query, whose `sql` must be static, and frees `args`, which may be NULL. On success the
 * caller must PQclear *res_out. */
int jobq__pgsql_run(pgsql_store *store, const char *sql, pgsql_params *args,
                    pgsql_lost_reply lost_reply, PGresult **res_out);
/* Like jobq__pgsql_run, but reads the first `count` columns of the first row as integers. */
int jobq__pgsql_run_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                             pgsql_lost_reply lost_reply, int64_t *values, int count);
/* For an operation that is a single query, these also call enter and leave. */
int jobq__pgsql_call(pgsql_store *store, const char *sql, pgsql_params *args,
                     pgsql_lost_reply lost_reply, pgsql_rows *rows_out);
int jobq__pgsql_call_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                              pgsql_lost_reply lost_reply, int64_t *values, int count);
/* Executes statements that have no parameters or result, such as migrations and LISTEN. */
int jobq__pgsql_command(pgsql_store *store, const char *sql);

/* ---- client/error.c -------------------------------------------------------------------------- */

/* These set the last error, and mark the connection if it is no longer usable. `in_doubt` means
 * that a write may have been committed. */
int jobq__pgsql_server_error(pgsql_store *store, const PGresult *res, bool in_doubt);
int jobq__pgsql_connection_error(pgsql_store *store, bool in_doubt);
int jobq__pgsql_timeout_error(pgsql_store *store, bool in_doubt);
/* Sets the last error from libpq's message about a failed connection attempt. */
int jobq__pgsql_dial_error(const char *message, bool needs_password);
/* Reports that a stored function has returned unexpected rows. */
int jobq__pgsql_result_error(const char *function);
/* These compare the SQLSTATE. */
bool jobq__pgsql_state_is(const PGresult *res, const char *state);
bool jobq__pgsql_last_error_is(const char *state);
bool jobq__pgsql_is_transient(const PGresult *res); /* serialization failure or deadlock */

/* ---- template.c, schema.c -------------------------------------------------------------------- */

/* Inserts the schema's names into SQL. Free the result with jobq__free. NULL: out of memory. */
char *jobq__pgsql_expand(const pgsql_store *store, const char *sql);
/* For `jobqueue doctor`. Returns 1 if the schema is current, 0 after adding the problem to the
 * report, or an error code. */
int jobq__pgsql_diagnose_version(pgsql_store *store, jobq_diagnose_params *report);
/* Verifies the schema version, and creates or upgrades the schema if that is allowed. */
int jobq__pgsql_check_schema(pgsql_store *store, bool may_migrate);
/* Creates or upgrades the schema, and restores missing functions and the view. */
int jobq__pgsql_migrate(pgsql_store *store);

/* ---- wait.c, wakeup.c ------------------------------------------------------------------------ */

/* Remembers whether an exchange left its queues empty, and when their next delayed job or run of
 * the coordinator is due. The next wait can then sleep without a query. */
void jobq__pgsql_prepare_next_wait(pgsql_store *store, const jobq_exchange *exchange,
                                   size_t reserved, int64_t next_delayed_ms);
/* Checks whether any of these queues has a ready job, including locked ones. */
int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out);

/* Below, `payload` is the text of a wakeup's notification. Returns the queue that it names. */
const char *jobq__pgsql_wakeup_queue(const char *payload);
/* Starts the timer of a wakeup. Returns false if there is no space; the caller must fetch now. */
bool jobq__pgsql_wakeup_start(pgsql_store *store, const char *payload);
/* Stops that timer, because a listener has acknowledged the wakeup. */
void jobq__pgsql_wakeup_cancel(pgsql_store *store, const char *payload);
/* Returns when the first timer is due, or INT64_MAX if there is none. */
int64_t jobq__pgsql_wakeup_next_us(const pgsql_store *store);
/* Moves the due wakeups of these queues into a parameter, for an exchange to acknowledge. */
void jobq__pgsql_take_due_wakeups(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                                  size_t count);

/* ---- scan_start.c ---------------------------------------------------------------------------- */

/* Adds the marks of these queues to an exchange: epochs, scan_modes, marks_at and marks_seq. */
void jobq__pgsql_add_marks(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                           size_t count);
/* Finds or creates a queue's marks. Returns NULL if the name is too long. */
pgsql_marks *jobq__pgsql_get_marks(pgsql_store *store, jobq_slice queue);
/* Stores the queue's current epoch with its marks. `cost_us` is the duration of a full scan, or -1
 * after a scan from the marks. */
void jobq__pgsql_save_scan_result(pgsql_marks *marks, int64_t epoch, int64_t cost_us);
/* Moves the mark of a rank to a job that has just been reserved. */
void jobq__pgsql_advance_mark(pgsql_marks *marks, int rank, int64_t available_at, int64_t seq,
                              int64_t now_ms);
/* Called when a full scan has stopped at `rank` with enough jobs. The later ranks may still have
 * jobs before their marks, so those marks go back to the beginning. */
void jobq__pgsql_reset_marks_after(pgsql_marks *marks, int rank);
/* Forgets the marks of all queues, and the due mark. */
void jobq__pgsql_reset_marks(pgsql_store *store);
/* Returns the due time at which the scan of delayed jobs starts, or -1 for a full scan. */
int64_t jobq__pgsql_begin_due_scan(pgsql_store *store);
/* Ends a scan that started at `mark`. The due mark advances only if every due job was handled. */
void jobq__pgsql_end_due_scan(pgsql_store *store, int64_t mark, int64_t cost_us, bool all_handled,
                              int64_t now_ms);

/* ---- parts of one operation that another one calls ------------------------------------------- */

/* One query can do several things, such as settling and reserving jobs. Each part has an "add"
 * function for its parameters and a "read" function for its results. The parts share one array of
 * integers in the result, the `summary`, from which each consumes its own elements. */

/* push.c. Encodes a due time: 0 is now, a positive value is a time and a negative one is a
 * delay. */
int64_t jobq__pgsql_encode_due(const jobq_push *item);
/* push.c. Adds the parameters of the stored function push_items(). `count` may be 0. */
void jobq__pgsql_add_push_batch(pgsql_params *args, const jobq_push *items, size_t count);
/* push.c. Sets the result of each item from the rows of push_items(). */
void jobq__pgsql_read_push_batch(const PGresult *res, jobq_push *items, size_t count);
/* kv_commit.c. Adds two parameters: the keys and the values. */
void jobq__pgsql_add_writes(pgsql_params *args, const jobq_kv *writes, size_t count);
/* journal.c. Reads an entry from a row of kv_read(). Returns false if out of memory. */
bool jobq__pgsql_read_entry(const PGresult *res, int row, jobq_batch *out,
                            jobq_journal_entry *entry);
/* journal.c. Adds the parameters that identify the journal entries which the commit deletes. */
void jobq__pgsql_add_deleted_entries(pgsql_params *args, const jobq_kv_commit *commit);
/* journal.c. Reads whether a queue needs the coordinator, from three integers: flags (-1 = not
 * reported), due_at_ms and claimed_until_ms. */
jobq_queue_status jobq__pgsql_read_status(pgsql_array *summary);
/* settle.c. Adds the parameters that describe the exchange's settlements and failure hooks. */
void jobq__pgsql_add_settlements(pgsql_params *args, const jobq_exchange *exchange);
/* settle_series.c. Whether the server can apply two consecutive settlements together. */
bool jobq__pgsql_are_same_series(const jobq_settlement *a, const jobq_settlement *b);
/* failure_hooks.c. A hook is the job that runs a `failed` callback. These append one hook to the
 * array hook_numbers or hook_strings. */
void jobq__pgsql_append_hook_numbers(pgsql_params *args, int64_t position, const jobq_push *hook);
void jobq__pgsql_append_hook_strings(pgsql_params *args, const jobq_push *hook);
/* failure_hooks.c. Adds both arrays for cancelled jobs. */
void jobq__pgsql_add_failure_hooks(pgsql_params *args, const jobq_cancel_params *jobs,
                                   size_t count);
/* settle_results.c. Sets the result of each settlement from the end of the summary. */
int jobq__pgsql_read_settled(pgsql_array *summary, jobq_exchange *exchange);
/* reserve.c. Reads the reserved jobs, and from the summary the epoch and duration of each queue's
 * scan. */
int jobq__pgsql_read_reserved(pgsql_store *store, PGresult *res, pgsql_array *summary,
                              jobq_exchange *exchange, size_t queue_count, int64_t nonce);
/* lease.c. Adds the jobs that the worker has started: running_seqs and running_nonces. */
void jobq__pgsql_add_running(pgsql_params *args, const jobq_lease_token *running, size_t count);

/* ---- the operations of jobq_driver ----------------------------------------------------------- */

/* driver/driver.h documents all of these. */
int jobq__pgsql_diagnose(void *store, jobq_diagnose_params *report);
int jobq__pgsql_count_backlog(void *store, jobq_backlog_page *page);
int jobq__pgsql_deferred_queues(void *store, jobq_batch *out);
extern const jobq_tx_dialect jobq__pgsql_tx_dialect;
int jobq__pgsql_tx_statement(void *store, jobq_tx_params *params);

/* Declares the operations that every driver has: jobq__pgsql_push, jobq__pgsql_exchange, ... */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, pgsql)

#endif
