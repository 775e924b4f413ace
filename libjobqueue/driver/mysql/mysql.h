/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the driver for MariaDB and MySQL. A job is one row of jobqueue_job from its
 * push to its deletion; sql/schema.sql describes the columns. Queries on that table name their
 * index, so that their plans do not depend on table statistics.
 *
 * A lease token consists of the job's seq (word[0]), fence (word[1]) and nonce (word[2]).
 */
#ifndef JOBQ_DRIVER_MYSQL_H
#define JOBQ_DRIVER_MYSQL_H

#include <mysql.h>
#include <string.h>

#include "driver/common.h"

enum {
    STORED_READY = 0,
    STORED_RESCUED = 1,
    STORED_DELAYED = 2,
    STORED_DONE = 3,
    STORED_DEAD = 4,
    STORED_SUCCESSOR = 5,
    MIN_WORKER_KEY = 16
};
enum { MYSQL_MAX_BATCH = 1024 };

#define DUE_DONE "2305843009213693952" /* 2^61: a done job has due = expiry + DUE_DONE */
#define DUE_DEAD "4611686018427387904" /* 2^62: a dead job has due = died_at - DUE_DEAD */
/* Assignments that mark a job as dead. `keep` is the retention in milliseconds; 0 means forever. If
 * it is not 0, the caller must also add the job to jobqueue_expiry. */
#define SET_DEAD(reason, keep)                                                                   \
    "state_or_worker=4, key_state=NULL, rescued=0, cancel=0, reason=" reason ", died_at=" NOW_MS \
    ", due=" NOW_MS "-" DUE_DEAD ", keep_until=IF(" keep ">0, " NOW_MS "+" keep ", NULL)"
/* The server's clock in milliseconds, whatever the session's time zone is. */
#define NOW_MS "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)"
/* Whether the retention of a done or dead job has ended. Its id is then free for reuse, even before
 * maintenance deletes the row. */
#define IS_EXPIRED "(IF(state_or_worker=3, due-" DUE_DONE ", keep_until)<=" NOW_MS " IS TRUE)"
/* Assignments that reset a job when its payload is replaced. */
#define RESET_JOB                                                                           \
    "deadline_base=" NOW_MS ", deliveries=0, failures=0, crashes=0, releases=0, stalls=0, " \
    "exceptions=0, snoozes=0, snoozed_since=0, rescued=0, cancel=0, result=NULL"
/* The header `pushed`, with the retention flags of the existing row carried over. */
#define MERGED_HEADER(pushed)                                                          \
    "IF(SUBSTRING(header, 4, 3)=X'a169d3' AND SUBSTRING(" pushed ", 4, 3)=X'a169d3', " \
    "INSERT(" pushed ", 4, 14, CONCAT(SUBSTRING(header, 4, 13), "                      \
    "GREATEST(SUBSTRING(header, 17, 1), SUBSTRING(" pushed ", 17, 1)))), " pushed ")"
/* Assignments for an alias: a done row that remembers the id of a replacing push for deduplication.
 * Its body is the id of the replaced job. */
#define ALIAS(id, enqueued, due, remember)                                                   \
    "unique_key=NULL, header=NULL, body=" id ", enqueued_at=" enqueued ", available_at=" due \
    ", state_or_worker=3, due=available_at+" remember "+" DUE_DONE
/* When the jobs of worker w may be rescued. After the server's start (?1), every worker gets a full
 * lease period to reconnect. */
#define LEASE_EXPIRY_OF_W "GREATEST(w.lease_expires_at, ?1+w.lease)"
#define BY_STATE "FORCE INDEX (jobqueue_job_state) "
/* Whether a worker has reserved jobs. The optimizer may turn EXISTS into a scan of all jobs. */
#define HAS_JOBS(worker)                                                         \
    "((SELECT 1 FROM jobqueue_job r " BY_STATE "WHERE r.state_or_worker=" worker \
    " LIMIT 1) IS NOT NULL)"
/* The server's own check is not enough to notice a demotion: idle workers rarely write, and
 * administrators are exempt from read_only. Newer MariaDB versions make the variable an enum. */
