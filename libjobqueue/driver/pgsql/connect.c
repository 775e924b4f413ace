/* SPDX-License-Identifier: MIT
 *
 * Connection handling and the operation table. Before each operation, the driver checks whether the
 * server has closed the idle connection and reconnects if so.
 *
 * Behind a transaction pooler it uses no session state, that is, no prepared statements and no
 * LISTEN. It assumes a pooler if `listen=false` is set, or if the process id from the connection
 * handshake differs from pg_backend_pid().
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

/* In binary format, backend_start is an integer of microseconds. */
#define INIT_SESSION                                                                       \
    "SELECT a.pid, a.backend_start, CASE WHEN a.pid OPERATOR(pg_catalog.=) $1 THEN "       \
    "pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', false) END FROM (SELECT " \
    "pg_catalog.pg_backend_pid() AS pid, (SELECT backend_start FROM "                      \
    "pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()))) a"
#define TERMINATE_LOST                                                      \
    "SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(a.pid)) FROM " \
    "pg_catalog.pg_stat_get_activity($1::integer) a WHERE "                 \
    "pg_catalog.timestamptz_send(a.backend_start) OPERATOR(pg_catalog.=) "  \
    "pg_catalog.int8send($2)"

enum { MAX_BATCH = 4096, MAX_BODY = 64 << 20, CONNECT_MS = 5000, READ_MS = 5000 };
enum { TERMINATE_TIMEOUT_US = 500000, TERMINATE_POLL_NS = 5000000 };

/* ---- the connection -------------------------------------------------------------------------- */

void jobq__pgsql_disconnect(pgsql_store *store)
{
    PQfinish(store->conn);
    store->conn = NULL;
    store->broken = store->listening = store->unreplicated = false;
    store->wakeup_count = 0;
    store->idle_until_us = 0;
    store->pid = 0;
    memset(store->used, 0, sizeof(store->used));
    memset(store->prepared, 0, sizeof(store->prepared));
    jobq__pgsql_reset_marks(store);
}

/* Detects a pooler, and sets a safe search path unless the session is shared. */
static int init_session(pgsql_store *store)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_int(&p, store->config->listen ? PQbackendPID(store->conn) : 0);
    store->pooled = true; /* assumed until the result arrives */
    rc = jobq__pgsql_run(store, ST_INIT_SESSION, INIT_SESSION, &p, false, &res);
    if (rc < 0)
        return rc;
    store->pid = jobq__pgsql_get(res, 0, 0);
    if (store->pid != PQbackendPID(store->conn))
        store->pid = 0;
    store->backend_start_us = jobq__pgsql_get(res, 0, 1);
    store->pooled = !store->config->listen || store->pid == 0;
    PQclear(res);
    return 0;
}

/* Terminates the backend of an abandoned call. Otherwise that call could still reserve jobs after
 * the worker has reconciled its list of reservations. */
static int terminate_lost_backend(pgsql_store *store)
{
    int64_t until_us = jobq__clock_mono_us() + TERMINATE_TIMEOUT_US, left = 1;

    while (left > 0 && jobq__clock_mono_us() < until_us) {
        pgsql_params p = {0};
        PGresult *res;
        int rc;

        jobq__pgsql_int(&p, store->lost_pid);
        jobq__pgsql_int(&p, store->lost_backend_start_us);
        rc = jobq__pgsql_run(store, ST_TERMINATE_LOST, TERMINATE_LOST, &p, false, &res);
        if (rc < 0 && store->broken)
            return rc;
        left = rc < 0 ? 0 : jobq__pgsql_get(res, 0, 0); /* ignore missing privileges */
        if (rc == 0)
            PQclear(res);
        if (left > 0)
            nanosleep(&(struct timespec){0, TERMINATE_POLL_NS}, NULL);
    }
    store->lost_pid = 0;
    jobq__error_clear();
    return 0;
}

static int set_up(pgsql_store *store, bool for_schema)
{
    int rc;

    if (PQsetnonblocking(store->conn, 1) != 0)
        return jobq__pgsql_connection_error(store, false);
    rc = init_session(store);
    if (rc == 0 && store->lost_pid)
        rc = terminate_lost_backend(store);
    if (rc < 0)
        return rc;
    return jobq__pgsql_check_schema(store, store->config->migrate || for_schema);
}

static int connect_store(pgsql_store *store, bool for_schema)
{
    int rc = jobq__pgsql_dial(store);

    store->deadline_us = jobq__clock_mono_us() + store->read_ms * 1000;
    if (rc == 0)
        rc = set_up(store, for_schema);
    if (rc < 0) {
        struct jobq_error saved;

        jobq__error_save(&saved);
        jobq__pgsql_disconnect(store);
        jobq__error_restore(&saved);
    }
    return rc;
}

/* Input on an idle connection is either a notification or the server closing the connection. */
static bool is_connection_closed(pgsql_store *store)
{
    struct pollfd fd = {.fd = PQsocket(store->conn), .events = POLLIN};

    for (int i = 0; i < 4 && poll(&fd, 1, 0) > 0; i++) {
        if (!PQconsumeInput(store->conn))
            return true;
        PQisBusy(store->conn); /* parses the input and passes a shutdown notice to on_notice */
    }
    return store->broken || PQstatus(store->conn) == CONNECTION_BAD;
}

