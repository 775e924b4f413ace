/* SPDX-License-Identifier: MIT
 *
 * The PostgreSQL driver's handle, and the functions that its files share.
 */
#ifndef JOBQ_DRIVER_PGSQL_H
#define JOBQ_DRIVER_PGSQL_H

#include "driver/pgsql/client/statement.h"
#include "driver/pgsql/formats.h"
#include "driver/pgsql/jobs/scan_start.h"
#include "driver/pgsql/query_parts.h"
#include "util/error.h"

enum {
    PG_SCHEMA_MAX = 63,     /* bytes in a schema name */
    PG_CACHED_QUEUES = 64,  /* queues for which a connection keeps a pgsql_marks */
    PG_MAX_STATEMENTS = 96, /* more than the number of queries */
    PG_MAX_WAKEUPS = 32     /* pgsql_wakeup timers that can run at once */
};

/* Where one listener is enough, each reacts this much later than the one before it. */
enum { PG_DELAY_PER_POSITION_US = 25000 };

/* ---- the state of a connection --------------------------------------------------------------- */

/* An entry in the cache of prepared statements. */
typedef struct {
    const char *sql; /* the query's template; its address identifies the statement */
    char *expanded;  /* with the schema's name filled in */
    bool used;       /* has run on this connection; it is prepared before its second run */
    bool prepared;
} pgsql_statement;

/* A received wakeup. This listener fetches at `due_us`, unless another has acknowledged it. */
typedef struct {
    int64_t due_us; /* monotonic */
    char payload[PG_QUEUE_MAX + 64];
} pgsql_wakeup;

/* The driver's handle. Points in time are on the monotonic clock, except for a backend's start and
 * due_mark, which come from the server. */
struct pgsql_store {
    /* Settings from the DSN. */
    const jobq_driver_config *config;
    char schema[PG_SCHEMA_MAX + 3]; /* in quotes */
    char channel[64];               /* for LISTEN and NOTIFY */
    int64_t connect_timeout_ms, read_timeout_ms;

    /* The connection. */
    PGconn *conn;
    size_t host_index; /* the host to try first, modulo the number of hosts */
    bool pooled;       /* the session may be shared, so keep no state in it */
    bool listening;    /* LISTEN is in effect */
    pgsql_statement statements[PG_MAX_STATEMENTS];
    int statement_count;

    /* The pid and the start time identify the connection's backend. */
    int64_t pid; /* 0 if unknown or pooled */
    int64_t backend_start_us;
    /* The backend of a call that got no reply. The next connection terminates it. */
    int64_t lost_pid, lost_backend_start_us;

    /* The current call. */
    int64_t deadline_us;
    const char *denied_remedy; /* a migration's advice in a "permission denied" error, or NULL */
    bool broken;               /* drop the connection when the call ends */
    bool sent;                 /* the current request was completely written */
    bool unreplicated;         /* the wait for synchronous standbys was cancelled */

    /* The marks (scan_start.c). */
    pgsql_marks queue_marks[PG_CACHED_QUEUES];
    size_t queue_marks_created; /* includes entries that were evicted since */

    /* -1 asks for a full due scan. */
    int64_t due_mark;
    int64_t full_due_scan_at_us, full_due_scan_cost_us; /* when the last full one ran; how long */

    /* This connection's registration as a listener. */
    int64_t listener_key;
    int64_t listener_expires_us; /* 0 = not registered */
    int64_t listener_hash;       /* of the registered queues */
    int64_t listener_position;   /* how many idle listeners preceded it at the last check */
    bool has_left_work;          /* its last check left work to those listeners */
    int64_t registered_us;
    int64_t wait_ended_us; /* a worker that stays busy for long after this unregisters */

    /* The registration of a watch. */
    uint64_t watch_hash;    /* of the registered list */
    int64_t watch_renew_us; /* when to register it again; 0 = not registered */

    /* If an exchange has just found its queues empty, the next wait can sleep without a query,
     * until a notification arrives or their next delayed job is due. */
    struct {
        int64_t found_us; /* the time of that exchange; 0 = there was none */
        int64_t until_us; /* when the next delayed job is due */
        int64_t hash;     /* of the exchange's queues */
    } empty_queues;

    /* Slows down the busy loop that a locked ready job would cause (detect_locked_job). */
    struct {
        bool check_found_work; /* the last wait ended because a query found work */
        bool is_suspected;     /* the exchange after that wait reserved nothing */
        int64_t backoff_ms;    /* the pause before the next try */
    } locked_job;