#define IS_READ_ONLY "(CONCAT(@@global.read_only) NOT IN ('0', 'OFF') OR @@global.innodb_read_only)"
/* Saturates, because an overflow in one corrupt row would fail the statement for the whole batch. */
#define INCREMENT(column) column "=LEAST(" column ", 9223372036854775806)+1"
/* Changes whenever the capacity of any queue changes. */
#define CAPACITY_VERSION "IFNULL((SELECT capacity FROM jobqueue_capacity WHERE queue=''), 0)"

/* An argument of a statement. */
typedef struct {
    const void *p; /* NULL for a number or an SQL NULL */
    size_t n;
    int64_t number;
    bool is_number;
} mysql_arg;

static inline mysql_arg number_arg(int64_t number)
{
    mysql_arg arg = {NULL, 0, number, true};

    return arg;
}

static inline mysql_arg bytes_arg(jobq_slice s)
{
    mysql_arg arg = {s.p, s.n, 0, false};

    return arg;
}

/* The equivalent of INCREMENT in C. */
static inline int64_t saturating_increment(int64_t value)
{
    return value < INT64_MAX ? value + 1 : value;
}

/* The arguments of a part in braces (statement.c). */
typedef struct {
    const mysql_arg *args;
    size_t count;
} mysql_list;

typedef struct mysql_statement mysql_statement;

typedef struct {
    size_t n;
    char name[129]; /* includes the prefix byte of an internal queue */
} mysql_queue;

/* The position in the ready index at which the next reservation starts scanning (scan_start.c). */
enum { SCAN_STARTS = 4 };
typedef struct {
    mysql_queue queue;
    int ranking; /* ranking, at and seq of the last reserved job */
    int64_t at, seq;
    int64_t began_us; /* time of the last scan from the beginning */
    bool set;
} mysql_scan_start;

typedef struct {
    const jobq_driver_config *config;
    const char *socket; /* Unix socket path; NULL for TCP */
    const char *database;
    bool tls;
    MYSQL *db; /* NULL: not connected */
    mysql_statement *statements;
    int64_t deadline_us; /* monotonic deadline of the current operation */
    int64_t used_us;     /* when the connection was last used */
    int64_t max_packet;
    int64_t started_at_ms; /* server start time, on the server's clock; 0 = not read yet */
    int64_t gap_ms;        /* polling interval, which grows while idle */
    int64_t active_us;     /* when an exchange last settled or reserved a job */
    struct {
        int64_t at_us; /* 0 = jobs may be ready */
        uint64_t queues;
        int64_t due_in_ms, control;
    } found_empty;      /* set if the last exchange found no ready jobs */
    int schema_version; /* -1: not read yet */
    int64_t session;    /* CONNECTION_ID(); 0 = unknown */
    int64_t server_id;  /* distinguishes servers behind the same address */
    struct {
        int64_t session; /* 0 = none */
        int64_t server_id, server_at_ms;
    } lost;         /* an abandoned connection whose statements may still be executing */
    bool timed_out; /* the deadline passed while waiting for the server */
    bool broken;    /* drop the connection when the call ends */
    bool transient; /* the last error is worth retrying, such as a deadlock */
    bool reused;    /* the connection was already open when this attempt began */
    bool in_transaction;
    bool in_doubt;       /* if the connection breaks now, the write may have happened */
    bool report_unknown; /* report a write that is in doubt as JOBQ_EUNKNOWN */
    bool contended;      /* the last reservation got nothing although jobs were ready or due */
    mysql_scan_start scan_starts[SCAN_STARTS];
    size_t next_scan_start;
    struct {
        mysql_queue *queues; /* cached queues that have a capacity, sorted by name */
        size_t count;
        int64_t generation; /* CAPACITY_VERSION when the cache was loaded */
        int64_t checked_us; /* when a push last validated the cache */
    } limits;
    int64_t repaired_us;    /* when maintenance last checked for orphaned jobs */
    int64_t cleaned_minute; /* the minute in which old metrics were last deleted */
    size_t claimed;         /* number of jobs in the last reservation */
    bool has_routines;      /* the stored procedures exist */
    bool use_push_function; /* valid if has_routines is set; see tx_statement.c */
    bool compound;          /* the server supports compound statements (MariaDB) */
    bool arrays;            /* the server supports bulk execution (array.c) */
} mysql_store;

extern const jobq_driver jobq__mysql_driver;

/* ---- connect.c ------------------------------------------------------------------------------- */

