/* SPDX-License-Identifier: MIT
 *
 * Opens a connection to the first of the DSN's hosts that accepts.
 *
 * The driver tries each host itself, because libpq's asynchronous connect would wait forever for an
 * unresponsive host. It gives each host a turn of at most TURN_MS. If host A has not answered by
 * then, its attempt stays open while one for host B starts, and the first to succeed is used.
 */
#include <poll.h>
#include <string.h>

#include "driver/pgsql/client/dsn.h"
#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/platform.h"

enum { MIN_SERVER_VERSION = 120000, TURN_MS = 1000 };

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

/* The connection attempts. Both arrays have one element per host. */
typedef struct {
    PGconn **conns;     /* NULL = none; a failed attempt stays until its host's turn */
    struct pollfd *fds; /* what each attempt is waiting for */
    size_t count;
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
    PGconn **conn = &attempts->conns[index];

    *conn = jobq__pgsql_start_connection(store->config, index);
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
    PGconn **conn = &attempts->conns[index];
    const PostgresPollingStatusType status = PQconnectPoll(*conn);

    attempts->fds[index].events = status == PGRES_POLLING_WRITING ? POLLOUT : POLLIN;
    if (status == PGRES_POLLING_OK) {
        PQsetErrorVerbosity(*conn, PQERRORS_DEFAULT);
        store->conn = *conn;
        store->host_index = index;
        *conn = NULL;
    }
}

/* Waits for the attempts' sockets, and continues those that are ready until one has connected. */
static void poll_attempts(pgsql_store *store, attempt_list *attempts, int64_t timeout_us)
{
    for (size_t i = 0; i < attempts->count; i++)
        attempts->fds[i].fd =
            is_in_progress(attempts->conns[i]) ? PQsocket(attempts->conns[i]) : -1;
    if (jobq__os_poll_us(attempts->fds, attempts->count, timeout_us) <= 0)
        return;
    for (size_t i = 0; i < attempts->count && !store->conn; i++)
        if (attempts->fds[i].revents)
            continue_attempt(store, attempts, i);
}

/* Starts an attempt for a host unless it has one. Then continues all attempts until one succeeds,
 * this host's fails, or `wait_ms` has passed. Returns 0 if store->conn is now set. A failed attempt
 * is closed. One that has merely had no answer stays open, although the turn returns an error. */
static int take_turn(pgsql_store *store, attempt_list *attempts, size_t index, int64_t wait_ms)
{
    const int rc = attempts->conns[index] ? 0 : start_attempt(store, attempts, index);
    int64_t remaining_us = wait_ms * 1000;
    const int64_t deadline_us = jobq__clock_mono_us() + remaining_us;
    pgsql_endpoint address;

    if (rc < 0)
        return rc;
    while (is_in_progress(attempts->conns[index]) && remaining_us > 0) {
        poll_attempts(store, attempts, remaining_us);
        if (store->conn)
            return 0;
        remaining_us = deadline_us - jobq__clock_mono_us();
    }
    if (!is_in_progress(attempts->conns[index]))
        return close_failed_attempt(&attempts->conns[index]);
    jobq__pgsql_get_endpoint(store->config, index, &address);
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: cannot connect to %s: no response within %lld ms",
                                  address.host[0] ? address.host : "the server",
                                  (long long)store->connect_timeout_ms);
}

/* Gives the hosts their turns in rotation until one accepts, all refuse in a row, or
 * connect_timeout is used up. A host that has refused is tried again while another is silent,
 * because it may be a standby that is being promoted. Returns 0 or the last turn's error. */
static int take_turns(pgsql_store *store, attempt_list *attempts)
{
    const size_t n = attempts->count;
    int64_t remaining_ms = store->connect_timeout_ms;
    /* With a short timeout, the turns shrink so that every host gets one. */
    const int64_t turn_ms = jobq__min(TURN_MS, remaining_ms / (int64_t)n + 1 /* never 0 */);
    size_t host = store->host_index % n; /* the last one used, or the next after a lost reply */
    size_t refusals = 0;
    int rc = 0;

    while (refusals < n && remaining_ms > 0) {
        rc = take_turn(store, attempts, host, jobq__min(turn_ms, remaining_ms));
        if (rc == 0)
            break;
        if (is_in_progress(attempts->conns[host])) {
            refusals = 0;
            remaining_ms -= turn_ms;
        } else {
            refusals++;
        }
        host = (host + 1) % n;
    }
    for (size_t i = 0; i < n; i++)
        PQfinish(attempts->conns[i]);
    return rc;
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

int jobq__pgsql_dial(pgsql_store *store)
{
    const size_t n = jobq__pgsql_count_hosts(store->config);
    attempt_list attempts = {.conns = jobq__zalloc(n * sizeof(PGconn *)),
                             .fds = jobq__zalloc(n * sizeof(struct pollfd)),
                             .count = n};
    int rc = jobq__pgsql_check_sslmode(store->config);

    if (rc == 0)
        rc = attempts.conns && attempts.fds ? take_turns(store, &attempts) : jobq__error_nomem();
    jobq__free(attempts.conns);
    jobq__free(attempts.fds);
    return rc ? rc : check_server(store);
}
