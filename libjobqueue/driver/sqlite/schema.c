/* SPDX-License-Identifier: MIT
 *
 * Creates and migrates the schema. The version is stored in the view jobqueue_version, because
 * PRAGMA user_version belongs to the application when it shares the file.
 */
#include "driver/sqlite/sqlite.h"
#include "util/clock.h"
#include "util/error.h"

static const char version_1[] =
#include "driver/sqlite/sql/tables.sql.inc"
#include "driver/sqlite/sql/views.sql.inc"
    ;

/* migrations[i] upgrades version i to i + 1 and redefines jobqueue_version. */
static const char *const migrations[] = {version_1};
enum { SCHEMA_VERSION = sizeof(migrations) / sizeof(migrations[0]) };

#define HAS_TABLE(name) "SELECT count(*) FROM sqlite_master WHERE type='table' AND name='" name "'"

/* Returns the query's non-negative integer result, or an error. */
static int query_integer(sqlite_store *store, const char *sql)
{
    sqlite3_stmt *stmt = NULL;
    int rc;

    if (sqlite3_prepare_v2(store->db, sql, -1, &stmt, NULL) != SQLITE_OK)
        return jobq__sqlite_fail(store, "reading the schema");
    rc = jobq__sqlite_row(store, stmt);
    if (rc > 0)
        rc = sqlite3_column_int(stmt, 0);
    sqlite3_finalize(stmt);
    return rc;
}

/* Returns the version, 0 if the tables do not exist, or an error if it cannot be migrated. */
static int read_version(sqlite_store *store)
{
    int rc = query_integer(store, HAS_TABLE("jobqueue_schema"));

    if (rc > 0)
        return jobq__sqlite_file_error(
            JOBQ_ECONF, JOBQ__FATAL | JOBQ__SCHEMA, 0, store,
            "the store was created by a pre-release version and cannot be "
            "migrated; drop its jobqueue_ tables or use a new file");
    if (rc == 0)
        rc = query_integer(store, HAS_TABLE("jobqueue_job"));
    if (rc > 0)
        rc = query_integer(store, "SELECT max(version, 0) FROM jobqueue_version");
    if (rc > SCHEMA_VERSION)
        return jobq__error_schema_version("sqlite", store->path, rc, SCHEMA_VERSION);
    return rc;
}

int jobq__sqlite_run_migrations(sqlite3 *db, int from_version)
{
    int code = SQLITE_OK;

    for (int i = from_version; i < SCHEMA_VERSION && code == SQLITE_OK; i++)
        code = sqlite3_exec(db, migrations[i], NULL, NULL, NULL);
    return code;
}

int jobq__sqlite_migrate(sqlite_store *store)
{
    int version = read_version(store), rc;

    if (version < 0 || version == SCHEMA_VERSION)
        return version < 0 ? version : 0;
    rc = jobq__sqlite_begin_schema(store);
    if (rc < 0)
        return rc;
    version = read_version(store); /* another process may have migrated before we got the lock */
    if (version < 0)
        rc = version;
    else if (jobq__sqlite_run_migrations(store->db, version) != SQLITE_OK)
        rc = jobq__sqlite_fail(store, "creating the schema");
    return jobq__sqlite_finish(store, rc);
}

int jobq__sqlite_check_schema(sqlite_store *store)
{
    const int version = read_version(store);

    if (version < 0 || version == SCHEMA_VERSION)
        return version < 0 ? version : 0;
    return jobq__error_schema_version("sqlite", store->path, version, SCHEMA_VERSION);
}

/* ---- planner statistics ---------------------------------------------------------------------- */

enum { STATISTICS_INTERVAL_US = 5000000, STATISTICS_LOCK_TIMEOUT_US = 50000 };

#define OUR_STATISTICS                                                                     \
    "FROM sqlite_stat1 WHERE tbl IN ('jobqueue_queue', 'jobqueue_job', 'jobqueue_ready', " \
    "'jobqueue_rescued', 'jobqueue_delayed', 'jobqueue_reserved', 'jobqueue_error', "      \
    "'jobqueue_history', 'jobqueue_result', 'jobqueue_worker', 'jobqueue_metric')"

/* The tables grow from empty to millions of rows within seconds. With statistics from an
 * application's ANALYZE, SQLite then scans tables that it believes to be tiny, even for a lookup by
 * primary key. Without statistics it always uses the indexes. A connection loads statistics
 * together with the schema, so they matter only after connecting and after a schema change. */
void jobq__sqlite_discard_statistics(sqlite_store *store)
{
    const int64_t now_us = jobq__clock_mono_us(), deadline_us = store->deadline_us;
    int cookie, code = SQLITE_OK;

    if (store->schema_cookie && now_us < store->statistics_check_us)
        return;
    store->statistics_check_us = now_us + STATISTICS_INTERVAL_US;
    cookie = query_integer(store, "PRAGMA schema_version");
    if (cookie != store->schema_cookie && query_integer(store, HAS_TABLE("sqlite_stat1")) > 0) {
        store->deadline_us = now_us + STATISTICS_LOCK_TIMEOUT_US;
        if (query_integer(store, "SELECT count(*) " OUR_STATISTICS) > 0)
            code = sqlite3_exec(store->db, "DELETE " OUR_STATISTICS, NULL, NULL, NULL);
        store->deadline_us = deadline_us;
        sqlite3_exec(store->db, "PRAGMA writable_schema=RESET", NULL, NULL, NULL); /* reloads it */
        jobq__sqlite_finalize_statements(store);
    }
    store->schema_cookie = code == SQLITE_OK ? cookie : -1;
}
