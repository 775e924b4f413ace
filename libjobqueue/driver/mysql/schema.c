/* SPDX-License-Identifier: MIT
 *
 * Creates, migrates and repairs the schema, under a named lock per database. DDL is not
 * transactional, so every step is repeatable and the version is written last. The version is a
 * table comment, because a row would not survive TRUNCATE or a schema-only dump.
 */
#include <stdio.h>

#include "driver/mysql/mysql.h"
#include "util/buf.h"
#include "util/error.h"

static const char schema_sql[] =
#include "driver/mysql/sql/schema.sql.inc"
    ;
static const char view_sql[] =
#include "driver/mysql/sql/views.sql.inc"
    ;
static const char begin_sql[] =
#include "driver/mysql/sql/routines/begin.sql.inc"
    ;
static const char end_sql[] =
#include "driver/mysql/sql/routines/end.sql.inc"
    ;
static const char push_sql[] =
#include "driver/mysql/sql/routines/store_job.sql.inc"
    ;
static const char push_function_sql[] =
#include "driver/mysql/sql/routines/push_function.sql.inc"
    ;
static const char push_procedure_sql[] =
#include "driver/mysql/sql/routines/push_procedure.sql.inc"
    ;
static const char done_sql[] =
#include "driver/mysql/sql/routines/done.sql.inc"
    ;

/* migrations[i] upgrades version i to i + 1. A migration that changes a routine or the view only
 * needs to drop it: missing ones are created afterwards. */
static const char *const migrations[] = {schema_sql};
enum { SCHEMA_VERSION = sizeof(migrations) / sizeof(migrations[0]) };

/* `refill` rebuilds the contents of a dropped table from the jobs. */
static const struct {
    const char *name, *refill;
} tables[] = {
    {"jobqueue_job", NULL},
    {"jobqueue_worker",
     "INSERT IGNORE INTO jobqueue_worker(worker, id, lease_expires_at, lease, started_at) "
     "SELECT DISTINCT state_or_worker, CONCAT('lost-', state_or_worker), 0, 0, 0 "
     "FROM jobqueue_job WHERE state_or_worker>=16"},
    {"jobqueue_control", NULL},
    {"jobqueue_pause", NULL},
    {"jobqueue_expiry", "INSERT IGNORE INTO jobqueue_expiry(keep_until, seq) "
                        "SELECT keep_until, seq FROM jobqueue_job WHERE keep_until IS NOT NULL"},
    {"jobqueue_capacity", NULL},
    {"jobqueue_size_delta", NULL},
    {"jobqueue_metric", NULL},
};
enum { TABLE_COUNT = sizeof(tables) / sizeof(tables[0]) };

/* MySQL limits lock names to 64 characters. */
#define LOCK_NAME "CONCAT('jobqueue.', CRC32(DATABASE()))"
#define LOCK "SELECT GET_LOCK(" LOCK_NAME ", ?1)"
#define UNLOCK "SELECT RELEASE_LOCK(" LOCK_NAME ")"
#define OUR_TABLES "FROM information_schema.tables WHERE table_schema=DATABASE() "
#define TABLE_EXISTS "SELECT COUNT(*) " OUR_TABLES "AND table_name=?1"
#define SERVER_INFO                                               \
    "SELECT @@max_allowed_packet, CONNECTION_ID(), "              \
    "CRC32(CONCAT_WS(':', @@hostname, @@port, @@server_id)), "    \
    "(SELECT SUBSTRING_INDEX(table_comment, ' ', -1) " OUR_TABLES \
    "AND table_name='jobqueue_control')"
#define WRITE_VERSION "ALTER TABLE jobqueue_control COMMENT='jobqueue schema version %d'"
#define COUNT_ROUTINES                                                                  \
    "SELECT COUNT(*) FROM information_schema.routines WHERE routine_schema=DATABASE() " \
    "AND routine_type='PROCEDURE' "                                                     \
    "AND routine_name IN ('jobqueue_begin', 'jobqueue_end', 'jobqueue_store_job', "     \
    "'jobqueue_push', 'jobqueue_done')"

/* ---- inspection ------------------------------------------------------------------------------ */

