/* SPDX-License-Identifier: MIT
 *
 * The server's version, start time and clock, and the cleanup of abandoned sessions.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "util/clock.h"
#include "util/error.h"

#define UPTIME "SHOW GLOBAL STATUS LIKE 'Uptime'"
#define NOW "SELECT " NOW_MS

/* Some servers put an old version in front for old clients: "5.5.5-10.11.6-MariaDB". */
bool jobq__mysql_is_new_enough(const char *version)
{
    const bool mariadb = strstr(version, "MariaDB") != NULL;
    long major, minor;
    char *end;

    if (mariadb && strncmp(version, "5.5.5-", 6) == 0)
        version += 6;
    major = strtol(version, &end, 10);
    minor = *end == '.' ? strtol(end + 1, NULL, 10) : -1;
    if (minor < 0)
        return false;
    return mariadb ? major > 10 || (major == 10 && minor >= 6) : major >= 8;
}

int jobq__mysql_check_server(const char *version)
{
    if (jobq__mysql_is_new_enough(version))
        return 0;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
                                  "mysql: the server is version %s, which lacks SKIP LOCKED: it "
                                  "must be MariaDB 10.6 or MySQL 8, or newer",
                                  version);
}

int jobq__mysql_started_at(mysql_store *store, int64_t *at_ms_out)
{
    mysql_statement *rows = NULL;
    int64_t now_ms = 0, uptime_s = 0;
    bool found = false;
    int rc = 0;

    if (store->started_at_ms == 0) {
        rc = jobq__mysql_select(store, UPTIME, NULL, &rows);
        if (rc == 0 && jobq__mysql_next_row(rows))
            uptime_s = jobq__mysql_number(rows, 1);
        jobq__mysql_free_rows(rows);
        rc = rc ? rc : jobq__mysql_select_int(store, NOW, NULL, &found, &now_ms);
        if (rc < 0)
            return rc;
        /* If a clock change has made the uptime implausible, assume that the server has just
         * started. */
        uptime_s = uptime_s < 0 || uptime_s > now_ms / 1000 ? 0 : uptime_s;
        store->started_at_ms = now_ms - uptime_s * 1000;
    }
    *at_ms_out = store->started_at_ms;
    return 0;
}

static int query_time(mysql_store *store, void *payload)
{
    bool found = false;
    int64_t now_ms = 0;
    int rc = jobq__mysql_select_int(store, NOW, NULL, &found, &now_ms);

    if (rc == 0)
        *(int64_t *)payload = now_ms;
    return rc;
}

int jobq__mysql_now(void *handle, int64_t *now_ms_out)
{
    return jobq__mysql_run_operation(handle, 0, query_time, now_ms_out);
}

/* ---- abandoned sessions ---------------------------------------------------------------------- */

enum { SAME_START_MS = 3000, KILL_TIMEOUT_US = 1000000, KILL_POLL_NS = 5000000 };

void jobq__mysql_record_lost_session(mysql_store *store)
{
    /* started_at_ms is needed to recognize the server later. Every exchange sets it. */
    if (store->broken && store->session && store->started_at_ms && !store->lost.session) {
        store->lost.session = store->session;
        store->lost.server_id = store->server_id;
        store->lost.server_at_ms = store->started_at_ms;
    }
    store->session = 0;
}

/* Best effort: KILL may be denied, and a proxy may use different session ids. */
static int kill_session(mysql_store *store, int64_t session)
{
    int64_t until_us = jobq__clock_mono_us() + KILL_TIMEOUT_US, left = 1;
    char sql[128];
    int rc;

    snprintf(sql, sizeof(sql), "KILL %lld", (long long)session);
    rc = jobq__mysql_query(store, sql);
    snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM information_schema.processlist WHERE id=%lld",
             (long long)session);
    /* The session stays in the process list until its transaction is rolled back. */
    while (rc == 0 && left > 0 && jobq__clock_mono_us() < until_us) {
        rc = jobq__mysql_query_numbers(store, sql, &left, 1);
        if (rc == 0 && left > 0)
            nanosleep(&(struct timespec){0, KILL_POLL_NS}, NULL);
    }
    if (rc < 0 && store->broken)
        return rc;
    jobq__error_clear();
    return 0;
}

int jobq__mysql_kill_lost_session(mysql_store *store)
{
    int64_t at_ms = 0;
    int rc = store->lost.session ? jobq__mysql_started_at(store, &at_ms) : 0;

    /* After a restart or a failover, the same session id may belong to another client. */
    if (rc == 0 && store->lost.session && store->lost.server_id == store->server_id &&
        llabs(at_ms - store->lost.server_at_ms) < SAME_START_MS)
        rc = kill_session(store, store->lost.session);
    if (rc == 0)
        store->lost.session = 0;
    return rc;
}
