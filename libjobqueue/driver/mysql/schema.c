/* SPDX-License-Identifier: MIT
 *
 * Creates, migrates and repairs the schema, under a named lock per database. DDL is not
 * transactional, so every step is repeatable and the version is written last. The version is a
 * table comment, because a row would not survive TRUNCATE or a schema-only dump.
 *
 * There is no view or trigger. A plain dump would name its definer, and other users could not load
 * that dump.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/schema.sql.inc"

/* No table depends on another, or needs an initial row or a particular AUTO_INCREMENT value, so the
 * store works after TRUNCATE or a schema-only restore. CHECK constraints reject only values that
 * would make queries overflow or miss a row. */
static const char schema_sql[] =
#include "driver/mysql/sql/schema/activity.sql.inc"
#include "driver/mysql/sql/schema/capacity.sql.inc"
#include "driver/mysql/sql/schema/coordinator.sql.inc"
#include "driver/mysql/sql/schema/job.sql.inc"
#include "driver/mysql/sql/schema/job_data.sql.inc"
#include "driver/mysql/sql/schema/workers.sql.inc"
    ;

/* The stored routines with which an application pushes or completes a job in its own transaction.
 * begin, end and store_job are helpers of the others. */
static const char begin_sql[] =
#include "driver/mysql/sql/routines/begin.sql.inc"
    ;
static const char end_sql[] =
#include "driver/mysql/sql/routines/end.sql.inc"
    ;
static const char store_job_sql[] =
#include "driver/mysql/sql/routines/store_job.sql.inc"
    ;
static const char push_function_sql[] =
#include "driver/mysql/sql/routines/push_function.sql.inc"
    ;
static const char push_procedure_sql[] =
#include "driver/mysql/sql/routines/push_procedure.sql.inc"
    ;
static const char push_simple_sql[] =
#include "driver/mysql/sql/routines/push_simple.sql.inc"
    ;
static const char done_sql[] =
#include "driver/mysql/sql/routines/done.sql.inc"
    ;

static const char *const procedures[] = {begin_sql,          end_sql,         store_job_sql,
                                         push_procedure_sql, push_simple_sql, done_sql};
enum { PROCEDURE_COUNT = JOBQ_ARRAY_LENGTH(procedures) };

/* Each migration upgrades the schema by one version. Missing routines are created afterwards.
 * Versions 2 and 3 change no table. */
static const char *const migrations[] = {schema_sql, "", ""};
_Static_assert(JOBQ_ARRAY_LENGTH(migrations) == JOBQ__SCHEMA_VERSION, "one for each version");

/* If a table was missing and has been created, its `rebuild` query refills it from the jobs. */
static const struct {
    const char *name, *rebuild;
} tables[MYSQL_TABLE_COUNT] = {
    {"jobqueue_job", NULL},
    {"jobqueue_worker", SQL_WORKERS_REBUILD},
    {"jobqueue_control", NULL},
    {"jobqueue_pause", NULL},
    {"jobqueue_expiry", SQL_EXPIRIES_REBUILD},
    {"jobqueue_capacity", NULL},
    {"jobqueue_size_delta", NULL},
    {"jobqueue_activity", NULL},
    {"jobqueue_coordinator", NULL},
    {"jobqueue_kv", NULL},
    {"jobqueue_journal", NULL},
    {"jobqueue_attachment", NULL},
};

/* ---- inspection ------------------------------------------------------------------------------ */

/* Returns JOBQ__SCHEMA_OUTDATED, JOBQ__SCHEMA_CURRENT, JOBQ__SCHEMA_NEWER or an error. Only a
 * usable version stays cached. */
static int classify_schema(mysql_store *store)
{
    int rc = store->schema_is_cached ? 0 : jobq__mysql_read_server_info(store);

    rc = rc ? rc : jobq__schema_classify(store->schema, "mysql", NULL);
    store->schema_is_cached = rc == JOBQ__SCHEMA_CURRENT || rc == JOBQ__SCHEMA_NEWER;
    return rc;
}

