/* SPDX-License-Identifier: MIT
 *
 * Opens a connection: translates the DSN into libpq options, and finds a host that accepts.
 *
 * The driver tries each host itself, because libpq's asynchronous connect would wait forever for an
 * unresponsive host. It gives each host a turn of at most TURN_MS. If host A has not answered by
 * then, its attempt stays open while one for host B starts, and the first to succeed is used.
 */
#include <jobqueue/sys/array.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/bundled.h"
#include "util/clock.h"
#include "util/platform.h"
#include "util/str.h"

enum { MIN_SERVER_VERSION = 120000, MAX_OPTIONS = 128, HOST_MAX = 256, TURN_MS = 1000 };

/* Common libpq options, for spelling suggestions. */
const char *const jobq__pgsql_client_options[] = {
    "application_name",
    "channel_binding",
    "dbname",
    "host",
    "hostaddr",
    "options",
    "passfile",
    "password",
    "port",
    "service",
    "sslcert",
    "sslcrl",
    "sslkey",
    "sslmode",
    "sslpassword",
    "sslrootcert",
    "user",
    "keepalives",
    "target_session_attrs",
    NULL,
};

/* Accepts all libpq keywords except those that the driver must control. */
bool jobq__pgsql_accepts_option(const char *name)
{
    static const char *const reserved[] = {"client_encoding", "replication", "connect_timeout"};
    PQconninfoOption *known;
    bool found = false;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(reserved); i++)
        if (strcmp(name, reserved[i]) == 0)
            return false;
    known = PQconndefaults();
    for (size_t i = 0; known && known[i].keyword && !found; i++)
        found = strcmp(known[i].keyword, name) == 0;
    PQconninfoFree(known);
    return found;
}

/* ---- libpq options --------------------------------------------------------------------------- */

typedef struct {
    const char *names[MAX_OPTIONS + 1], *values[MAX_OPTIONS + 1];
    int count;
} option_list;

/* Appends an option, unless its value is NULL. If a name occurs twice, libpq uses the later
 * value. */
static void add_option(option_list *list, const char *name, const char *value)
{
    if (!value || list->count >= MAX_OPTIONS)
        return;
    list->names[list->count] = name;
    list->values[list->count++] = value;
}

/* Translates jobqueue's own TLS options (ca, cert and verify) into libpq's sslmode. Returns NULL if
 * none of them is set. `verify` is true by default, and verify_explicit means that the user has set
 * it. The first rule that applies decides:
 * - An explicit verify=true gives verify-full.
 * - A verifying mode from the DSN or the environment is kept.
 * - A `ca` gives verify-full, unless verify=false.
 * - Otherwise the connection is only encrypted. */
static const char *required_sslmode(const jobq_driver_config *config)
{
    const char *sslmode = jobq__dsn_option(config, "sslmode");

    if (!config->ca && !config->cert && !config->verify_explicit)
        return NULL;
    if (config->verify && config->verify_explicit)
        return "verify-full";
    sslmode = sslmode ? sslmode : getenv("PGSSLMODE");
    if (sslmode && strncmp(sslmode, "verify-", strlen("verify-")) == 0)
        return sslmode;
    return config->verify && config->ca ? "verify-full" : "require";
}

static int check_sslmode(const jobq_driver_config *config)
{
    const char *sslmode = jobq__dsn_option(config, "sslmode");

    if (!sslmode || !required_sslmode(config) ||
        jobq__str_list_contains("require verify-ca verify-full", sslmode, strlen(sslmode)))
        return 0;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "postgresql", 0,
                                  "postgresql: sslmode=%s contradicts ca, cert or verify, which "
                                  "require TLS (allowed: require, verify-ca, verify-full)",
                                  sslmode);
}

static bool has_root_crt(const char *home)
{
    char path[PATH_MAX];

    jobq__format(path, sizeof(path), "%s/.postgresql/root.crt", home ? home : "");
    return access(path, F_OK) == 0;
}

/* Returns whether the user may have configured root certificates by libpq's own means, which the
 * system's must not override. Depending on its version, libpq takes the home directory from $HOME
 * or from the password database, so both are checked. */
