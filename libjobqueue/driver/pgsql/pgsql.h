/* SPDX-License-Identifier: MIT
 *
 * Internals of the PostgreSQL driver. sql/schema.sql describes the tables. Each operation calls a
 * stored function (sql/functions/), so it takes one round trip and one transaction.
 *
 * Behind a pooler the session's search path is unknown and may contain another role's objects.
 * Statements in C files must therefore qualify every function and operator, or set the path first.
 *
 * A lease token consists of word[0] = seq, word[1] = fence and word[2] = nonce.
 */
#ifndef JOBQ_DRIVER_PGSQL_H
#define JOBQ_DRIVER_PGSQL_H

#include <libpq-fe.h>

#include "driver/common.h"

enum { PG_READY = 0, PG_DELAYED = 1, PG_RESERVED = 2, PG_DONE = 3, PG_DEAD = 4 };
enum { PG_RANKS = 10, PG_QUEUES_CACHED = 64, PG_QUEUE_MAX = 129 };
enum { PG_SCHEMA_MAX = 63 };
enum {
    PG_AUDIT_JOBS,
    PG_AUDIT_READY,
    PG_AUDIT_RESCUED,
    PG_AUDIT_DELAYED,
    PG_AUDIT_RESERVED,
    PG_AUDIT_PHASES
};

/* The first character of a notification, and what follows it. */
#define PG_NOTIFY_READY "r"        /* a queue that all its listeners should fetch from */
#define PG_NOTIFY_DELAYED "d"      /* a queue whose next delayed job is now due earlier */
#define PG_NOTIFY_CONTROL "c"      /* nothing: the control version has changed */
#define PG_NOTIFY_WAKEUP "w"       /* a wakeup (wakeup.c) */
#define PG_NOTIFY_ACKNOWLEDGED "a" /* a wakeup that has been served */

/* OIDs of built-in types. */
enum {
    PG_BOOL = 16,
    PG_BYTEA = 17,
    PG_INT8 = 20,
    PG_INT2 = 21,
    PG_INT4 = 23,
    PG_TEXT = 25,
    PG_FLOAT8 = 701,
    PG_BYTEA_ARRAY = 1001,
    PG_INT2_ARRAY = 1005,
    PG_INT4_ARRAY = 1007,
    PG_TEXT_ARRAY = 1009,
    PG_INT8_ARRAY = 1016
};

/* Statements are prepared once per connection, except behind a pooler. */
typedef enum {
    ST_INIT_SESSION,
    ST_TERMINATE_LOST,
    ST_SAVE_GRANTEES,
    ST_VERSION,
    ST_NOW,
    ST_PUSH,
    ST_PUSH_SINGLE,
    ST_PUSH_PLAIN,
    ST_EXCHANGE,
    ST_RENEW,
    ST_DEREGISTER,
    ST_RESERVED,
    ST_WORKERS,
    ST_POLL,
    ST_MAINTAIN,
    ST_ORPHANS,
    ST_REPAIR,
    ST_FIND,
    ST_LIST,
    ST_COUNTS,
    ST_QUEUES,
    ST_UPDATE_DEAD,
    ST_CONTROL,
    ST_CANCEL,
    ST_CLEAR,
    ST_CAPACITY,
    ST_GET_CAPACITY,
    ST_ADD_METRICS,
    ST_READ_METRICS,
    ST_CHECK_LEASE,
    ST_ID_EXISTS,
    ST_ENDED,
    ST_AUDIT,
    ST_DIAGNOSE,
    ST_DIAGNOSE_OBJECTS,
    ST_MISSING,
    ST_COUNT
} pgsql_statement;

/* The low-water marks of a queue: where the next scan of each rank starts (scan_start.c). */
typedef struct {
    size_t n;
    char name[PG_QUEUE_MAX];
    bool known;       /* the marks are valid */
    int64_t epoch;    /* the queue's scan epoch when the marks were set */
    int64_t start_us; /* monotonic time of the last full scan */
    int64_t cost_us;  /* duration of that scan */
    int64_t at[PG_RANKS], seq[PG_RANKS];
} pgsql_marks;

enum { PG_MAX_WAKEUPS = 32 };
typedef struct {
    int64_t due_us; /* monotonic */
    char text[PG_QUEUE_MAX + 64];
} pgsql_wakeup;