/* Only pre-release versions had the table jobqueue_schema. */
static int reject_prerelease(mysql_store *store)
{
    bool exists = false;
    int rc = jobq__mysql_table_exists(store, "jobqueue_schema", &exists);

    if (rc < 0 || !exists)
        return rc;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "mysql", 0,
                                  "mysql: database %s has tables of a pre-release version, which "
                                  "cannot be migrated: drain the queues with that version, then "
                                  "drop all jobqueue_* tables, views and functions",
                                  store->database);
}

int jobq__mysql_read_server_info(mysql_store *store)
{
    enum { MAX_PACKET, SESSION, SERVER_ID, SCHEMA, COLUMNS };
    int64_t info[COLUMNS] = {0};
    int rc = jobq__mysql_query_numbers(store, SERVER_INFO, info, COLUMNS);

    if (rc == 0 && info[SCHEMA] <= 0)
        rc = reject_prerelease(store);
    if (rc < 0)
        return rc;
    store->max_packet = info[MAX_PACKET];
    store->session = info[SESSION];
    store->server_id = info[SERVER_ID];
    store->schema_version = info[SCHEMA] > 0 && info[SCHEMA] <= INT32_MAX ? (int)info[SCHEMA] : 0;
    return 0;
}

int jobq__mysql_check_schema(mysql_store *store)
{
    int rc = store->schema_version < 0 ? jobq__mysql_read_server_info(store) : 0;
    int version = store->schema_version;

    if (rc < 0 || version == SCHEMA_VERSION)
        return rc;
    store->schema_version = -1; /* another process may migrate before the next call */
    return jobq__error_schema_version("mysql", NULL, version, SCHEMA_VERSION);
}

int jobq__mysql_compare_version(mysql_store *store, int *order_out)
{
    int rc = jobq__mysql_read_server_info(store);

    *order_out =
        (store->schema_version > SCHEMA_VERSION) - (store->schema_version < SCHEMA_VERSION);
    return rc;
}

const char *jobq__mysql_table(size_t n)
{
    return n < TABLE_COUNT ? tables[n].name : NULL;
}

int jobq__mysql_table_exists(mysql_store *store, const char *object, bool *exists_out)
{
    const mysql_arg name = bytes_arg(jobq__slice_text(object));
    int64_t count = 0;
    bool found = false;
    int rc = jobq__mysql_select_int(store, TABLE_EXISTS, &name, &found, &count);

    *exists_out = count > 0;
    return rc;
}

int jobq__mysql_count_routines(mysql_store *store, int64_t *count_out)
{
    return jobq__mysql_query_numbers(store, COUNT_ROUTINES, count_out, 1);
}

/* ---- optional objects ------------------------------------------------------------------------ */

static bool failed_with(int rc, int number)
{
    return rc < 0 && jobq_error_native(jobq_error_last()) == number;
}

/* The store works without the view and the routines, so a missing privilege is not an error. */
static int execute_if_permitted(mysql_store *store, const char *sql)
{
    int rc = jobq__mysql_query(store, sql);

    if (failed_with(rc, MYSQL_DATABASE_DENIED) || failed_with(rc, MYSQL_TABLE_DENIED) ||
        failed_with(rc, MYSQL_FUNCTION_NEEDS_SUPER) || failed_with(rc, MYSQL_ROUTINE_EXISTS)) {
        jobq__error_clear();
        return 0;
    }
    return rc;
}

int jobq__mysql_make_routines(mysql_store *store)
{
    static const char *const routines[MYSQL_ROUTINES] = {begin_sql, end_sql, push_sql,
                                                         push_procedure_sql, done_sql};
    int64_t count = 0;
    int rc = jobq__mysql_count_routines(store, &count);

    /* The function comes first, so that a client that finds all procedures also finds it. */
    rc = rc ? rc : execute_if_permitted(store, push_function_sql);
    for (size_t i = 0; i < MYSQL_ROUTINES && count < MYSQL_ROUTINES && rc == 0; i++)
        rc = execute_if_permitted(store, routines[i]);
    return rc;
}

/* A view that the user cannot inspect would make that user's dumps of the database fail, so the
 * view is only kept if the user has the SHOW VIEW privilege. */
