/* SPDX-License-Identifier: MIT
 *
 * Creating and upgrading the schema. A migration is one transaction under an advisory lock, so
 * processes can start concurrently.
 */
#include <stdio.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/error.h"

/* Reads only the catalog, so it also works if the schema does not exist. */
#define VERSION                                                                                  \
    "SELECT (SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid)::int FROM pg_catalog.pg_attrdef " \
    "d, pg_catalog.pg_attribute a WHERE d.adrelid OPERATOR(pg_catalog.=) "                       \
    "pg_catalog.to_regclass('@.meta') AND (a.attrelid, a.attnum, a.attname) "                    \
    "OPERATOR(pg_catalog.=) (d.adrelid, d.adnum, 'schema_version')), "                           \
    "pg_catalog.to_regnamespace('{SCHEMA}') IS NOT NULL, "                                       \
    "pg_catalog.to_regclass('{SCHEMA}.jobqueue_jobs') IS NOT NULL AND "                          \
    "pg_catalog.to_regclass('{SCHEMA}.held') IS NOT NULL"

/* The input of sql/privileges.sql. */
#define SAVE_GRANTEES                                                                           \
    "SELECT set_config('jobqueue.functions', $1::text, true), set_config('jobqueue.grantees', " \
    "coalesce(string_agg(DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE "                    \
    "a.grantee::regrole::text END, ', '), ''), true) FROM pg_proc p, aclexplode(p.proacl) a "   \
    "WHERE p.pronamespace = to_regnamespace('{SCHEMA}') AND p.proname IN "                      \
    "('{PREFIX}push_single', '{PREFIX}exchange', '{PREFIX}maintain')"

/* $1 contains the name of a function once per overload. */
#define MISSING                                                                                  \
    "SELECT 'function', '{PREFIX}' || f FROM unnest($1) f GROUP BY f HAVING count(*) > (SELECT " \
    "count(*) FROM pg_proc p WHERE p.pronamespace = to_regnamespace('{SCHEMA}') AND p.proname =" \
    " ('{PREFIX}' || f)::name) UNION ALL SELECT 'view', 'jobqueue_jobs' WHERE "                  \
    "to_regclass('{SCHEMA}.jobqueue_jobs') IS NULL ORDER BY 1, 2"

/* migrations[i] upgrades version i to i + 1 and records that version. */
static const char *const migrations[] = {
#include "driver/pgsql/sql/schema.sql.inc"
};
enum { SCHEMA_VERSION = sizeof(migrations) / sizeof(migrations[0]) };

/* Every migration recreates the functions and the view. The order matters. */
/* clang-format off */
static const char routines[] =
#include "driver/pgsql/sql/functions/common.sql.inc"
#include "driver/pgsql/sql/functions/notify.sql.inc"
#include "driver/pgsql/sql/functions/capacity.sql.inc"
#include "driver/pgsql/sql/functions/metrics.sql.inc"
#include "driver/pgsql/sql/functions/unique.sql.inc"
#include "driver/pgsql/sql/functions/push.sql.inc"
#include "driver/pgsql/sql/functions/header.sql.inc"
#include "driver/pgsql/sql/functions/push_api.sql.inc"
#include "driver/pgsql/sql/functions/settle.sql.inc"
#include "driver/pgsql/sql/functions/exchange.sql.inc"
#include "driver/pgsql/sql/functions/workers.sql.inc"
#include "driver/pgsql/sql/functions/maintain.sql.inc"
#include "driver/pgsql/sql/functions/admin.sql.inc"
#include "driver/pgsql/sql/functions/inspect.sql.inc"
#include "driver/pgsql/sql/functions/audit.sql.inc"
#include "driver/pgsql/sql/views.sql.inc"
#include "driver/pgsql/sql/privileges.sql.inc"
    ;
/* clang-format on */

/* Upgrading large tables takes much longer than read_timeout. */
enum { UPGRADE_TIMEOUT_MS = 3600000 };

typedef struct {
    int version; /* 0 if there are no tables */
    bool schema_exists;
} schema_state;