typedef struct pgsql_store {
    const jobq_driver_config *config;
    char schema[PG_SCHEMA_MAX + 3]; /* in quotes */
    const char *prefix;             /* prepended to every object name */
    char channel[64];
    int64_t connect_ms, read_ms;
    size_t host; /* the host to try first, modulo the number of hosts */
    PGconn *conn;
    int64_t pid,
        backend_start_us; /* the backend and its start time; pid is 0 if unknown or pooled */
    int64_t lost_pid, lost_backend_start_us; /* a backend that was abandoned during a call */
    bool broken;                             /* drop the connection when the call ends */
    bool pooled;                             /* the session may be shared, so keep no state in it */
    bool sent;                               /* the current request was completely written */
    bool unreplicated;                       /* the wait for synchronous standbys was cancelled */
    bool in_transaction;                     /* an explicit transaction is open */
    bool listening;                          /* LISTEN has been executed */
    int64_t deadline_us;                     /* of the current call, monotonic */
    char *expanded_sql[ST_COUNT];
    bool used[ST_COUNT], prepared[ST_COUNT];
    pgsql_marks queue_marks[PG_QUEUES_CACHED];
    size_t queue_marks_count;
    /* The low-water mark for due and expired jobs, and the time and duration of its last full
     * scan. */
    int64_t due_mark, due_start_us, due_cost_us;
    /* The registration as an idle worker (wait.c). */
    int64_t idle_key;
    int64_t idle_until_us;   /* monotonic, 0 = not registered */
    int64_t idle_hash;       /* hash of the registered queues */
    int64_t registered_us;   /* monotonic time of the registration */
    int64_t idle_since_us;   /* when the last wait ended */
    int64_t orphan_check_us; /* when maintenance last checked for orphaned reservations */
    /* The queues that the last exchange found empty. They count as empty until a notification. */
    int64_t empty_us; /* monotonic, 0 = not known */
    int64_t empty_hash, empty_due_us;
    int64_t control;                      /* last seen control version */
    bool check_found_job;                 /* the last wait ended because a check found a job */
    bool fetch_missed;                    /* the exchange after that wait reserved nothing */
    int64_t miss_backoff_ms;              /* backoff state for that case */
    pgsql_wakeup wakeups[PG_MAX_WAKEUPS]; /* received and not yet acknowledged */
    size_t wakeup_count;
} pgsql_store;

extern const jobq_driver jobq__pgsql_driver;

/* ---- connect.c ------------------------------------------------------------------------------- */

/* Every operation starts with enter, which connects if necessary and sets the deadline, and ends
 * with leave. */
int jobq__pgsql_enter(pgsql_store *store, bool for_schema);
int jobq__pgsql_leave(pgsql_store *store, int rc); /* returns rc */
void jobq__pgsql_disconnect(pgsql_store *store);

/* ---- dial.c ---------------------------------------------------------------------------------- */

bool jobq__pgsql_accepts_option(const char *name);
extern const char *const jobq__pgsql_client_options[];
/* Opens store->conn, trying each host in turn. */
int jobq__pgsql_dial(pgsql_store *store);

/* ---- params.c: binary parameters ------------------------------------------------------------- */

enum { PG_PARAMS = 25 };
typedef struct {
    jobq__buf bytes;
    int n;
    Oid types[PG_PARAMS];
    size_t offsets[PG_PARAMS];
    int lengths[PG_PARAMS]; /* -1 = null */
    const char *values[PG_PARAMS];
    int formats[PG_PARAMS];
} pgsql_params; /* zero-initialise; free `bytes` */

void jobq__pgsql_null(pgsql_params *p, Oid type);
void jobq__pgsql_bool(pgsql_params *p, bool v);
void jobq__pgsql_int(pgsql_params *p, int64_t v);               /* bigint */
void jobq__pgsql_text(pgsql_params *p, jobq_slice s);           /* absent = null */
void jobq__pgsql_bytes(pgsql_params *p, jobq_slice s);          /* absent = null */
void jobq__pgsql_array(pgsql_params *p, Oid element, size_t n); /* n elements follow */
void jobq__pgsql_put_slice(pgsql_params *p, jobq_slice s);      /* text or bytea; absent = null */
void jobq__pgsql_put_int8(pgsql_params *p, int64_t v);
void jobq__pgsql_put_int4(pgsql_params *p, int32_t v);
void jobq__pgsql_put_int2(pgsql_params *p, int16_t v);
void jobq__pgsql_end(pgsql_params *p); /* ends an array */

/* 64-bit FNV-1a, for advisory lock keys and sets of queues. Start with PG_HASH_BEGIN. */
#define PG_HASH_BEGIN UINT64_C(14695981039346656037)
uint64_t jobq__pgsql_hash(uint64_t hash, jobq_slice bytes);

void jobq__pgsql_texts(pgsql_params *p, const jobq_slice *strings, size_t n); /* text[] */

