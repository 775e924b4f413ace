/* SPDX-License-Identifier: MIT
 *
 * Opens, reuses and closes the connection to the server.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/schema.sql.inc"
#include "driver/mysql/sql/queries/session.sql.inc"
#include "util/clock.h"
#include "util/os/bundled.h"
#include "util/os/fd.h"

const char *const jobq__mysql_option_names[] = {"socket", "tls", NULL};

enum { DEFAULT_PORT = 3306 };
/* A connection used this recently is not checked before reuse, which saves a system call per
 * push. */
enum { RECENTLY_USED_US = 2000 };
/* The client stops reusing an idle connection before the server (MYSQL_SERVER_IDLE_S) or a NAT
 * gateway drops it. */
enum { CLIENT_IDLE_S = 200 };

/* ---- options --------------------------------------------------------------------------------- */

/* The error's driver field is NULL, because the mistake is in the DSN and not on the server. */
static int config_error(const char *problem)
{
    return jobq__error_set_driver(
        JOBQ_ECONF, JOBQ__FATAL, NULL, 0,
        "mysql: %s (DSN format: mysql://USER:PASSWORD@HOST:PORT/DATABASE; "
        "driver-specific options: socket, tls)",
        problem);
}

static bool implies_tls(const jobq_driver_config *config)
{
    return config->ca || config->cert || config->key || (config->verify && config->verify_explicit);
}

int jobq__mysql_parse_options(mysql_store *store)
{
    const jobq_driver_config *config = store->config;
    const char *tls = jobq__dsn_option(config, "tls"); /* normalized to on, off or preferred */
    int rc = 0;

    store->socket = jobq__dsn_option(config, "socket");
    store->requires_tls = implies_tls(config) || (tls && strcmp(tls, "on") == 0);
    store->prefers_tls = tls && strcmp(tls, "preferred") == 0;
    if (tls && strcmp(tls, "off") == 0 && implies_tls(config))
        rc = config_error("tls=off cannot be combined with ca, cert, key or verify=true");

    store->database = config->path.n ? config->path.p : "";
    if (store->database[0] == '/') /* mysql:///name?socket=... */
        store->database++;
    if (rc == 0 && !store->database[0])
        rc = config_error("the DSN has no database name");
    if (rc == 0 && config->host.p && memchr(config->host.p, ',', config->host.n))
        rc = config_error("the DSN lists several hosts, but only one is supported");
    return rc;
}

/* For "localhost" without a port, the client library connects to its default Unix socket. */
static bool uses_default_socket(const mysql_store *store)
{
    const jobq_driver_config *config = store->config;

    return !store->socket && !config->port && config->host.p &&
           strcmp(config->host.p, "localhost") == 0;
}

/* libmariadb 3.4 demands verified TLS by default, unless it was built not to. A DSN without TLS
 * options must connect to any server, so it then acts as tls=preferred. */
static bool prefers_tls_by_default(const mysql_store *store, MYSQL *db)
{
    my_bool verifies = 0;

    mysql_get_option(db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies);
    return verifies && !jobq__dsn_option(store->config, "tls");
}