void jobq__mysql_disconnect(mysql_store *store);
/* Allows another read_timeout, for operations that execute many statements. */
void jobq__mysql_restart_deadline(mysql_store *store);

/* Flags for jobq__mysql_run_operation(). */
enum {
    MYSQL_FOR_SCHEMA = 1,    /* the tables may be absent or of another version */
    MYSQL_TRANSACTION = 2,   /* wrap the work in a transaction */
    MYSQL_REPORT_UNKNOWN = 4 /* report a lost reply to a write as JOBQ_EUNKNOWN */
};
/* Connects if necessary and calls `work`, retrying transient errors until the deadline. An open
 * transaction is committed on success and rolled back on failure. */
int jobq__mysql_run_operation(mysql_store *store, int flags,
                              int (*work)(mysql_store *store, void *payload), void *payload);

/* ---- options.c ------------------------------------------------------------------------------- */

bool jobq__mysql_accepts_option(const char *name);
extern const char *const jobq__mysql_option_names[];
int jobq__mysql_read_options(mysql_store *store);
/* Must be called before connecting. */
int jobq__mysql_apply_options(const mysql_store *store, MYSQL *db);

/* ---- server.c -------------------------------------------------------------------------------- */

/* Whether the version string names a supported server. */
bool jobq__mysql_is_new_enough(const char *version);
int jobq__mysql_check_server(const char *version);
/* Returns the server's start time on its own clock, cached per connection. */
int jobq__mysql_started_at(mysql_store *store, int64_t *at_ms_out);
int jobq__mysql_now(void *handle, int64_t *now_ms_out);
/* A connection that is dropped during a statement is recorded. The next connection kills that
 * session first, so that the old statement cannot take effect later. */
void jobq__mysql_record_lost_session(mysql_store *store);
int jobq__mysql_kill_lost_session(mysql_store *store);

/* ---- wire.c: client library calls with a deadline -------------------------------------------- */

int jobq__mysql_connect_wire(mysql_store *store, MYSQL *db, const char *host, unsigned int port);
int jobq__mysql_query(mysql_store *store, const char *sql); /* no parameters and no result */
/* Reads the columns of the first row as integers. NULL is read as 0. */
int jobq__mysql_query_numbers(mysql_store *store, const char *sql, int64_t *to, unsigned int n);
int jobq__mysql_wire_prepare(mysql_store *store, MYSQL_STMT *stmt, const char *sql, size_t n);
int jobq__mysql_wire_execute(mysql_store *store, MYSQL_STMT *stmt);
int jobq__mysql_wire_store(mysql_store *store, MYSQL_STMT *stmt);
/* Advances to the next result. Returns 1, 0 if there is none, or an error. */
int jobq__mysql_wire_next(mysql_store *store, MYSQL_STMT *stmt);
/* Returns false if the server closed the idle connection or sent unexpected data. */
bool jobq__mysql_is_connection_usable(const mysql_store *store);

/* ---- error.c --------------------------------------------------------------------------------- */

/* Converts a MySQL error to a library error and updates the connection's flags. */
int jobq__mysql_fail(mysql_store *store, unsigned int number, const char *text);
/* Fails like a write that a read-only server has rejected. */
int jobq__mysql_fail_read_only(mysql_store *store);
/* Reports the failure of a user statement as JOBQ_EINVAL, unless it is a server or connection
 * problem. `what` names the kind of statement in the message. */
int jobq__mysql_user_statement_error(mysql_store *store, const char *what, unsigned int number,
                                     const char *text);
/* Converts the last error to JOBQ_EUNKNOWN if a write may have been committed. */
int jobq__mysql_lost_reply_error(mysql_store *store);
enum {
    MYSQL_DATABASE_DENIED = 1044,
    MYSQL_NULL_REFUSED = 1048,
    MYSQL_DUPLICATE = 1062,
    MYSQL_PARSE_ERROR = 1064,
    MYSQL_TABLE_DENIED = 1142,
    MYSQL_NO_TABLE = 1146,
    MYSQL_LOCK_WAIT = 1205,
    MYSQL_READ_ONLY = 1290,
    MYSQL_NOT_PREPARED = 1295, /* the statement cannot be prepared */
    MYSQL_ROUTINE_EXISTS = 1304,
    MYSQL_FUNCTION_NEEDS_SUPER = 1419
};

