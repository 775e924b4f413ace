/* SPDX-License-Identifier: MIT
 *
 * Creates and migrates the queue's tables, and discards their planner statistics. The application
 * may share the file, so the versions are in the view jobqueue_schema_version and not in PRAGMA
 * user_version.
 */
#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "driver/common/schema.h"
#include "driver/sqlite/sql/queries/jobs/tx_statement.sql.inc"
#include "driver/sqlite/sql/queries/schema.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/alloc.h"

/* No table needs initial rows, so a schema-only restore is a valid empty store. */
static const char first_version[] =
/* clang-format off */
#include "driver/sqlite/sql/schema/queue.sql.inc"
#include "driver/sqlite/sql/schema/job.sql.inc"
#include "driver/sqlite/sql/schema/job_states.sql.inc"
#include "driver/sqlite/sql/schema/job_data.sql.inc"
#include "driver/sqlite/sql/schema/workers.sql.inc"
#include "driver/sqlite/sql/schema/coordinator.sql.inc"
#include "driver/sqlite/sql/schema/views.sql.inc"
#include "driver/sqlite/sql/schema/push.sql.inc"
#include "driver/sqlite/sql/schema/done.sql.inc"
    /* clang-format on */
    ;

/* Each migration upgrades the schema by one version and redefines jobqueue_schema_version. No
 * SQLite store has version 2, which concerns only PostgreSQL. */
static const char *const migrations[] = {
    first_version,
    "",
#include "driver/sqlite/sql/migrations/3.sql.inc"
};
_Static_assert(JOBQ_ARRAY_LENGTH(migrations) == JOBQ__SCHEMA_VERSION, "one for each version");

/* Returns the query's value, which must not be negative, or an error code. */
static int query_integer(sqlite_store *store, const char *sql)
{
    char value[24] = "0";

    if (jobq__sqlite_select_once(store, sql, value, sizeof(value)) != SQLITE_OK)
        return jobq__sqlite_error(store, "reading the schema");
    return (int)strtol(value, NULL, 10);
}

/* Both versions are 0 if there are no tables. */
static int read_versions(sqlite_store *store, jobq__schema *schema)
{
    const int has_tables = query_integer(store, SQL_HAS_TABLES);
    int version, compatible_version;

    *schema = (jobq__schema){0};
    if (has_tables <= 0)
        return has_tables;
    version = query_integer(store, SQL_GET_SCHEMA_VERSION);
    if (version <= 0)
        return version;
    compatible_version = query_integer(store, SQL_GET_COMPATIBLE_VERSION);
    if (compatible_version < 0)
        return compatible_version;
    *schema = (jobq__schema){.version = version, .compatible_version = compatible_version};
    return 0;
}

/* Returns JOBQ__SCHEMA_OUTDATED, JOBQ__SCHEMA_CURRENT, JOBQ__SCHEMA_NEWER (but usable) or an
 * error. */
static int read_and_classify(sqlite_store *store, jobq__schema *schema)
{
    const int rc = read_versions(store, schema);

    return rc ? rc : jobq__schema_classify(*schema, "sqlite", store->path);
}

/* Returns an SQLite result code. */
static int run_migrations(sqlite3 *db, int from_version)
{
    int code = SQLITE_OK;

    for (int i = from_version; i < JOBQ__SCHEMA_VERSION && !code; i++)
        code = sqlite3_exec(db, migrations[i], NULL, NULL, NULL);
    return code;
}

int jobq__sqlite_migrate(sqlite_store *store)
{
    jobq__schema schema;
    int rc, state = read_and_classify(store, &schema);

    if (state != JOBQ__SCHEMA_OUTDATED)
        return state < 0 ? state : 0;
    rc = jobq__sqlite_begin_schema(store);
    if (rc < 0)
        return rc;

    /* Another process may have migrated while this one waited for the lock. */
    state = read_and_classify(store, &schema);
    if (state < 0)
        rc = state;
    else if (state == JOBQ__SCHEMA_OUTDATED &&
             run_migrations(store->db, (int)schema.version) != SQLITE_OK)
        rc = jobq__sqlite_error(store, "migrating the schema");
    return jobq__sqlite_end_transaction(store, rc);
}

int jobq__sqlite_check_schema(sqlite_store *store)
{
    jobq__schema schema;
    int rc = read_versions(store, &schema);

    rc = rc ? rc : jobq__schema_require(schema, "sqlite", store->path);
    return rc < 0 ? rc : 0;
}