/* Passes the options to libmariadb. Call it before connecting. */
static int apply_options(const mysql_store *store, MYSQL *db)
{
    const jobq_driver_config *config = store->config;
    const bool uses_tls = store->requires_tls || store->prefers_tls;
    const my_bool on = 1, verify = uses_tls && config->verify;
    const unsigned int protocol = store->socket ? MYSQL_PROTOCOL_SOCKET : MYSQL_PROTOCOL_TCP;
    const unsigned int disabled = 0;
    const char *default_socket = uses_default_socket(store) ? jobq__bundled_mysql_socket() : NULL;
    int failed = mysql_options(db, MYSQL_OPT_NONBLOCK, 0);

    failed |= mysql_options(db, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    failed |= mysql_options(db, MYSQL_OPT_LOCAL_INFILE, &disabled);
    failed |= mysql_options(db, MYSQL_OPT_CONNECT_ATTR_RESET, NULL);
    failed |= mysql_options4(db, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "jobqueue");
    if (!uses_default_socket(store))
        failed |= mysql_options(db, MYSQL_OPT_PROTOCOL, &protocol);
    if (default_socket)
        failed |= mysql_options(db, MARIADB_OPT_UNIXSOCKET, default_socket);
    if (uses_tls || prefers_tls_by_default(store, db))
        failed |= mysql_options(db, MYSQL_OPT_SSL_ENFORCE, &on);
    failed |= mysql_options(db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
    if (uses_tls) {
        const char *ca = config->ca ? config->ca : jobq__bundled_ca_file();

        failed |= mysql_ssl_set(db, config->key, config->cert, NULL, NULL, NULL);
        /* The CA is passed only with verify=true. Given a CA, libmariadb verifies the certificate
         * even if MYSQL_OPT_SSL_VERIFY_SERVER_CERT is off. */
        if (verify && ca)
            failed |= mysql_options(
                db, jobq__is_directory(ca) ? MYSQL_OPT_SSL_CAPATH : MYSQL_OPT_SSL_CA, ca);
    }
    return failed ? jobq__error_nomem() : 0;
}

/* ---- the server ------------------------------------------------------------------------------ */

/* Some servers put an old version in front for old clients: "5.5.5-10.11.6-MariaDB". */
int jobq__mysql_check_server_version(const char *version)
{
    const bool is_mariadb = strstr(version, "MariaDB") != NULL;
    const bool has_prefix = is_mariadb && strncmp(version, "5.5.5-", 6) == 0;
    char *end;
    const long major = strtol(has_prefix ? version + 6 : version, &end, 10);
    const long minor = *end == '.' ? strtol(end + 1, NULL, 10) : -1;
    const bool is_supported = is_mariadb ? major > 10 || (major == 10 && minor >= 6) : major >= 8;

    if (minor >= 0 && is_supported)
        return 0;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
                                  "mysql: server version %s does not support SKIP LOCKED; MariaDB "
                                  "10.6 or MySQL 8 or newer is required (behind ProxySQL, set its "
                                  "mysql-server_version to the server's real version)",
                                  version);
}

int jobq__mysql_read_server_info(mysql_store *store)
{
    enum { MAX_PACKET, SESSION, SERVER_ID, ESTIMATED_START, VERSION, COMPATIBLE_VERSION, COLUMNS };
    int64_t info[COLUMNS] = {0};
    const int rc = jobq__mysql_query_ints(store, SQL_SERVER_INFO, info, COLUMNS);

    if (rc < 0)
        return rc;
    store->max_packet = info[MAX_PACKET];
    store->session = info[SESSION];
    store->server_id = info[SERVER_ID];
    store->estimated_start_ms = info[ESTIMATED_START];
    store->schema = (jobq__schema){info[VERSION], info[COMPATIBLE_VERSION]};
    store->schema_is_cached = true;
    return 0;
}

/* An unusable version is not cached, because another process may migrate before the next call. */
int jobq__mysql_check_schema(mysql_store *store)
{
    int rc = store->schema_is_cached ? 0 : jobq__mysql_read_server_info(store);

    rc = rc ? rc : jobq__schema_require(store->schema, "mysql", NULL);
    store->schema_is_cached = rc >= 0;
    return rc < 0 ? rc : 0;
}

int jobq__mysql_load_server_start(mysql_store *store)
{
    jobq__sql_rows *row;
    int64_t now_ms = 0, uptime_s;
    int found, rc;

    if (store->server_start_ms)
        return 0;
    found = jobq__mysql_select_row(store, SQL_SERVER_UPTIME, NULL, &row);
    if (found < 0)
        return found;
    uptime_s = found ? row->integer(row, /* the Value column */ 1) : 0;
    rc = jobq__mysql_select_ints(store, SQL_NOW, NULL, &now_ms, 1);
    if (rc < 0)
        return rc;
    /* If a clock change has made the uptime implausible, assume that the server has just
     * started. */
    if (uptime_s < 0 || uptime_s > now_ms / 1000)
        uptime_s = 0;
    store->server_start_ms = now_ms - uptime_s * 1000;
    return 0;
}

/* ---- abandoned sessions ---------------------------------------------------------------------- */

/* A session is abandoned when its connection is dropped during a statement. The next connection
 * kills it first, so that the old statement cannot take effect later. */

/* The start time is derived from an uptime in whole seconds, so two readings can differ
 * slightly. */
enum { START_TOLERANCE_MS = 3000 };
enum { KILL_TIMEOUT_US = 1000000, KILL_POLL_NS = 5000000 };

/* Records the session of a broken connection, so that the next connection can kill it. That needs
 * server_start_ms to recognize the server. It is known whenever it matters, because every call that
 * acknowledges or reserves jobs loads it. */
static void remember_broken_session(mysql_store *store)
{
    if (store->broken && store->session && store->server_start_ms && !store->abandoned.session) {
        store->abandoned.session = store->session;
        store->abandoned.server_id = store->server_id;
        store->abandoned.server_start_ms = store->server_start_ms;
    }
    store->session = 0;
}

/* Kills the session and waits for it to end. Only a broken connection is an error, because KILL may
 * be denied, and a proxy may use different session ids. */
static int kill_session(mysql_store *store, int64_t session)
{
    const int64_t deadline_us = jobq__clock_mono_us() + KILL_TIMEOUT_US;
    char sql[sizeof(SQL_SESSION_EXISTS) + 32];
    int64_t exists = 1;
    int rc;

    snprintf(sql, sizeof(sql), "KILL %lld", (long long)session);
    rc = jobq__mysql_query(store, sql);
    snprintf(sql, sizeof(sql), SQL_SESSION_EXISTS, (long long)session);
    /* The session stays in the process list until its transaction is rolled back. */
    while (rc == 0 && exists && jobq__clock_mono_us() < deadline_us) {
        rc = jobq__mysql_query_ints(store, sql, &exists, 1);
        if (rc == 0 && exists)
            nanosleep(&(struct timespec){0, KILL_POLL_NS}, NULL);
    }
    if (rc < 0 && store->broken)
        return rc;
    jobq__error_clear();
    return 0;
}

static int kill_abandoned_session(mysql_store *store)
{
    int rc;

    if (!store->abandoned.session)
        return 0;
    rc = jobq__mysql_load_server_start(store);
    /* After a restart or a failover, the same session id may belong to another client. */
    if (rc == 0 && store->abandoned.server_id == store->server_id &&
        llabs(store->server_start_ms - store->abandoned.server_start_ms) < START_TOLERANCE_MS)
        rc = kill_session(store, store->abandoned.session);
    if (rc == 0)
        store->abandoned.session = 0;
    return rc;
}

/* ---- opening and closing --------------------------------------------------------------------- */

void jobq__mysql_clear_capacities(mysql_store *store)
{
    jobq__buf_free(&store->capacity_cache.queues);
    memset(&store->capacity_cache, 0, sizeof(store->capacity_cache));
}

void jobq__mysql_disconnect(mysql_store *store)
{
    remember_broken_session(store);
    if (store->db && store->broken) /* do not send COM_QUIT in the middle of another command */
        shutdown(mysql_get_socket(store->db), SHUT_RDWR);
    if (store->db)
        mysql_close(store->db);
    jobq__mysql_free_statements(store); /* after mysql_close(), so that nothing is sent */
    jobq__mysql_clear_capacities(store);
    store->db = NULL;
    store->broken = store->in_transaction = store->has_short_timeout = store->has_routines = false;
    store->reserved_count = 0;
    store->schema_is_cached = false;
    store->server_start_ms = 0;
}

/* A third of read_timeout, so that there is time to retry after a lock wait has timed out. */
int jobq__mysql_lock_timeout_s(const mysql_store *store)
{
    enum { MIN_SECONDS = 1, MAX_SECONDS = 3600 };
    const int64_t seconds = store->config->read_timeout_ms / 3 / 1000;

    return (int)jobq__min(jobq__max(seconds, MIN_SECONDS), MAX_SECONDS);
}

static int configure_session(mysql_store *store)
{
    const bool is_mariadb = strstr(mysql_get_server_info(store->db), "MariaDB") != NULL;
    char sql[sizeof(SQL_SESSION_CONFIGURE) + 64];
    int rc;

    store->supports_compound = is_mariadb; /* BEGIN ... END outside stored routines */
    store->supports_bulk = jobq__mysql_supports_bulk(store->db);
    snprintf(sql, sizeof(sql), SQL_SESSION_CONFIGURE,
             is_mariadb ? "tx_isolation" : "transaction_isolation",
             jobq__mysql_lock_timeout_s(store), MYSQL_SERVER_IDLE_S);
    rc = jobq__mysql_query(store, sql);
    /* Not every server has innodb_snapshot_isolation, so it is turned off only if it made the
     * previous connection fail. The flag is reset because a later server may lack the setting. */
    if (rc == 0 && store->hit_snapshot_conflict) {
        store->hit_snapshot_conflict = false;
        rc = jobq__mysql_query(store, SQL_SNAPSHOT_ISOLATION_DISABLE);
    }
    return rc;
}

static int open_connection(mysql_store *store)
{
    const jobq_driver_config *config = store->config;
    const char *host = config->host.n ? config->host.p : "127.0.0.1";
    const unsigned int port = config->port ? (unsigned int)config->port : DEFAULT_PORT;
    MYSQL *db = mysql_init(NULL);
    int rc;

    if (!db)
        return jobq__error_nomem();
    store->deadline_us = jobq__clock_mono_us() + config->connect_timeout_ms * 1000;
    rc = apply_options(store, db);
    rc = rc ? rc : jobq__mysql_wire_connect(store, db, store->socket ? NULL : host, port);
    rc = rc ? rc : jobq__mysql_check_server_version(mysql_get_server_info(db));
    if (rc < 0) {
        mysql_close(db);
        store->broken = false;
        return rc;
    }
    store->db = db;
    rc = configure_session(store);
    rc = rc ? rc : jobq__mysql_read_server_info(store);
    return rc ? rc : kill_abandoned_session(store);
}

int jobq__mysql_connect(mysql_store *store)
{
    const int64_t now_us = jobq__clock_mono_us(), idle_us = now_us - store->last_used_us;

    if (store->db && idle_us > CLIENT_IDLE_S * INT64_C(1000000))
        jobq__mysql_disconnect(store);
    if (store->db && idle_us > RECENTLY_USED_US && !jobq__mysql_is_connection_usable(store)) {
        store->broken = true;
        jobq__mysql_disconnect(store);
    }
    store->last_used_us = now_us;
    store->was_connected = store->db != NULL;
    return store->db ? 0 : open_connection(store);
}