static int create_view(mysql_store *store)
{
    bool exists = false;
    int rc = jobq__mysql_table_exists(store, "jobqueue_jobs", &exists);

    if (rc < 0 || exists)
        return rc;
    rc = execute_if_permitted(store, view_sql);
    rc = rc ? rc : jobq__mysql_table_exists(store, "jobqueue_jobs", &exists);
    if (rc < 0 || !exists)
        return rc;
    rc = jobq__mysql_query_numbers(store, "SHOW CREATE VIEW jobqueue_jobs", NULL, 0);
    if (!failed_with(rc, MYSQL_TABLE_DENIED))
        return rc;
    jobq__error_clear();
    return execute_if_permitted(store, "DROP VIEW jobqueue_jobs");
}

/* ---- migration ------------------------------------------------------------------------------- */

/* Each statement ends with a semicolon at the end of a line. */
static int execute_script(mysql_store *store, const char *script)
{
    const char *end;
    int rc = 0;

    while (rc == 0 && (end = strstr(script, ";\n")) != NULL) {
        jobq__buf sql = {0};

        jobq__buf_add(&sql, script, (size_t)(end - script));
        jobq__buf_addc(&sql, '\0');
        jobq__mysql_restart_deadline(store);
        rc = sql.failed ? jobq__error_nomem() : jobq__mysql_query(store, sql.p);
        jobq__buf_free(&sql);
        script = end + 2;
    }
    return rc;
}

/* Runs the pending migrations, or all of them if a table is missing. */
static int migrate_tables(mysql_store *store)
{
    bool exists[TABLE_COUNT];
    int from = store->schema_version, rc = 0;

    for (size_t i = 0; i < TABLE_COUNT && rc == 0; i++) {
        rc = jobq__mysql_table_exists(store, tables[i].name, &exists[i]);
        if (!exists[i])
            from = 0;
    }
    for (int version = from; version < SCHEMA_VERSION && rc == 0; version++)
        rc = execute_script(store, migrations[version]);
    for (size_t i = 0; i < TABLE_COUNT && rc == 0; i++)
        if (!exists[i] && tables[i].refill)
            rc = jobq__mysql_query(store, tables[i].refill);
    return rc;
}

static int migrate_locked(mysql_store *store)
{
    char sql[sizeof(WRITE_VERSION) + 16];
    int rc = jobq__mysql_read_server_info(store);

    if (rc == 0 && store->schema_version > SCHEMA_VERSION)
        return jobq__mysql_check_schema(store);
    rc = rc ? rc : migrate_tables(store);
    rc = rc ? rc : create_view(store);
    rc = rc ? rc : jobq__mysql_make_routines(store);
    if (rc < 0 || store->schema_version == SCHEMA_VERSION)
        return rc;
    snprintf(sql, sizeof(sql), WRITE_VERSION, SCHEMA_VERSION);
    rc = jobq__mysql_query(store, sql);
    if (rc == 0)
        store->schema_version = SCHEMA_VERSION;
    return rc;
}

static int migrate(mysql_store *store, void *payload)
{
    const mysql_arg wait_s = number_arg(store->config->read_timeout_ms / 2000 + 1);
    struct jobq_error saved;
    int64_t locked = 0, ignored;
    bool found = false;
    int rc = store->schema_version < 0 ? jobq__mysql_read_server_info(store) : 0;

    (void)payload;
    /* config->migrate is false during an explicit migration, which also repairs the schema. */
    if (rc < 0 || (store->schema_version == SCHEMA_VERSION && store->config->migrate))
        return rc;
    rc = jobq__mysql_select_int(store, LOCK, &wait_s, &found, &locked);
    if (rc < 0)
        return rc;
    if (locked != 1)
        return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                      "mysql: timed out waiting for another process's migration");
    rc = migrate_locked(store);
    jobq__error_save(&saved);
    if (!store->broken && jobq__mysql_select_int(store, UNLOCK, NULL, &found, &ignored) < 0)
        store->broken = true; /* closing the connection releases the lock */
    if (rc < 0)
        jobq__error_restore(&saved);
    return rc;
}

int jobq__mysql_schema(void *handle)
{
    return jobq__mysql_run_operation(handle, MYSQL_FOR_SCHEMA, migrate, NULL);
}