/* ---- statement.c, rows.c --------------------------------------------------------------------- */

/* A statement template with its arguments. Statements are prepared once per connection and cached
 * by the address of `sql`, which must therefore be static. Template syntax:
 *
 *   ?1 to ?9, ?a to ?f  An element of `args`.
 *   {...}               Repeated `copies` times, separated by commas. Each pair of braces takes
 *                       its ? values from the next list. A short list repeats its last value.
 *   `...`               Repeated `blocks` times. Plain ? values come from list[MYSQL_BLOCKS]. */
enum { MYSQL_BLOCKS = 3, MYSQL_LISTS };
typedef struct {
    const char *sql;
    const mysql_arg *args;
    mysql_list list[MYSQL_LISTS];
    size_t copies, blocks;
    /* If greater than 1, list[0] holds this many rows of arguments for one bulk execution, and
     * there are no other arguments. Requires mysql_store.arrays. */
    size_t rows;
} mysql_call;

/* array.c: whether the server supports bulk execution. */
bool jobq__mysql_supports_bulk(MYSQL *db);
/* These return the number of matched rows, or an error. */
int64_t jobq__mysql_run_call(mysql_store *store, const mysql_call *call);
int64_t jobq__mysql_run(mysql_store *store, const char *sql, const mysql_arg *args);
/* Binds lists to {?}. They are padded to a power of four to limit the number of prepared
 * statements. */
int64_t jobq__mysql_run_list(mysql_store *store, const char *sql, const mysql_arg *args,
                             mysql_list list, mysql_list second);
int64_t jobq__mysql_last_id(const mysql_store *store, const char *sql); /* call right after `sql` */
size_t jobq__mysql_padded_length(size_t n); /* the padded length of a list */

/* The rows are valid until jobq__mysql_free_rows(). A NULL pointer acts as an empty result. */
int jobq__mysql_select_call(mysql_store *store, const mysql_call *call, mysql_statement **rows_out);
int jobq__mysql_select(mysql_store *store, const char *sql, const mysql_arg *args,
                       mysql_statement **rows_out);
int jobq__mysql_select_list(mysql_store *store, const char *sql, const mysql_arg *args,
                            mysql_list list, mysql_statement **rows_out);
/* For statements with several results. Returns 1 with the first result set, or 0 if there is
 * none. */
int jobq__mysql_select_many(mysql_store *store, const mysql_call *call, mysql_statement **rows_out);
/* Advances to the next result set. Returns 1, 0 after the last one, or an error. */
int jobq__mysql_next_result(mysql_store *store, mysql_statement *rows);
unsigned int jobq__mysql_columns(const mysql_statement *rows);
bool jobq__mysql_next_row(mysql_statement *rows);
void jobq__mysql_free_rows(mysql_statement *rows);
int64_t jobq__mysql_number(const mysql_statement *rows, unsigned int column); /* NULL: 0 */
bool jobq__mysql_is_null(const mysql_statement *rows, unsigned int column);
size_t jobq__mysql_length(const mysql_statement *rows, unsigned int column);
/* Copies a column into the batch. NULL becomes an absent slice. Returns false if out of memory. */
bool jobq__mysql_copy(const mysql_statement *rows, unsigned int column, jobq_batch *out,
                      jobq_slice *to);
/* Copies up to n bytes of a column. */
void jobq__mysql_read(const mysql_statement *rows, unsigned int column, void *to, size_t n);
/* Reads the first column of the first row. *found_out is false if there is no row. */
int jobq__mysql_select_int(mysql_store *store, const char *sql, const mysql_arg *args,
                           bool *found_out, int64_t *number_out);
/* The columns that jobq__mysql_read_counters() expects, starting at column `at`. */
#define COUNTER_COLUMNS                                                                  \
    "deliveries, failures, crashes, releases, stalls, exceptions, snoozes, snoozed_since, " \
    "fence, enqueued_at, deadline_base"
void jobq__mysql_read_counters(const mysql_statement *rows, unsigned int at, jobq_record *r);
void jobq__mysql_free_statements(mysql_store *store);
/* Closes a statement that is not cached. */
void jobq__mysql_close_statement(mysql_store *store, MYSQL_STMT *stmt);

int jobq__mysql_begin(mysql_store *store);
int jobq__mysql_commit(mysql_store *store);
void jobq__mysql_roll_back(mysql_store *store);