    /* The wakeups that were received and not yet acknowledged. */
    pgsql_wakeup wakeups[PG_MAX_WAKEUPS];
    size_t wakeup_count;
    bool discarded_notification; /* the next wait must therefore begin with a check */

    int64_t control_version;    /* the last one seen */
    int64_t ownerless_check_us; /* when maintenance last looked for jobs of deleted workers */
};

extern const jobq_driver jobq__pgsql_driver;

/* ---- connecting ------------------------------------------------------------------------------ */

/* Every operation starts with enter, which connects if necessary and sets the deadline. If that
 * succeeds, the operation ends with leave, which returns `rc`. */
int jobq__pgsql_enter(pgsql_store *store);
int jobq__pgsql_leave(pgsql_store *store, int rc);
/* For an operation that is a single query, these are jobq__pgsql_run and
 * jobq__pgsql_run_integers between enter and leave. Free the rows with jobq__pgsql_free_rows. */
int jobq__pgsql_call(pgsql_store *store, const char *sql, pgsql_params *args,
                     pgsql_lost_reply lost_reply, pgsql_rows *rows_out);
int jobq__pgsql_call_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                              pgsql_lost_reply lost_reply, int64_t *values, int count);
/* Like jobq__pgsql_call, for a query of sql/queries/reads.sql. Behind a pooler it runs `pooled_sql`
 * instead, which calls the equivalent stored function. */
int jobq__pgsql_read(pgsql_store *store, const char *direct_sql, const char *pooled_sql,
                     pgsql_params *args, pgsql_rows *rows_out);
/* Gives the current operation another read_timeout_ms from now. */
void jobq__pgsql_restart_deadline(pgsql_store *store);
/* Closes the connection, and forgets its prepared statements, notifications and marks. */
void jobq__pgsql_disconnect(pgsql_store *store);
/* Whether a DSN may pass this option on to libpq. */
bool jobq__pgsql_accepts_option(const char *name);
/* Common libpq options, for spelling suggestions. Ends with NULL. */
extern const char *const jobq__pgsql_client_options[];

/* ---- the schema ------------------------------------------------------------------------------ */

/* Inserts the schema's names into SQL. Free the result with jobq__free. NULL: out of memory. */
char *jobq__pgsql_expand(const pgsql_store *store, const char *sql);
int jobq__pgsql_read_version(pgsql_store *store, int64_t *version_out);
/* For `jobqueue doctor`. Returns 1 if the schema is current, 0 after adding the problem to the
 * report, or an error code. */
int jobq__pgsql_diagnose_version(pgsql_store *store, jobq_diagnose_params *report);
/* Verifies the schema version, and creates or upgrades the schema if that is allowed. */
int jobq__pgsql_check_schema(pgsql_store *store, bool may_migrate);
/* Creates or upgrades the schema, and restores missing functions and the view. */
int jobq__pgsql_migrate(pgsql_store *store);
/* Fails if a push would. Stores nothing. */
int jobq__pgsql_check_push(pgsql_store *store);

/* ---- waits, wakeups and watches -------------------------------------------------------------- */

/* Remembers whether an exchange left its queues empty, and when they next have work, such as a
 * delayed job. The next wait can then sleep without a query. */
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
/* Reads the wakeups that this connection has sent to itself by making jobs ready. */
void jobq__pgsql_receive_own_wakeups(pgsql_store *store);
/* Returns when the first timer is due, or INT64_MAX if there is none. */
int64_t jobq__pgsql_wakeup_next_us(const pgsql_store *store);
/* Moves the due wakeups of these queues into a parameter, for an exchange to acknowledge. */
void jobq__pgsql_take_due_wakeups(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                                  size_t count);

/* `watch` may be NULL. */

bool jobq__pgsql_must_register_watch(const pgsql_store *store, const jobq_watch *watch);
/* Registers the watch if necessary, and finds its queues that have work. `watch` may be NULL. */
int jobq__pgsql_refresh_watch(pgsql_store *store, jobq_watch *watch);

/* ---- the operations of jobq_driver ----------------------------------------------------------- */

/* driver/interface.h documents all of these. */
int jobq__pgsql_diagnose(void *store, jobq_diagnose_params *report);
int jobq__pgsql_count_backlog(void *store, jobq_backlog_page *page);
int jobq__pgsql_deferred_queues(void *store, jobq_batch *out);
extern const jobq_tx_dialect jobq__pgsql_tx_dialect;
int jobq__pgsql_tx_statement(void *store, jobq_tx_params *params);

/* Declares the operations that every driver has: jobq__pgsql_push, jobq__pgsql_exchange, ... */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, pgsql)

#endif