static int read_version(mysql_store *store, void *version_out)
{
    int rc;

    store->schema_is_cached = false;
    rc = jobq__mysql_check_schema(store);
    if (rc == 0)
        *(int64_t *)version_out = store->schema.version;
    return rc;
}

int jobq__mysql_schema_version(void *handle, int64_t *version_out)
{
    return jobq__mysql_run_operation(handle, MYSQL_ANY_SCHEMA, read_version, version_out);
}

const char *jobq__mysql_table_name(size_t index)
{
    return tables[index].name;
}

/* Returns 1, 0 or an error. */
static int table_exists(mysql_store *store, const char *name)
{
    return jobq__mysql_select_row(store, SQL_TABLE_EXISTS, ARGS(bytes_arg(jobq__slice_text(name))),
                                  NULL);
}

int jobq__mysql_has_procedures(mysql_store *store)
{
    int64_t count = 0;
    const int rc = jobq__mysql_query_ints(store, SQL_PROCEDURES_COUNT, &count, 1);

    return rc ? rc : count >= PROCEDURE_COUNT;
}

/* ---- routines -------------------------------------------------------------------------------- */

/* The store works without the routines, so a missing privilege is not an error. Neither is a
 * routine that exists already. */
static int execute_if_permitted(mysql_store *store, const char *sql)
{
    const int rc = jobq__mysql_query(store, sql);

    if (rc < 0 && (jobq__mysql_last_error_is(MYSQL_DATABASE_DENIED) ||
                   jobq__mysql_last_error_is(MYSQL_FUNCTION_NEEDS_SUPER) ||
                   jobq__mysql_last_error_is(MYSQL_ROUTINE_EXISTS))) {
        jobq__error_clear();
        return 0;
    }
    return rc;
}

static int create_routines(mysql_store *store)
{
    const int has_procedures = jobq__mysql_has_procedures(store);
    int64_t functions = 0;
    int rc;

    if (has_procedures < 0)
        return has_procedures;
    /* Creating a function that exists would wait for every open transaction that has called it. */
    rc = jobq__mysql_query_ints(store, SQL_FUNCTIONS_COUNT, &functions, 1);
    /* Clients check once per connection whether the procedures and the function exist
     * (tx_statement.c). The function is created first, so that a client that finds all procedures
     * during a migration does not miss the function. */
    if (rc == 0 && functions == 0)
        rc = execute_if_permitted(store, push_function_sql);
    if (has_procedures)
        return rc;
    for (size_t i = 0; i < PROCEDURE_COUNT && rc == 0; i++)
        rc = execute_if_permitted(store, procedures[i]);
    return rc;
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
    int exists[MYSQL_TABLE_COUNT];
    int64_t from = store->schema.version;
    int rc = 0;

    for (size_t i = 0; i < MYSQL_TABLE_COUNT; i++) {
        exists[i] = table_exists(store, tables[i].name);
        if (exists[i] < 0)
            return exists[i];
        if (!exists[i])
            from = 0;
    }
    for (int64_t i = from; i < JOBQ__SCHEMA_VERSION && rc == 0; i++)
        rc = execute_script(store, migrations[i]);
    for (size_t i = 0; i < MYSQL_TABLE_COUNT && rc == 0; i++)
        if (!exists[i] && tables[i].rebuild)
            rc = jobq__mysql_query(store, tables[i].rebuild);
    return rc;
}

static int write_version(mysql_store *store)
{
    char sql[sizeof(SQL_SCHEMA_VERSION_SET) + 32];
    int rc = jobq__mysql_query(store, SQL_METADATA_WAIT_LIMIT);

    snprintf(sql, sizeof(sql), SQL_SCHEMA_VERSION_SET, JOBQ__SCHEMA_VERSION,
             JOBQ__COMPATIBLE_VERSION);
    rc = rc ? rc : jobq__mysql_query(store, sql);
    rc = rc ? rc : jobq__mysql_query(store, SQL_METADATA_WAIT_RESET);
    if (rc < 0)
        store->broken = true; /* the session may still have the limit */
    return rc;
}