int jobq__sqlite_read_version(sqlite_store *store, int64_t *version_out)
{
    jobq__schema schema;
    const int rc = read_versions(store, &schema);

    if (rc == 0)
        *version_out = schema.version;
    return rc;
}

int jobq__sqlite_diagnose_version(sqlite_store *store, jobq_diagnose_params *report)
{
    jobq__schema schema;
    const int rc = read_versions(store, &schema);

    return rc ? rc : jobq__schema_diagnose(schema, "sqlite", report);
}

/* ---- in the application's transaction -------------------------------------------------------- */

/* Returns the length of the first statement, or 0, so that the schema can be created one statement
 * at a time. The first semicolon need not be the end, because the body of a trigger has some. */
static size_t statement_length(const char *sql)
{
    for (const char *end = strchr(sql, ';'); end; end = strchr(end + 1, ';')) {
        const size_t n = (size_t)(end - sql) + 1;
        char *statement = jobq__zalloc(n + 1);
        bool is_complete;

        if (!statement)
            return 0;
        is_complete = sqlite3_complete(memcpy(statement, sql, n));
        jobq__free(statement);
        if (is_complete)
            return n;
    }
    return 0;
}

/* The statements include the schema: while the application's transaction has the write lock, the
 * library's own connection could not create or migrate the tables. */
const jobq_tx_dialect jobq__sqlite_tx_dialect = {
    JOBQ__SQL_TX_QUERIES,
    .takes_groups = true,
    .key_get_latest = SQL_TX_KEY_GET,
    .has_single_writer = true,
    .savepoint = SQL_TX_SAVEPOINT,
    .undo = SQL_TX_UNDO,
    .release = SQL_TX_RELEASE,
    .lock = SQL_TX_LOCK,
    .empty_begin = SQL_TX_EMPTY_BEGIN,
    .empty_commit = SQL_TX_EMPTY_COMMIT,
    .queue_add = SQL_TX_QUEUE_ADD,
    .has_schema = SQL_HAS_TABLES,
    .version_get = SQL_GET_SCHEMA_VERSION,
    .migrations = migrations,
    .statement_length = statement_length,
};

/* ---- planner statistics ---------------------------------------------------------------------- */

enum { STATISTICS_INTERVAL_US = 5000000, STATISTICS_LOCK_TIMEOUT_US = 50000 };

/* Deletes the stored statistics, and makes the connection forget those that it has loaded. Returns
 * an SQLite result code. */
static int delete_and_unload_statistics(sqlite_store *store, int64_t now_us)
{
    const int64_t call_deadline_us = store->deadline_us;
    int code = SQLITE_OK;

    /* Wait only briefly for the write lock, so that the caller's operation is not held up. */
    store->deadline_us = now_us + STATISTICS_LOCK_TIMEOUT_US;
    if (query_integer(store, SQL_COUNT_STATISTICS) > 0)
        code = sqlite3_exec(store->db, SQL_DELETE_STATISTICS, NULL, NULL, NULL);
    store->deadline_us = call_deadline_us;

    sqlite3_exec(store->db, SQL_RELOAD_SCHEMA, NULL, NULL, NULL);
    jobq__sqlite_finalize_statements(store);
    return code;
}

/* The queue's tables grow from empty to millions of rows within seconds. With statistics from an
 * application's ANALYZE, SQLite then scans tables that it believes to be tiny, even for a lookup by
 * primary key. Without statistics it always uses the indexes. A connection loads statistics only
 * when it loads the schema, so this function looks for them only after connecting and after a
 * schema change. */
void jobq__sqlite_discard_statistics(sqlite_store *store)
{
    const int64_t now_us = jobq__clock_mono_us();
    int cookie, code = SQLITE_OK;

    /* The cookie is SQLite's counter of schema changes. Our copy is 0 on a new connection. */
    if (store->schema_cookie && now_us < store->next_statistics_check_us)
        return;

    store->next_statistics_check_us = now_us + STATISTICS_INTERVAL_US;
    cookie = query_integer(store, SQL_GET_SCHEMA_COOKIE);
    if (cookie != store->schema_cookie && query_integer(store, SQL_HAS_STATISTICS_TABLE) > 0)
        code = delete_and_unload_statistics(store, now_us);
    /* After a failure, -1 differs from the real cookie, so the next check tries again. */
    store->schema_cookie = code == SQLITE_OK ? cookie : -1;
}
