/* SPDX-License-Identifier: MIT
 *
 * Opens and closes connections. Every operation runs between jobq__pgsql_enter(), which reconnects
 * if the server has closed the idle connection, and jobq__pgsql_leave(). Code that finds the
 * connection unusable sets store->broken, and jobq__pgsql_leave() then closes it.
 */
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "driver/pgsql/client/dsn.h"
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/client.sql.inc"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/platform.h"

enum { MIN_SERVER_VERSION = 120000, TURN_MS = 1000, MAX_OTHER_ADDRESSES = 16 };

enum { TERMINATE_TIMEOUT_US = 500000, TERMINATE_POLL_NS = 5000000, MAX_IDLE_READS = 4 };

/* ---- choosing a host ------------------------------------------------------------------------- */

/* Opens a connection to the first of the DSN's hosts that accepts.
 *
 * The driver tries each host itself, because libpq's asynchronous connect would wait forever for an
 * unresponsive host. It gives each host a turn of at most TURN_MS. If host A has not answered by
 * then, its attempt stays open while one for host B starts, and the first to succeed is used.
 *
 * libpq resolves a host's name, and moves on to its next address if one refuses. If the host has
 * not answered in its first turn, its other addresses get attempts and turns of their own. */

/* Sets store->broken if the server is ending the session, and store->unreplicated if it has stopped
 * waiting for synchronous standbys to confirm a commit. Both arrive as mere warnings. */
static void on_notice(void *user_data, const PGresult *notice)
{
    const char *state = PQresultErrorField(notice, PG_DIAG_SQLSTATE);
    const char *source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    pgsql_store *store = user_data;

    /* The warning about an unreplicated commit has no SQLSTATE of its own, and its text may be
     * translated. It is therefore recognized by the server function that raised it. */
    store->unreplicated |= source && strcmp(source, "SyncRepWaitForLSN") == 0;
    store->broken |= state && strncmp(state, "57P", 3) == 0; /* the session is being ended */
}

/* A host, or one of its other addresses. */
typedef struct {
    pgsql_endpoint endpoint;
    size_t host_index;
    bool has_added_addresses;
    PGconn *conn; /* NULL = none; a failed connection stays until the attempt's turn */
} attempt;

typedef struct {
    attempt *items;
    struct pollfd *fds; /* what each attempt is waiting for */
    size_t count, capacity;
} attempt_list;

static bool is_in_progress(const PGconn *conn)
{
    return conn && PQstatus(conn) != CONNECTION_BAD;
}

/* Frees the attempt, and returns its error. */
static int close_failed_attempt(PGconn **conn)
{
    const int rc = jobq__pgsql_dial_error(PQerrorMessage(*conn), PQconnectionNeedsPassword(*conn));

    PQfinish(*conn);
    *conn = NULL;
    return rc;
}

static int start_attempt(pgsql_store *store, attempt_list *attempts, size_t index)
{
    PGconn **conn = &attempts->items[index].conn;

    *conn = jobq__pgsql_start_connection(store->config, &attempts->items[index].endpoint);
    if (!*conn)
        return jobq__error_nomem();
    attempts->fds[index].events = POLLOUT;
    PQsetErrorVerbosity(*conn, PQERRORS_VERBOSE); /* puts the SQLSTATE into the message */
    PQsetNoticeReceiver(*conn, on_notice, store);
    return 0;
}

/* Continues an attempt whose socket is ready, and sets store->conn if that completes it. */
static void continue_attempt(pgsql_store *store, attempt_list *attempts, size_t index)
{
    PGconn **conn = &attempts->items[index].conn;
    const PostgresPollingStatusType status = PQconnectPoll(*conn);

    attempts->fds[index].events = status == PGRES_POLLING_WRITING ? POLLOUT : POLLIN;
    if (status == PGRES_POLLING_OK) {
        PQsetErrorVerbosity(*conn, PQERRORS_DEFAULT);
        store->conn = *conn;
        store->host_index = attempts->items[index].host_index;
        *conn = NULL;
    }
}

/* Waits for the attempts' sockets, and continues those that are ready until one has connected. */
static void poll_attempts(pgsql_store *store, attempt_list *attempts, int64_t timeout_us)
{
    for (size_t i = 0; i < attempts->count; i++)
        attempts->fds[i].fd =
            is_in_progress(attempts->items[i].conn) ? PQsocket(attempts->items[i].conn) : -1;
    if (jobq__os_poll_us(attempts->fds, attempts->count, timeout_us) <= 0)
        return;
    for (size_t i = 0; i < attempts->count && !store->conn; i++)
        if (attempts->fds[i].revents)
            continue_attempt(store, attempts, i);
}

/* Connects an attempt unless it is in progress. Then continues all attempts until one succeeds,
 * this one fails, or `wait_ms` has passed. Returns an error if this one has failed, and closes it.
 * One that has merely had no answer stays open. */