int jobq__pgsql_enter(pgsql_store *store, bool for_schema)
{
    if (store->conn && is_connection_closed(store))
        jobq__pgsql_disconnect(store);
    if (!store->conn) {
        int rc = connect_store(store, for_schema);

        if (rc < 0)
            return rc;
    }
    store->deadline_us = jobq__clock_mono_us() + store->read_ms * 1000;
    return 0;
}

int jobq__pgsql_leave(pgsql_store *store, int rc)
{
    if (store->broken) {
        struct jobq_error saved;

        jobq__error_save(&saved);
        jobq__pgsql_disconnect(store);
        jobq__error_restore(&saved);
    }
    return rc;
}

/* ---- the driver's table ---------------------------------------------------------------------- */

static void free_store(pgsql_store *store)
{
    for (int i = 0; i < ST_COUNT; i++)
        jobq__free(store->expanded_sql[i]);
    jobq__free(store);
}

static int open_store(const jobq_driver_config *config, void **store_out)
{
    const char *schema = config->schema ? config->schema : "jobqueue";
    pgsql_store *store = jobq__zalloc(sizeof(*store));
    size_t n = strlen(schema);

    if (!store)
        return jobq__error_nomem();
    store->config = config;
    snprintf(store->schema, sizeof(store->schema), "\"%s\"", schema);
    /* Any other schema may also contain the application's objects. */
    store->prefix = strncmp(schema, "jobqueue", strlen("jobqueue")) == 0 ? "" : "jobqueue_";
    /* Channel names, like all identifiers, are limited to 63 bytes. */
    snprintf(store->channel, sizeof(store->channel), "jobqueue_%s",
             n > 54 ? schema + n - 54 : schema);
    store->connect_ms = config->connect_timeout_ms > 0 ? config->connect_timeout_ms : CONNECT_MS;
    store->read_ms = config->read_timeout_ms > 0 ? config->read_timeout_ms : READ_MS;
    store->idle_key = (int64_t)(jobq__rng_u64() >> 1);
    *store_out = store;
    return 0;
}

static void close_store(void *handle)
{
    pgsql_store *store = handle;

    if (!store)
        return;
    jobq__pgsql_disconnect(store);
    free_store(store);
}

/* Called in a forked child. PQfinish would terminate the parent's session, so this closes only the
 * child's descriptor and leaks libpq's memory. */
static void close_after_fork(void *handle)
{
    pgsql_store *store = handle;

    if (store->conn && PQsocket(store->conn) >= 0)
        close(PQsocket(store->conn));
    store->conn = NULL;
    free_store(store);
}

static int migrate_schema(void *handle)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, true); /* a new connection migrates the schema */

    return rc < 0 ? rc : jobq__pgsql_leave(store, jobq__pgsql_make_schema(store));
}

const jobq_driver jobq__pgsql_driver = {
    .abi = JOBQ_DRIVER_ABI,
    .size = sizeof(jobq_driver),
    .name = "postgresql",
    .schemes = "postgresql postgres",
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_WAKE | JOBQ_FEATURE_PRIORITY |
                JOBQ_FEATURE_UNIQUE | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_DUE_ORDER |
                JOBQ_FEATURE_USER_STATEMENT | JOBQ_FEATURE_TX_STATEMENT,
    .max_batch = MAX_BATCH,
    .max_body = MAX_BODY,
    .options = "schema ca cert key verify listen connect_timeout",
    .accepts_option = jobq__pgsql_accepts_option,
    .client_options = jobq__pgsql_client_options,
    .open = open_store,
    .close = close_store,
    .after_fork = close_after_fork,
    .schema = migrate_schema,
    .push = jobq__pgsql_push,
    .exchange = jobq__pgsql_exchange,
    .renew = jobq__pgsql_renew,
    .deregister = jobq__pgsql_deregister,
    .list_reserved = jobq__pgsql_list_reserved,
    .workers = jobq__pgsql_workers,
    .wait = jobq__pgsql_wait,
    .maintain = jobq__pgsql_maintain,
    .find = jobq__pgsql_find,
    .audit = jobq__pgsql_audit,
    .diagnose = jobq__pgsql_diagnose,
    .capacity = jobq__pgsql_capacity,
    .add_metrics = jobq__pgsql_add_metrics,
    .read_metrics = jobq__pgsql_read_metrics,
    .execute_fenced = jobq__pgsql_execute_fenced,
    .tx_statement = jobq__pgsql_tx_statement,
    .list = jobq__pgsql_list,
    .counts = jobq__pgsql_counts,
    .queues = jobq__pgsql_queues,
    .update_dead = jobq__pgsql_update_dead,
    .control = jobq__pgsql_control,
    .cancel = jobq__pgsql_cancel,
    .clear = jobq__pgsql_clear,
    .now = jobq__pgsql_now,
};