static int migrate_all(mysql_store *store)
{
    int rc = migrate_tables(store);

    rc = rc ? rc : create_routines(store);
    if (rc == 0 && store->schema.version < JOBQ__SCHEMA_VERSION)
        rc = write_version(store);
    return rc < 0 ? jobq__schema_explain_failure(store->schema) : 0;
}

/* Calls `change` under the migration lock, unless the schema is newer than this library's. The
 * version is read again, because another process may have migrated since this one connected. */
static int change_schema(mysql_store *store, int (*change)(mysql_store *))
{
    /* The wait for the lock may take half of the time, which leaves the rest for the change. */
    const mysql_arg timeout_s =
        int_arg(store->config->read_timeout_ms / 2 / 1000 + 1 /* never 0 */);
    struct jobq_error saved;
    int64_t locked = 0;
    int rc = jobq__mysql_select_ints(store, SQL_MIGRATION_LOCK, ARGS(timeout_s), &locked, 1);

    if (rc < 0)
        return rc;
    if (locked != 1)
        return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                      "mysql: timed out waiting for another process's migration");
    store->schema_is_cached = false;
    rc = classify_schema(store);
    if (rc >= 0)
        rc = rc == JOBQ__SCHEMA_NEWER ? 0 : change(store);
    jobq__error_save(&saved);
    if (!store->broken && jobq__mysql_select_row(store, SQL_MIGRATION_UNLOCK, NULL, NULL) < 0)
        store->broken = true; /* closing the connection releases the lock */
    if (rc < 0)
        jobq__error_restore(&saved);
    return rc;
}

int jobq__mysql_create_routines(mysql_store *store)
{
    return change_schema(store, create_routines);
}

static int migrate(mysql_store *store, void *unused)
{
    const bool is_automatic = store->config->migrate; /* `jobqueue migrate` turns the option off */
    const int state = classify_schema(store);

    (void)unused;
    if (state < 0)
        return state;
    /* The automatic migration at a store's first use stops here if the schema is usable. An
     * explicit one continues, in order to recreate missing tables and routines. */
    if (state != JOBQ__SCHEMA_OUTDATED && is_automatic)
        return 0;
    return change_schema(store, migrate_all);
}

/* ---- checking that a push would work --------------------------------------------------------- */

/* The error has its own code, which a caller that needs no routines can ignore. */
static int check_routines(mysql_store *store)
{
    const int has_procedures = jobq__mysql_has_procedures(store);

    if (has_procedures < 0)
        return has_procedures;
    if (has_procedures) {
        const int rc = jobq__mysql_query(store, SQL_TRIAL_CALL);

        if (rc == 0 || !jobq__mysql_last_error_is(MYSQL_ROUTINE_DENIED))
            return rc;
    }
    return jobq__error_set_driver(
        JOBQ_EUNSUPPORTED, JOBQ__FATAL, "mysql", 0,
        "mysql: the tables are ready, but a push through the application's connection would fail, "
        "because this user cannot create or call stored routines: " PROCEDURES_ADVICE);
}

static int check_push(mysql_store *store, void *unused)
{
    int64_t is_read_only = 0;
    int rc = jobq__mysql_query_ints(store, SQL_IS_READ_ONLY, &is_read_only, 1);

    (void)unused;
    if (is_read_only) /* an administrator's INSERT would succeed */
        return jobq__mysql_fail_read_only(store);
    rc = rc ? rc : jobq__mysql_query(store, SQL_TRIAL_INSERT);
    rc = rc ? rc : check_routines(store);
    jobq__mysql_roll_back(store);
    return rc;
}

int jobq__mysql_check_push(mysql_store *store)
{
    return jobq__mysql_run_operation(store, MYSQL_TRANSACTION, check_push, NULL);
}

int jobq__mysql_schema(void *handle)
{
    mysql_store *store = handle;
    const bool is_automatic = store->config->migrate;
    const int rc = jobq__mysql_run_operation(store, MYSQL_ANY_SCHEMA, migrate, NULL);

    return rc < 0 || is_automatic ? rc : jobq__mysql_check_push(store);
}