/* ---- schema.c -------------------------------------------------------------------------------- */

int jobq__mysql_schema(void *handle);
/* Reads max_allowed_packet, the connection and server ids, and the schema version. */
int jobq__mysql_read_server_info(mysql_store *store);
int jobq__mysql_check_schema(mysql_store *store); /* fails if the version differs */
/* Compares the stored schema version with the library's, like strcmp(). */
int jobq__mysql_compare_version(mysql_store *store, int *order_out);
/* Returns the name of the n-th table, or NULL after the last one. */
const char *jobq__mysql_table(size_t n);
int jobq__mysql_table_exists(mysql_store *store, const char *object, bool *exists_out);

/* ---- state.c: the first query of an exchange or of maintenance ------------------------------- */

typedef struct {
    int64_t now_ms;
    int64_t worker;            /* key of the worker's record, 0 = none */
    bool alive;                /* its lease has not expired */
    bool any_rescued;          /* rescued jobs are waiting */
    bool any_ready;            /* in the requested queues */
    int64_t next_due;          /* earliest due or expiry time of a job; 0 = none */
    int64_t next_lease_expiry; /* earliest lease expiry of another worker; 0 = none */
    int64_t control;
    bool ready_checked; /* any_ready is valid */
} mysql_state;
int jobq__mysql_read_state(mysql_store *store, jobq_slice worker, const jobq_slice *queues,
                           size_t queue_count, mysql_state *out);
/* Returns 1 if one of the queues has a ready job. *due_in_out receives the milliseconds until the
 * next delayed job is due, or -1. */
int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            int64_t *due_in_out, int64_t *control_out);

/* ---- the operations -------------------------------------------------------------------------- */

int jobq__mysql_push(void *handle, jobq_push *items, size_t n);
/* id, queue, name, version, rank, unique key, header, body */
enum { MYSQL_ITEM_ARGS = 8 };
void jobq__mysql_item_args(mysql_arg args[MYSQL_ITEM_ARGS], const jobq_push *item);
/* Handles a failed INSERT. If it failed because the cached capacities were stale, reloads them and
 * marks the operation for a retry. Returns the error. */
int64_t jobq__mysql_handle_insert_error(mysql_store *store, int64_t failed);
int64_t jobq__mysql_row_limit(const mysql_store *store); /* maximum job size in bytes */
/* Sets the item's result to JOBQ_EEXISTS if its id is in use. An expired job with that id is
 * deleted. */
int jobq__mysql_check_duplicate_id(mysql_store *store, jobq_push *item, bool *found_out);
/* Inserts a failure-hook job in the current transaction. Does nothing if given NULL. */
int jobq__mysql_push_failure_hook(mysql_store *store, const jobq_push *hook);
/* unique.c: replaces the job that owns the item's unique key. *resolved_out is false if the key is
 * free. `fits` says whether the queue has capacity for another job. */
int jobq__mysql_replace(mysql_store *store, jobq_push *item, bool fits, bool *resolved_out);
/* Passes a unique key that the current transaction has released to its successor, if any, and
 * lowers *due to the successor's due time. */
int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *due);
/* Passes keys to successors whose owner is gone, for example after a manual DELETE. */
void jobq__mysql_repair_successors(mysql_store *store);
/* Adds a dead job with limited retention to jobqueue_expiry. */
int jobq__mysql_add_expiry(mysql_store *store, int64_t seq);
/* capacity.c */
typedef struct {
    jobq_slice queue;
    int64_t left, added;   /* remaining capacity; jobs added by this push */
    bool needs_compaction; /* the queue's size deltas should be compacted */
} mysql_quota;
bool jobq__mysql_is_limited(const mysql_store *store, jobq_slice queue);
int jobq__mysql_load_capacities(mysql_store *store);
void jobq__mysql_clear_capacities(mysql_store *store);
/* Sets quota->left. Counts the queue's jobs if the estimate is less than `need`. */
int jobq__mysql_read_quota(mysql_store *store, int64_t need, mysql_quota *quota);
/* Records the added jobs. Must run in the transaction that inserts them. */
int jobq__mysql_add_size_delta(mysql_store *store, const mysql_quota *quota);
void jobq__mysql_compact_deltas(mysql_store *store,
                                jobq_slice queue); /* Runs in its own transaction. */