static int take_turn(pgsql_store *store, attempt_list *attempts, size_t index, int64_t wait_ms)
{
    PGconn **conn = &attempts->items[index].conn;
    const int rc = *conn ? 0 : start_attempt(store, attempts, index);
    int64_t remaining_us = wait_ms * 1000;
    const int64_t deadline_us = jobq__clock_mono_us() + remaining_us;

    if (rc < 0)
        return rc;
    while (is_in_progress(*conn) && remaining_us > 0) {
        poll_attempts(store, attempts, remaining_us);
        if (store->conn)
            return 0;
        remaining_us = deadline_us - jobq__clock_mono_us();
    }
    return is_in_progress(*conn) ? 0 : close_failed_attempt(conn);
}

/* Whether libpq has resolved a name. It has not for a Unix socket or with `hostaddr`, which can
 * also come from the environment or a service file. */
static bool has_resolved_name(PGconn *conn)
{
    PQconninfoOption *options = PQconninfo(conn);
    bool has_resolved = options && PQhostaddr(conn)[0];

    for (const PQconninfoOption *option = options; has_resolved && option->keyword; option++)
        has_resolved = strcmp(option->keyword, "hostaddr") != 0 || !option->val || !option->val[0];
    PQconninfoFree(options);
    return has_resolved;
}

/* Adds an attempt for each address of a silent host, except the one that it is waiting for. Returns
 * whether it has added any. */
static bool add_other_addresses(attempt_list *attempts, attempt *silent)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const size_t old_count = attempts->count;
    attempt other = {.host_index = silent->host_index, .has_added_addresses = true};
    pgsql_endpoint *endpoint = &other.endpoint;
    struct addrinfo *resolved;

    if (silent->has_added_addresses)
        return false;
    silent->has_added_addresses = true;
    snprintf(endpoint->host, sizeof(endpoint->host), "%s", PQhost(silent->conn));
    snprintf(endpoint->port, sizeof(endpoint->port), "%s", PQport(silent->conn));
    if (!has_resolved_name(silent->conn) || getaddrinfo(endpoint->host, NULL, &hints, &resolved))
        return false;
    for (const struct addrinfo *p = resolved; p && attempts->count < attempts->capacity;
         p = p->ai_next)
        if (getnameinfo(p->ai_addr, p->ai_addrlen, endpoint->address, sizeof(endpoint->address),
                        NULL, 0, NI_NUMERICHOST) == 0 &&
            strcmp(endpoint->address, PQhostaddr(silent->conn)) != 0)
            attempts->items[attempts->count++] = other;
    freeaddrinfo(resolved);
    return attempts->count > old_count;
}

/* With a short timeout, the turns shrink so that every attempt gets one, and time is left for
 * addresses that are added later. */
static int64_t measure_turn_ms(const attempt_list *attempts, int64_t remaining_ms)
{
    return jobq__min(TURN_MS, remaining_ms / (int64_t)(attempts->count + 1) + 1 /* never 0 */);
}

/* `refusal` is the last error of another attempt, or empty. It may be the real problem, such as a
 * wrong password. */
static int no_response_error(const pgsql_store *store, const PGconn *silent, const char *refusal)
{
    return jobq__error_set_driver(
        JOBQ_ECONNECT, JOBQ__RETRYABLE, "postgresql", 0,
        "postgresql: cannot connect to %s: no response within %lld ms%s%s", PQhost(silent),
        (long long)store->connect_timeout_ms, refusal[0] ? "; another address failed with: " : "",
        refusal);
}

/* Gives the attempts their turns in rotation until one succeeds, all are refused in a row, or
 * connect_timeout is used up. A host that has refused is tried again while another is silent,
 * because it may be a standby that is being promoted. */
static int take_turns(pgsql_store *store, attempt_list *attempts)
{
    int64_t remaining_ms = store->connect_timeout_ms;
    int64_t turn_ms = measure_turn_ms(attempts, remaining_ms);
    struct jobq_error refusal = {0};
    size_t refusals = 0;

    /* The first is the last host used, or the next after a lost reply. */
    for (size_t i = store->host_index % attempts->count;; i = (i + 1) % attempts->count) {
        const int rc = take_turn(store, attempts, i, jobq__min(turn_ms, remaining_ms));

        if (store->conn)
            return 0;
        if (rc < 0) {
            if (++refusals == attempts->count)
                return rc;
            jobq__error_save(&refusal);
            continue;
        }
        refusals = 0;
        remaining_ms -= turn_ms;
        if (remaining_ms <= 0)
            return no_response_error(store, attempts->items[i].conn, refusal.message);
        if (add_other_addresses(attempts, &attempts->items[i]))
            turn_ms = measure_turn_ms(attempts, remaining_ms);
    }
}

