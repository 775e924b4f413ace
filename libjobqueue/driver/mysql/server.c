/* SPDX-License-Identifier: MIT
 *
 * The server's version, start time and clock, and the cleanup of abandoned sessions.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/session.sql.inc"
#include "util/clock.h"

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
                                  "10.6 or MySQL 8 or newer is required",
                                  version);
}

static int read_clock(mysql_store *store, void *now_ms_out)
{
    return jobq__mysql_select_ints(store, SQL_NOW, NULL, now_ms_out, 1);
}

int jobq__mysql_now(void *handle, int64_t *now_ms_out)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, read_clock, now_ms_out);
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
    rc = read_clock(store, &now_ms);
    if (rc < 0)
        return rc;
    /* If a clock change has made the uptime implausible, assume that the server has just
     * started. */
    if (uptime_s < 0 || uptime_s > now_ms / 1000)
        uptime_s = 0;
    store->server_start_ms = now_ms - uptime_s * 1000;
    return 0;
}

/* The start time is derived from an uptime in whole seconds, so two readings can differ
 * slightly. */
enum { START_TOLERANCE_MS = 3000 };
enum { KILL_TIMEOUT_US = 1000000, KILL_POLL_NS = 5000000 };

/* Records the session of a broken connection, so that the next connection can kill it. That needs
 * server_start_ms to recognize the server. It is known whenever it matters, because every call that
 * acknowledges or reserves jobs loads it. */
void jobq__mysql_remember_broken_session(mysql_store *store)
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

int jobq__mysql_kill_abandoned_session(mysql_store *store)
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