void jobq__mysql_compact_all_deltas(mysql_store *store);
/* schema.c: creates the stored routines that the user's privileges allow. The count covers the
 * required procedures, but not the optional function. */
enum { MYSQL_ROUTINES = 5 };
#define ROUTINES_MISSING \
    "the stored procedures for transactional statements (jobqueue_push, jobqueue_done) are missing"
#define ROUTINES_ADVICE \
    "grant CREATE ROUTINE, ALTER ROUTINE and EXECUTE on the database, and run `jobqueue migrate`"
int jobq__mysql_make_routines(mysql_store *store);
int jobq__mysql_count_routines(mysql_store *store, int64_t *count_out);
/* user_statement.c: evaluates a guard in the current transaction. Returns 1, 0 or an error. */
int jobq__mysql_evaluate_guard(mysql_store *store, const jobq_statement *guard);
int jobq__mysql_exchange(void *handle, jobq_exchange *x);
/* settle.c. MYSQL_MISMATCH means that a bulk statement missed a job. The caller must roll back and
 * retry with `one_by_one` set. */
enum { MYSQL_MISMATCH = 1, MYSQL_DECLINED };
int jobq__mysql_settle(mysql_store *store, jobq_exchange *x, mysql_state *state, bool one_by_one);
/* Appends an entry, keeping the last JOBQ__HISTORY_MAX. Returns false if out of memory. */
bool jobq__mysql_add_history(jobq_slice history, jobq_slice entry, jobq__buf *out);
enum { MYSQL_FAST_PATH_MAX = 16 }; /* maximum jobs settled, and reserved, on the fast path */
/* fast_path.c. After MYSQL_MISMATCH or MYSQL_DECLINED nothing has changed, and the caller must use
 * the slow path. store->claimed receives the number of reserved jobs. */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *x);
int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *x, mysql_state *state);
int jobq__mysql_renew(void *handle, jobq_renewal *r);
int jobq__mysql_deregister(void *handle, jobq_slice worker);
int jobq__mysql_list_reserved(void *handle, jobq_slice worker, jobq_batch *out);
int jobq__mysql_workers(void *handle, jobq_batch *out);
/* scan_start.c */
mysql_scan_start *jobq__mysql_get_scan_start(mysql_store *store, jobq_slice queue);
bool jobq__mysql_is_scan_start_valid(const mysql_scan_start *hint);
void jobq__mysql_reset_scan_starts(mysql_store *store);
/* Creates the worker's record, or restarts its lease if it has expired. */
int jobq__mysql_ensure_worker(mysql_store *store, jobq_slice id, int64_t lease_ms,
                              mysql_state *state);
int jobq__mysql_maintain(void *handle, jobq_maintenance *m);
int jobq__mysql_wait(void *handle, const jobq_wait *w);
/* wait.c: determines whether a reservation skipped locked jobs. `state` was read before it. */
int jobq__mysql_check_skipped(mysql_store *store, jobq_exchange *x, bool got,
                              const mysql_state *state);
/* Records the result of an exchange, so that a wait immediately after it can skip its first
 * poll. */
void jobq__mysql_record_exchange(mysql_store *store, const jobq_exchange *x, int rc, bool active);
int jobq__mysql_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out);
int jobq__mysql_list(void *handle, jobq_list_params *l);
int jobq__mysql_counts(void *handle, jobq_slice queue, jobq_counts *counts_out);
int jobq__mysql_queues(void *handle, jobq_batch *out);
int jobq__mysql_update_dead(void *handle, jobq_update_dead_params *m);
int jobq__mysql_control(void *handle, jobq_control *c);
int jobq__mysql_cancel(void *handle, jobq_cancel_params *c);
int jobq__mysql_clear(void *handle, jobq_clear_params *c);
int jobq__mysql_capacity(void *handle, jobq_capacity_params *l);
int jobq__mysql_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n);
int jobq__mysql_read_metrics(void *handle, jobq_read_metrics_params *m);
int jobq__mysql_audit(void *handle, jobq_audit *a);
int jobq__mysql_diagnose(void *handle, jobq_diagnose_params *e);
int jobq__mysql_execute_fenced(void *handle, jobq_fenced_params *e);
int jobq__mysql_tx_statement(void *handle, jobq_tx_params *r);

#endif