static bool has_libpq_ca(const jobq_driver_config *config)
{
    struct passwd entry, *user = NULL;
    char strings[4096];

    getpwuid_r(geteuid(), &entry, strings, sizeof(strings), &user);
    return jobq__dsn_option(config, "sslrootcert") || getenv("PGSSLROOTCERT") ||
           jobq__dsn_option(config, "service") || getenv("PGSERVICE") ||
           has_root_crt(getenv("HOME")) || (user && has_root_crt(user->pw_dir));
}

static void add_tls_options(option_list *list, const jobq_driver_config *config)
{
    const char *sslmode = required_sslmode(config);

    add_option(list, "sslmode", sslmode);
    /* Omit `ca` with sslmode=require, which is meant to skip verification. Given a root
     * certificate, libpq would verify the chain even in that mode. */
    add_option(list, "sslrootcert", sslmode && strcmp(sslmode, "require") != 0 ? config->ca : NULL);
    if (config->verify && config->verify_explicit && !config->ca && !has_libpq_ca(config))
        add_option(list, "sslrootcert", jobq__system_ca_file());
    add_option(list, "sslcert", config->cert);
    add_option(list, "sslkey", config->key);
}

static void add_all_options(option_list *list, const jobq_driver_config *config, const char *host,
                            const char *port, bool multiple_hosts)
{
    const char *path = config->path.p;

    add_option(list, "fallback_application_name", "jobqueue");
    /* Detect a half-open connection sooner if there is another host to fail over to. */
    add_option(list, "keepalives_idle", multiple_hosts ? "2" : "30");
    add_option(list, "keepalives_interval", multiple_hosts ? "1" : "10");
    add_option(list, "keepalives_count", "3");
    /* On macOS, looking for Kerberos credentials crashes a process that has been forked. */
    add_option(list, "gssencmode", JOBQ__LINUX || getenv("PGGSSENCMODE") ? NULL : "disable");
    add_option(list, "user", config->user.n ? config->user.p : NULL);
    add_option(list, "password", config->password.p);
    if (path && path[0] == '/') /* postgresql:///name */
        path++;
    add_option(list, "dbname", path && path[0] ? path : NULL);
    add_option(list, "target_session_attrs", multiple_hosts ? "read-write" : NULL);
    for (size_t i = 0; i < config->extra_count; i++)
        add_option(list, config->extra[i].name, config->extra[i].value);
    add_option(list, "host", host[0] ? host : NULL);
    add_option(list, "port", port[0] ? port : NULL);
    add_tls_options(list, config);
    add_option(list, "client_encoding", "UTF8");
}

/* ---- hosts ----------------------------------------------------------------------------------- */

typedef struct {
    char host[HOST_MAX], port[8];
} endpoint;

/* Returns the comma-separated hosts. The option ?host= overrides those after "postgresql://". */
static const char *host_list(const jobq_driver_config *config)
{
    const char *option = jobq__dsn_option(config, "host");

    if (option)
        return option;
    return config->host.n ? config->host.p : "";
}

static size_t count_hosts(const jobq_driver_config *config)
{
    size_t n = 1;

    if (jobq__dsn_option(config, "hostaddr")) /* libpq pairs this list with the hosts itself */
        return 1;
    for (const char *p = host_list(config); *p; p++)
        n += *p == ',';
    return n;
}

/* Returns an item of a comma-separated list, or the last one if the list is too short. */
static jobq_slice list_item(const char *list, size_t index)
{
    for (; index > 0 && strchr(list, ','); index--)
        list = strchr(list, ',') + 1;
    return jobq__slice(list, strcspn(list, ","));
}

/* Parses one item of a host list: "h", "h:1" or "[::1]:1". */
static void parse_endpoint(const char *item, size_t length, endpoint *out)
{
    const char *end = item + length;
    const char *bracket = length && item[0] == '[' ? memchr(item, ']', length) : NULL;
    const char *search_from = bracket ? bracket : item;
    const char *colon = memchr(search_from, ':', (size_t)(end - search_from));
    const char *host = item, *host_end = colon ? colon : end;

    if (bracket) {
        host = item + 1;
        host_end = bracket;
    }
    snprintf(out->host, sizeof(out->host), "%.*s", (int)(host_end - host), host);
    if (colon)
        snprintf(out->port, sizeof(out->port), "%.*s", (int)(end - colon - 1), colon + 1);
}

/* Finds the host and port at a position of the host list. A DSN can list them as
 * "postgresql://a:1,b:2/db" or as "?host=a,b&port=1,2". An empty string in *out leaves that value
 * to libpq. */