/* Reads an integer or boolean from a binary result. NULL is returned as 0. */
int64_t jobq__pgsql_get(const PGresult *res, int row, int column);
/* Copies a value into the batch. NULL becomes an absent slice. Returns false if out of memory. */
bool jobq__pgsql_copy(const PGresult *res, int row, int column, jobq_batch *out, jobq_slice *to);
/* An iterator over a binary array. */
typedef struct {
    const unsigned char *p;
    size_t left, count;
} pgsql_array;
pgsql_array jobq__pgsql_array_of(const PGresult *res, int row, int column);
bool jobq__pgsql_array_next(pgsql_array *a, jobq_slice *element_out); /* null: absent */
int64_t jobq__pgsql_array_int(pgsql_array *a);                        /* bigint, 0 at the end */

/* ---- call.c ---------------------------------------------------------------------------------- */

/* Executes a statement and frees its parameters. If `write` is set, a lost reply is reported as
 * JOBQ_EUNKNOWN. The caller must PQclear *res_out. */
int jobq__pgsql_run(pgsql_store *store, pgsql_statement which, const char *sql,
                    pgsql_params *params, bool write, PGresult **res_out);
/* Executes commands that have no parameters or result, such as migrations and LISTEN. */
int jobq__pgsql_command(pgsql_store *store, const char *sql);
/* Replaces placeholders (template.c). Free the result with jobq__free. NULL: out of memory. */
char *jobq__pgsql_expand(const pgsql_store *store, const char *sql);
/* Waits until the socket is readable, or writable if `writing`, or until the deadline. */
int jobq__pgsql_poll(pgsql_store *store, bool writing);

/* Begins a transaction for application SQL, with the role's default search path. Statements within
 * it are not retried individually. */
int jobq__pgsql_begin(pgsql_store *store);
int jobq__pgsql_finish(pgsql_store *store, int rc); /* commits if rc is 0, else rolls back */
/* Executes an application's statement with these parameters and returns its result in text format.
 * Only connection failures are returned as errors; the caller must check the result's status. */
typedef struct {
    int n;
    Oid types[100];
    const char *values[100];
    int lengths[100], formats[100];
} pgsql_user_params;
int jobq__pgsql_run_user_sql(pgsql_store *store, const char *sql, const pgsql_user_params *params,
                             PGresult **res_out);

/* ---- error.c --------------------------------------------------------------------------------- */

/* Returns whether the last error was a server error with this SQLSTATE. */
bool jobq__pgsql_last_error_is(const char *state);

/* Sets the last error according to the result's SQLSTATE, and marks the connection if it is no
 * longer usable. `in_doubt` means that a write may have been committed. */
int jobq__pgsql_server_error(pgsql_store *store, const PGresult *res, bool in_doubt);
int jobq__pgsql_connection_error(pgsql_store *store, bool in_doubt);
int jobq__pgsql_timeout_error(pgsql_store *store, bool in_doubt);
/* Sets the last error from libpq's message about a failed connection attempt. */
int jobq__pgsql_dial_error(const char *message, bool needs_password);
bool jobq__pgsql_is_transient(const PGresult *res); /* serialization failure or deadlock */
/* Reports an error in application SQL as JOBQ_EINVAL, unless the server itself has a problem. */
int jobq__pgsql_user_sql_error(pgsql_store *store, const PGresult *res, const char *what,
                               bool in_doubt);
bool jobq__pgsql_state_is(const PGresult *res, const char *state);

/* ---- schema.c -------------------------------------------------------------------------------- */

/* Verifies the schema version, and creates or upgrades the schema if that is allowed. */
int jobq__pgsql_check_schema(pgsql_store *store, bool may_migrate);
/* For `jobqueue migrate`: also restores missing functions and the view. */
int jobq__pgsql_make_schema(pgsql_store *store);
/* Returns the kind and name of each missing function or view. Needs a safe search path. */
int jobq__pgsql_missing(pgsql_store *store, PGresult **res_out);

/* ---- wakeup.c -------------------------------------------------------------------------------- */

const char *jobq__pgsql_wakeup_queue(const char *text);
/* Starts the timer of a wakeup. Returns false if there is no space; the caller must fetch now. */
bool jobq__pgsql_wakeup_add(pgsql_store *store, const char *text);
void jobq__pgsql_wakeup_cancel(pgsql_store *store, const char *text);
int64_t jobq__pgsql_wakeup_next_us(const pgsql_store *store); /* INT64_MAX if there is none */
/* Moves the due wakeups of these queues into a parameter, for an exchange to acknowledge. */
void jobq__pgsql_put_wakeups(pgsql_store *store, pgsql_params *p, const jobq_slice *queues,
                             size_t n);

/* ---- scan_start.c ---------------------------------------------------------------------------- */

/* Checks whether any of these queues has a ready job, including locked ones (wait.c). */
int jobq__pgsql_is_any_ready(pgsql_store *store, const jobq_slice *queues, size_t count,
                             bool *ready_out);