static int check_server(pgsql_store *store)
{
    int version = PQserverVersion(store->conn);

    if (version >= MIN_SERVER_VERSION)
        return 0;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "postgresql", version,
                                  "postgresql: PostgreSQL 12 or newer is required, found %d.%d",
                                  version / 10000, version / 100 % 100);
}

static int try_hosts(pgsql_store *store, attempt_list *attempts)
{
    int rc;

    for (size_t i = 0; i < attempts->count; i++) {
        attempts->items[i].host_index = i;
        jobq__pgsql_get_endpoint(store->config, i, &attempts->items[i].endpoint);
    }
    rc = take_turns(store, attempts);
    for (size_t i = 0; i < attempts->count; i++)
        PQfinish(attempts->items[i].conn);
    return rc;
}

/* Opens store->conn, trying each host in turn. */
static int dial(pgsql_store *store)
{
    const size_t n = jobq__pgsql_count_hosts(store->config), capacity = n + MAX_OTHER_ADDRESSES;
    attempt_list attempts = {.items = jobq__zalloc(capacity * sizeof(attempt)),
                             .fds = jobq__zalloc(capacity * sizeof(struct pollfd)),
                             .count = n,
                             .capacity = capacity};
    int rc = jobq__pgsql_check_sslmode(store->config);

    if (rc == 0)
        rc = attempts.items && attempts.fds ? try_hosts(store, &attempts) : jobq__error_nomem();
    jobq__free(attempts.items);
    jobq__free(attempts.fds);
    return rc ? rc : check_server(store);
}

/* ---- connecting and disconnecting ------------------------------------------------------------ */

void jobq__pgsql_restart_deadline(pgsql_store *store)
{
    store->deadline_us = jobq__clock_mono_us() + store->read_timeout_ms * 1000;
}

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
 * If the session is not shared, the query also sets a safe search path and planner options. */
static int init_session(pgsql_store *store)
{
    enum { PID, BACKEND_START, COLUMNS };
    const int handshake_pid = PQbackendPID(store->conn);
    pgsql_params args = {0};
    int64_t row[COLUMNS];
    int rc;

    /* The query changes settings only if this is the session's process id. 0 never is. */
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
    int rc = dial(store);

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

static int call(pgsql_store *store, const char *direct_sql, const char *pooled_sql,
                pgsql_params *args, pgsql_lost_reply lost_reply, pgsql_rows *rows_out)
{
    int rc = jobq__pgsql_enter(store);

    *rows_out = jobq__pgsql_rows(NULL);
    if (rc < 0) {
        if (args)
            jobq__buf_free(&args->bytes);
        return rc;
    }
    rc = jobq__pgsql_run(store, store->pooled ? pooled_sql : direct_sql, args, lost_reply,
                         &rows_out->res);
    return jobq__pgsql_leave(store, rc);
}

int jobq__pgsql_call(pgsql_store *store, const char *sql, pgsql_params *args,
                     pgsql_lost_reply lost_reply, pgsql_rows *rows_out)
{
    return call(store, sql, sql, args, lost_reply, rows_out);
}

int jobq__pgsql_read(pgsql_store *store, const char *direct_sql, const char *pooled_sql,
                     pgsql_params *args, pgsql_rows *rows_out)
{
    return call(store, direct_sql, pooled_sql, args, PG_SAFE_TO_RETRY, rows_out);
}

int jobq__pgsql_call_integers(pgsql_store *store, const char *sql, pgsql_params *args,
                              pgsql_lost_reply lost_reply, int64_t *values, int count)
{
    pgsql_rows rows;
    const int rc = jobq__pgsql_call(store, sql, args, lost_reply, &rows);

    return rc ? rc : jobq__pgsql_read_integers_and_free(rows.res, values, count);
}

/* Creates or upgrades the schema. Here, config->migrate tells the two callers apart:
 * - True: the automatic migration at a store's first use. It does nothing if the version is
 *   current.
 * - False: an explicit `jobqueue migrate`, during which jobq__store_schema clears the option. It
 *   always runs, so that it also restores missing functions, and it fails if a push would. */
int jobq__pgsql_schema(void *handle)
{
    pgsql_store *store = handle;
    const bool was_connected = store->conn != NULL;
    int rc = enter(store, /* may_migrate */ true);

    if (rc < 0)
        return rc;
    if (!store->config->migrate) {
        rc = jobq__pgsql_migrate(store);
        rc = rc ? rc : jobq__pgsql_check_push(store);
    } else if (was_connected) { /* connecting includes this check */
        rc = jobq__pgsql_check_schema(store, /* may_migrate */ true);
    }
    return jobq__pgsql_leave(store, rc);
}

int jobq__pgsql_schema_version(void *store, int64_t *version_out)
{
    const int rc = jobq__pgsql_enter(store);

    return rc < 0 ? rc : jobq__pgsql_leave(store, jobq__pgsql_read_version(store, version_out));
}