/* Fails for a schema that this library can neither use nor upgrade. */
static int read_state(pgsql_store *store, schema_state *state)
{
    PGresult *res;
    bool pre_release;
    int rc = jobq__pgsql_run(store, ST_VERSION, VERSION, NULL, false, &res);

    if (rc < 0)
        return rc;
    state->version = (int)jobq__pgsql_get(res, 0, 0);
    state->schema_exists = jobq__pgsql_get(res, 0, 1);
    pre_release = state->version == 0 && jobq__pgsql_get(res, 0, 2);
    PQclear(res);
    if (pre_release)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "postgresql", 0,
            "postgresql: the schema %s was created by a pre-release version and cannot be "
            "upgraded: drop its jobqueue objects or use another schema",
            store->schema);
    if (state->version < 0 || state->version > SCHEMA_VERSION)
        return jobq__error_schema_version("postgresql", store->schema, state->version,
                                          SCHEMA_VERSION);
    return 0;
}

static int execute(pgsql_store *store, const char *script)
{
    char *sql = jobq__pgsql_expand(store, script);
    int rc = sql ? jobq__pgsql_command(store, sql) : jobq__error_code();

    jobq__free(sql);
    return rc;
}

/* Returns the name in the next function definition, or NULL. */
static const char *next_function(const char *sql)
{
    static const char keyword[] = "FUNCTION @.";
    const char *found = strstr(sql, keyword);

    return found ? found + strlen(keyword) : NULL;
}

static void put_function_names(pgsql_params *p)
{
    size_t count = 0;

    for (const char *name = next_function(routines); name; name = next_function(name))
        count++;
    jobq__pgsql_array(p, PG_TEXT, count);
    for (const char *name = next_function(routines); name; name = next_function(name))
        jobq__pgsql_put_slice(p, jobq__slice(name, strcspn(name, "(")));
    jobq__pgsql_end(p);
}

int jobq__pgsql_missing(pgsql_store *store, PGresult **res_out)
{
    pgsql_params p = {0};

    put_function_names(&p);
    return jobq__pgsql_run(store, ST_MISSING, MISSING, &p, false, res_out);
}

static int upgrade(pgsql_store *store, int version)
{
    pgsql_params p = {0};
    PGresult *res = NULL;
    int rc;

    store->deadline_us += version > 0 ? (int64_t)UPGRADE_TIMEOUT_MS * 1000 : 0;
    put_function_names(&p);
    rc = jobq__pgsql_run(store, ST_SAVE_GRANTEES, SAVE_GRANTEES, &p, false, &res);
    PQclear(res);
    /* While the migration waits for a lock, all other clients wait behind it. */
    rc = rc ? rc : execute(store, "SET LOCAL lock_timeout = '10s'");
    for (int i = version; i < SCHEMA_VERSION && rc == 0; i++)
        rc = execute(store, migrations[i]);
    return rc ? rc : execute(store, routines);
}

static int migrate_locked(pgsql_store *store)
{
    schema_state state = {0};
    PGresult *missing = NULL;
    int rc = read_state(store, &state);

    if (rc == 0 && !state.schema_exists)
        rc = execute(store, "CREATE SCHEMA {SCHEMA}");
    rc = rc ? rc : jobq__pgsql_missing(store, &missing);
    if (rc == 0 && (state.version < SCHEMA_VERSION || PQntuples(missing) > 0))
        rc = upgrade(store, state.version);
    PQclear(missing);
    return rc;
}

static int migrate(pgsql_store *store)
{
    const uint64_t key = jobq__pgsql_hash(PG_HASH_BEGIN, jobq__slice_text(store->schema));
    char begin[256];
    int rc;

    snprintf(begin, sizeof(begin),
             "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = pg_catalog, pg_temp; "
             "SET LOCAL standard_conforming_strings = on; SELECT pg_advisory_xact_lock(%lld)",
             (long long)(int64_t)key);
    rc = jobq__pgsql_command(store, begin);
    rc = rc ? rc : migrate_locked(store);
    rc = rc ? rc : jobq__pgsql_command(store, "COMMIT");
    store->broken |= rc < 0; /* disconnecting rolls back */
    return rc;
}

int jobq__pgsql_check_schema(pgsql_store *store, bool may_migrate)
{
    schema_state state = {0};
    int rc = read_state(store, &state);

    if (rc < 0 || state.version == SCHEMA_VERSION)
        return rc;
    if (may_migrate)
        return migrate(store);
    if (state.version > 0)
        return jobq__error_schema_version("postgresql", store->schema, state.version,
                                          SCHEMA_VERSION);
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "postgresql", 0,
                                  "postgresql: the schema %s is not there (run `jobqueue migrate`, "
                                  "or allow migrate)",
                                  store->schema);
}

int jobq__pgsql_make_schema(pgsql_store *store)
{
    /* Automatic migration happens when connecting and only compares versions. */
    return store->config->migrate ? jobq__pgsql_check_schema(store, true) : migrate(store);
}