/* Appends four parameters: epochs, may_rescan, marks_at and marks_seq (exchange.sql). */
void jobq__pgsql_put_marks(pgsql_store *store, pgsql_params *p, const jobq_slice *queues, size_t n);
/* NULL if the name is too long */
pgsql_marks *jobq__pgsql_get_marks(pgsql_store *store, jobq_slice queue);
/* Records a scan's epoch. `us` is the duration of a full scan, or negative for a partial one. */
void jobq__pgsql_record_scan(pgsql_marks *marks, int64_t epoch, int64_t us);
void jobq__pgsql_advance_mark(pgsql_marks *marks, int rank, int64_t at, int64_t seq,
                              int64_t now_ms);
/* Resets the marks of the ranks after `rank`, which the scan did not reach. */
void jobq__pgsql_reset_marks_after(pgsql_marks *marks, int rank);
void jobq__pgsql_reset_marks(pgsql_store *store);
/* Returns the due time at which the scan of delayed jobs starts, or -1 for a full scan. */
int64_t jobq__pgsql_due_mark(pgsql_store *store);
void jobq__pgsql_advance_due_mark(pgsql_store *store, int64_t mark, int64_t us, bool all,
                                  int64_t now_ms);

/* ---- settle.c -------------------------------------------------------------------------------- */

/* Appends five parameters: two for plain completions and three for all other settlements. */
void jobq__pgsql_put_settlements(pgsql_params *p, const jobq_settlement *s, size_t n);
/* Appends one parameter: the results and progress of those other settlements. */
void jobq__pgsql_put_results(pgsql_params *p, const jobq_settlement *s, size_t n);
/* Appends two parameters that describe the failure-hook jobs. */
void jobq__pgsql_put_failure_hooks(pgsql_params *p, const jobq_settlement *s, size_t n);
void jobq__pgsql_put_failure_hook(pgsql_params *p, const jobq_push *hook); /* accepts NULL */
/* Encodes a due time: 0 is now, a positive value is a timestamp and a negative one is a delay. */
int64_t jobq__pgsql_due_of(const jobq_push *item);
int jobq__pgsql_read_settled(pgsql_array *meta, jobq_exchange *x);
/* Adds a running list as two parameters: the sequence numbers and the nonces. */
void jobq__pgsql_put_running(pgsql_params *p, const jobq_lease_token *running, size_t count);

/* ---- the operations -------------------------------------------------------------------------- */

int jobq__pgsql_push(void *handle, jobq_push *items, size_t n);
int jobq__pgsql_push_checked(pgsql_store *store, jobq_push *item);
int jobq__pgsql_push_guarded(pgsql_store *store, jobq_push *items, size_t n);
int jobq__pgsql_exchange(void *handle, jobq_exchange *x);
int jobq__pgsql_renew(void *handle, jobq_renewal *r);
int jobq__pgsql_deregister(void *handle, jobq_slice worker);
int jobq__pgsql_list_reserved(void *handle, jobq_slice worker, jobq_batch *out);
int jobq__pgsql_workers(void *handle, jobq_batch *out);
int jobq__pgsql_wait(void *handle, const jobq_wait *w);
/* Records an exchange's job count and next due time, so that the next wait can skip a check. */
void jobq__pgsql_record_exchange(pgsql_store *store, const jobq_exchange *x, size_t got,
                                 int64_t delayed_ms);
int jobq__pgsql_maintain(void *handle, jobq_maintenance *m);
int jobq__pgsql_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out);
int jobq__pgsql_list(void *handle, jobq_list_params *l);
int jobq__pgsql_counts(void *handle, jobq_slice queue, jobq_counts *counts_out);
int jobq__pgsql_queues(void *handle, jobq_batch *out);
int jobq__pgsql_update_dead(void *handle, jobq_update_dead_params *m);
int jobq__pgsql_control(void *handle, jobq_control *c);
int jobq__pgsql_cancel(void *handle, jobq_cancel_params *c);
int jobq__pgsql_clear(void *handle, jobq_clear_params *c);
int jobq__pgsql_now(void *handle, int64_t *now_ms_out);
int jobq__pgsql_capacity(void *handle, jobq_capacity_params *l);
int jobq__pgsql_add_metrics(void *handle, const jobq_metrics_record *minutes, size_t n);
int jobq__pgsql_read_metrics(void *handle, jobq_read_metrics_params *m);
int jobq__pgsql_audit(void *handle, jobq_audit *a);
int jobq__pgsql_diagnose(void *handle, jobq_diagnose_params *e);
int jobq__pgsql_execute_fenced(void *handle, jobq_fenced_params *e);
int jobq__pgsql_tx_statement(void *handle, jobq_tx_params *r);

#endif
