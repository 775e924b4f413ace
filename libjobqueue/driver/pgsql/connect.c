/* SPDX-License-Identifier: MIT
 *
 * Opens and closes connections. Every operation runs between jobq__pgsql_enter(), which reconnects
 * if the server has closed the idle connection, and jobq__pgsql_leave(). Code that finds the
 * connection unusable sets store->broken, and jobq__pgsql_leave() then closes it.
 */
#include <poll.h>
#include <time.h>

#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/connect.sql.inc"
#include "util/clock.h"

enum { TERMINATE_TIMEOUT_US = 500000, TERMINATE_POLL_NS = 5000000, MAX_IDLE_READS = 4 };

void jobq__pgsql_restart_deadline(pgsql_store *store)
{
    store->deadline_us = jobq__clock_mono_us() + store->read_timeout_ms * 1000;
}

/* ---- connecting and disconnecting ------------------------------------------------------------ */

void jobq__pgsql_disconnect(pgsql_store *store)
{
    PQfinish(store->conn);
    store->conn = NULL;
    store->broken = store->listening = store->unreplicated = false;
    store->wakeup_count = 0;
    store->listener_expires_us = store->listener_position = store->watch_renew_us = 0;
    store->pid = 0;
    for (int i = 0; i < store->statement_count; i++)
        store->statements[i].used = store->statements[i].prepared = false;
    jobq__pgsql_reset_marks(store);
}

/* Sets store->pooled. The user can declare that with `listen=false`. Otherwise a pooler is
 * recognized by the process id that it invents for the handshake, which differs from the real one
 * that the query returns.
 *
 * If the session is not shared, the query also sets a safe search path. */
static int init_session(pgsql_store *store)
{
    enum { PID, BACKEND_START, COLUMNS };
    const int handshake_pid = PQbackendPID(store->conn);
    pgsql_params args = {0};
    int64_t row[COLUMNS];
    int rc;

    /* The query sets the search path only if this is the session's process id. 0 never is. */
    jobq__pgsql_add_int(&args, store->config->listen ? handshake_pid : 0);
    store->pooled = true; /* assumed until the result arrives */
    rc = jobq__pgsql_run_integers(store, SQL_INIT_SESSION, &args, PG_SAFE_TO_RETRY, row, COLUMNS);
    if (rc < 0)
        return rc;
    /* Identify the server process for terminate_lost_backend. Behind a pooler it also serves other
     * clients and must not be terminated, so the pid is 0. */
    store->pid = row[PID] == handshake_pid ? row[PID] : 0;
    store->backend_start_us = row[BACKEND_START];
    store->pooled = !store->config->listen || store->pid == 0;
    return 0;
}

/* Terminates the backend of the previous connection, whose last call got no reply, and waits
 * briefly for it to exit. Otherwise that call could still reserve jobs after the worker has asked
 * the server which jobs it holds. Fails only if the new connection breaks. */
static int terminate_lost_backend(pgsql_store *store)
{
    const int64_t until_us = jobq__clock_mono_us() + TERMINATE_TIMEOUT_US;

    while (jobq__clock_mono_us() < until_us) {
        pgsql_params args = {0};
        int64_t is_running = false; /* also after an error such as missing privileges */
        int rc;

        jobq__pgsql_add_int(&args, store->lost_pid);
        jobq__pgsql_add_int(&args, store->lost_backend_start_us);
        rc = jobq__pgsql_run_integers(store, SQL_TERMINATE_BACKEND, &args, PG_SAFE_TO_RETRY,
                                      &is_running, 1);
        if (rc < 0 && store->broken)
            return rc;
        if (!is_running)
            break;
        nanosleep(&(struct timespec){0, TERMINATE_POLL_NS}, NULL);
    }
    store->lost_pid = 0;
    jobq__error_clear();
    return 0;
}

static int configure(pgsql_store *store, bool may_migrate)
{
    int rc;

    if (PQsetnonblocking(store->conn, 1) != 0)
        return jobq__pgsql_connection_error(store, /* in_doubt */ false);
    rc = init_session(store);
    if (rc == 0 && store->lost_pid)
        rc = terminate_lost_backend(store);
    if (rc < 0)
        return rc;
    return jobq__pgsql_check_schema(store, store->config->migrate || may_migrate);
}

static int connect_store(pgsql_store *store, bool may_migrate)
{
    int rc = jobq__pgsql_dial(store);

    jobq__pgsql_restart_deadline(store);
    if (rc == 0)
        rc = configure(store, may_migrate);
    if (rc >= 0)
        return 0;
    store->broken = true;
    return jobq__pgsql_leave(store, rc);
}

/* ---- beginning and ending an operation ------------------------------------------------------- */

/* Reads the pending input of an idle connection, which is either a notification or the server
 * closing the connection. Returns true in the latter case. */
static bool is_connection_closed(pgsql_store *store)
{
    struct pollfd fd = {.fd = PQsocket(store->conn), .events = POLLIN};

    for (int i = 0; i < MAX_IDLE_READS && poll(&fd, 1, 0) > 0; i++) {
        if (!PQconsumeInput(store->conn))
            return true;
        PQisBusy(store->conn); /* parses the input and sets `broken` on a shutdown notice */
    }
    return store->broken || PQstatus(store->conn) == CONNECTION_BAD;
}

/* `may_migrate` allows a new connection to create or upgrade the tables even if the option
 * `migrate` is off. */
static int enter(pgsql_store *store, bool may_migrate)
{
    if (store->conn && is_connection_closed(store))
        jobq__pgsql_disconnect(store);
    if (!store->conn) {
        int rc = connect_store(store, may_migrate);

        if (rc < 0)
            return rc;
    }
    jobq__pgsql_restart_deadline(store);
    return 0;
}

int jobq__pgsql_enter(pgsql_store *store)
{
    return enter(store, /* may_migrate */ false);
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

/* Creates or upgrades the schema. Here, config->migrate tells the two callers apart:
 * - True: the automatic migration at a store's first use. It does nothing if the version is
 *   current.
 * - False: an explicit `jobqueue migrate`, during which jobq__store_schema clears the option. It
 *   always runs, so that it also restores missing functions. */
int jobq__pgsql_schema(void *handle)
{
    pgsql_store *store = handle;
    const bool was_connected = store->conn != NULL;
    int rc = enter(store, /* may_migrate */ true);

    if (rc < 0)
        return rc;
    if (!store->config->migrate)
        rc = jobq__pgsql_migrate(store);
    else if (was_connected) /* connecting includes this check */
        rc = jobq__pgsql_check_schema(store, /* may_migrate */ true);
    return jobq__pgsql_leave(store, rc);
}