static void get_endpoint(const jobq_driver_config *config, size_t index, endpoint *out)
{
    const char *ports = jobq__dsn_option(config, "port");
    const jobq_slice host = list_item(host_list(config), index);

    memset(out, 0, sizeof(*out));
    if (config->port && !ports)
        snprintf(out->port, sizeof(out->port), "%d", config->port);
    if (count_hosts(config) == 1) {
        snprintf(out->host, sizeof(out->host), "%s", host_list(config));
        return;
    }
    if (jobq__dsn_option(config, "host"))
        snprintf(out->host, sizeof(out->host), "%.*s", (int)host.n, (const char *)host.p);
    else
        parse_endpoint(host.p, host.n, out);
    if (ports) {
        const jobq_slice port = list_item(ports, index);

        snprintf(out->port, sizeof(out->port), "%.*s", (int)port.n, (const char *)port.p);
    }
}

/* ---- connecting ------------------------------------------------------------------------------ */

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
    const bool multiple_hosts = strchr(host_list(store->config), ',') != NULL;
    PGconn **conn = &attempts->conns[index];
    option_list list = {.count = 0};
    endpoint address;

    get_endpoint(store->config, index, &address);
    add_all_options(&list, store->config, address.host, address.port, multiple_hosts);
    *conn = PQconnectStartParams(list.names, list.values, /* expand_dbname */ 0);
    if (!*conn)
        return jobq__error_nomem();
    attempts->fds[index].events = POLLOUT;
    PQsetErrorVerbosity(*conn, PQERRORS_VERBOSE);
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
 * this host's fails, or `wait_ms` has passed. Returns 0 if store->conn is now set. After an error,
 * the host's element of `conns` is NULL unless its attempt is still in progress. */
static int take_turn(pgsql_store *store, attempt_list *attempts, size_t index, int64_t wait_ms)
{
    const int rc = attempts->conns[index] ? 0 : start_attempt(store, attempts, index);
    int64_t remaining_us = wait_ms * 1000;
    const int64_t deadline_us = jobq__clock_mono_us() + remaining_us;
    endpoint address;

    if (rc < 0)
        return rc;
    for (; is_in_progress(attempts->conns[index]) && remaining_us > 0;
         remaining_us = deadline_us - jobq__clock_mono_us()) {
        poll_attempts(store, attempts, remaining_us);
        if (store->conn)
            return 0;
    }
    if (!is_in_progress(attempts->conns[index]))
        return close_failed_attempt(&attempts->conns[index]);
    get_endpoint(store->config, index, &address);
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "postgresql", 0,
                                  "postgresql: cannot connect to %s: no response within %lld ms",
                                  address.host[0] ? address.host : "the server",
                                  (long long)store->connect_timeout_ms);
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

/* Gives the hosts their turns in rotation until one accepts, all refuse in a row, or
 * connect_timeout is used up. A host that has refused is tried again while another is silent,
 * because it may be a standby that is being promoted. Returns 0 or the last turn's error. */
static int take_turns(pgsql_store *store, attempt_list *attempts)
{
    const size_t n = attempts->count;
    int64_t remaining_ms = store->connect_timeout_ms;
    const int64_t turn_ms = jobq__min(TURN_MS, remaining_ms / (int64_t)n + 1);
    int rc = 0;

    for (size_t i = store->host_index, refusals = 0; refusals < n && remaining_ms > 0; i++) {
        rc = take_turn(store, attempts, i % n, jobq__min(turn_ms, remaining_ms));
        if (rc == 0)
            break;
        if (attempts->conns[i % n]) { /* the host has not answered yet */
            refusals = 0;
            remaining_ms -= turn_ms;
        } else {
            refusals++;
        }
    }
    for (size_t i = 0; i < n; i++)
        PQfinish(attempts->conns[i]);
    return rc;
}

int jobq__pgsql_dial(pgsql_store *store)
{
    const size_t n = count_hosts(store->config);
    attempt_list attempts = {.conns = jobq__zalloc(n * sizeof(PGconn *)),
                             .fds = jobq__zalloc(n * sizeof(struct pollfd)),
                             .count = n};
    int rc = check_sslmode(store->config);

    if (rc == 0)
        rc = attempts.conns && attempts.fds ? take_turns(store, &attempts) : jobq__error_nomem();
    jobq__free(attempts.conns);
    jobq__free(attempts.fds);
    return rc ? rc : check_server(store);
}
