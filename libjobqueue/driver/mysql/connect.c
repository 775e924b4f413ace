/* SPDX-License-Identifier: MIT
 *
 * Opens, reuses and closes the connection to the server.
 */
#include <stdio.h>
#include <sys/socket.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/session.sql.inc"
#include "util/clock.h"

enum { DEFAULT_PORT = 3306 };
/* A connection used this recently is not checked before reuse, which saves a system call per
 * push. */
enum { RECENTLY_USED_US = 2000 };
/* The client stops reusing an idle connection before the server (MYSQL_SERVER_IDLE_S) or a NAT
 * gateway drops it. */
enum { CLIENT_IDLE_S = 200 };

void jobq__mysql_disconnect(mysql_store *store)
{
    jobq__mysql_remember_broken_session(store);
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
    rc = jobq__mysql_apply_options(store, db);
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
    return rc ? rc : jobq__mysql_kill_abandoned_session(store);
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
