/* SPDX-License-Identifier: MIT
 *
 * Creating and upgrading the schema. A migration is one transaction under an advisory lock, so
 * processes can start concurrently.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/common/common.h"
#include "driver/common/schema.h"
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/client.sql.inc"
#include "driver/pgsql/sql/queries/schema.sql.inc"
#include "util/error.h"
#include "util/hash.h"

/* Each migration upgrades the schema by one version. It stores that version, and the oldest version
 * whose library can still use the schema. */
static const char *const migrations[] = {
#include "driver/pgsql/sql/schema.sql.inc"
    ,
#include "driver/pgsql/sql/migrations/2.sql.inc"
    ,
#include "driver/pgsql/sql/migrations/3.sql.inc"
};
_Static_assert(JOBQ_ARRAY_LENGTH(migrations) == JOBQ__SCHEMA_VERSION, "one for each version");

/* Every migration recreates the functions and the view. A LANGUAGE sql function must follow the
 * functions that it calls, and the privileges come last. */
/* clang-format off */
static const char routines[] =
#include "driver/pgsql/sql/functions/common.sql.inc"
#include "driver/pgsql/sql/functions/job_rows.sql.inc"
#include "driver/pgsql/sql/functions/coordinator/journal.sql.inc"
#include "driver/pgsql/sql/functions/coordinator/claim.sql.inc"
#include "driver/pgsql/sql/functions/coordinator/admit.sql.inc"
#include "driver/pgsql/sql/functions/coordinator/lanes.sql.inc"
#include "driver/pgsql/sql/functions/coordinator/kv.sql.inc"
#include "driver/pgsql/sql/functions/jobs/push.sql.inc"
#include "driver/pgsql/sql/functions/jobs/push_api.sql.inc"
#include "driver/pgsql/sql/functions/jobs/unique.sql.inc"
#include "driver/pgsql/sql/functions/jobs/exchange.sql.inc"
#include "driver/pgsql/sql/functions/jobs/reserve.sql.inc"
#include "driver/pgsql/sql/functions/jobs/settle.sql.inc"
#include "driver/pgsql/sql/functions/jobs/lease.sql.inc"
#include "driver/pgsql/sql/functions/jobs/wait.sql.inc"
#include "driver/pgsql/sql/functions/jobs/maintain.sql.inc"
#include "driver/pgsql/sql/functions/jobs/rescue.sql.inc"
#include "driver/pgsql/sql/functions/jobs/attachments.sql.inc"
#include "driver/pgsql/sql/functions/jobs/tx_statement.sql.inc"
#include "driver/pgsql/sql/functions/admin/list.sql.inc"
#include "driver/pgsql/sql/functions/admin/stats.sql.inc"
#include "driver/pgsql/sql/functions/admin/activity.sql.inc"
#include "driver/pgsql/sql/functions/admin/update.sql.inc"
#include "driver/pgsql/sql/functions/admin/cancel.sql.inc"
#include "driver/pgsql/sql/functions/admin/clear.sql.inc"
#include "driver/pgsql/sql/functions/admin/change_queue.sql.inc"
#include "driver/pgsql/sql/functions/admin/reschedule.sql.inc"
#include "driver/pgsql/sql/functions/admin/control.sql.inc"
#include "driver/pgsql/sql/functions/admin/capacity.sql.inc"
#include "driver/pgsql/sql/functions/jobs/watch.sql.inc"
#include "driver/pgsql/sql/views.sql.inc"
#include "driver/pgsql/sql/privileges.sql.inc"
    ;
/* clang-format on */

/* Upgrading large tables takes much longer than read_timeout. */
enum { UPGRADE_TIMEOUT_MS = 3600000 };

typedef struct {
    jobq__schema versions;
    bool schema_exists;
} schema_state;

/* Fills in *state. Returns JOBQ__SCHEMA_OUTDATED (also if there are no tables),
 * JOBQ__SCHEMA_CURRENT, JOBQ__SCHEMA_NEWER (but usable), or an error. */
static int read_state(pgsql_store *store, schema_state *state)
{
    enum { VERSION, COMPATIBLE_VERSION, SCHEMA_EXISTS, COLUMNS };
    int64_t row[COLUMNS];
    const int rc =
        jobq__pgsql_run_integers(store, SQL_GET_SCHEMA_STATE, NULL, PG_SAFE_TO_RETRY, row, COLUMNS);

    if (rc < 0)
        return rc;
    *state = (schema_state){{row[VERSION], row[COMPATIBLE_VERSION]}, row[SCHEMA_EXISTS]};
    return jobq__schema_classify(state->versions, "postgresql", store->schema);
}

int jobq__pgsql_read_version(pgsql_store *store, int64_t *version_out)
{
    schema_state state = {0};
    const int rc = read_state(store, &state);

    if (rc < 0)
        return rc;
    *version_out = state.versions.version;
    return 0;
}

int jobq__pgsql_diagnose_version(pgsql_store *store, jobq_diagnose_params *report)
{
    schema_state state = {0};
    const int rc = read_state(store, &state);

    return rc < 0 ? rc : jobq__schema_diagnose(state.versions, "postgresql", report);
}

/* Finds the name of the next function definition. `@.` is the placeholder for the schema. */
static const char *next_function(const char *sql)
{
    static const char keyword[] = "FUNCTION @.";
    const char *found = strstr(sql, keyword);

    return found ? found + strlen(keyword) : NULL;
}

static void add_function_names(pgsql_params *args)
{
    size_t count = 0;

    for (const char *name = next_function(routines); name; name = next_function(name))
        count++;
    jobq__pgsql_add_array(args, PG_TEXT, count);
    for (const char *name = next_function(routines); name; name = next_function(name))
        jobq__pgsql_append_slice(args, jobq__slice(name, strcspn(name, "(")));
}

/* Sets *res_out to one row for each function or view that the database lacks. The query relies on
 * the search path that SQL_BEGIN_MIGRATION has set. */
static int list_missing_routines(pgsql_store *store, PGresult **res_out)
{
    pgsql_params args = {0};

    add_function_names(&args);
    return jobq__pgsql_run(store, SQL_LIST_MISSING_ROUTINES, &args, PG_SAFE_TO_RETRY, res_out);
}

/* Applies the migrations after `version`, which is 0 for a new store, and recreates the functions.
 * The roles that could execute the old functions may execute the new ones. */
static int upgrade(pgsql_store *store, int64_t version)
{
    pgsql_params args = {0};
    int rc;

    if (version > 0)
        store->deadline_us += (int64_t)UPGRADE_TIMEOUT_MS * 1000;
    add_function_names(&args);
    rc = jobq__pgsql_run_integers(store, SQL_SAVE_GRANTEES, &args, PG_SAFE_TO_RETRY, NULL, 0);
    rc = rc ? rc : jobq__pgsql_command(store, SQL_LIMIT_LOCK_WAIT);
    for (int64_t i = version; i < JOBQ__SCHEMA_VERSION && rc == 0; i++)
        rc = jobq__pgsql_command(store, migrations[i]);
    return rc ? rc : jobq__pgsql_command(store, routines);
}

static const char creation_remedy[] =
    ": grant the role CREATE, select a schema where it has CREATE (such as ?schema=public in the "
    "DSN), or run `jobqueue migrate` as the owner";
static const char upgrade_remedy[] = ": run `jobqueue migrate` as the owner of the store's tables";

/* Upgrades the schema if it is outdated or incomplete. It reads the version under the lock, because
 * another process may just have migrated. */
static int migrate_locked(pgsql_store *store)
{
    schema_state state = {0};
    PGresult *missing = NULL;
    const int version_status = read_state(store, &state);
    int rc;

    if (version_status < 0)
        return version_status;
    if (version_status == JOBQ__SCHEMA_NEWER) /* its functions must not be replaced by ours */
        return 0;
    store->denied_remedy = state.versions.version > 0 ? upgrade_remedy : creation_remedy;
    rc = state.schema_exists ? 0 : jobq__pgsql_command(store, SQL_CREATE_SCHEMA);
    rc = rc ? rc : list_missing_routines(store, &missing);
    if (rc == 0 && (version_status == JOBQ__SCHEMA_OUTDATED || PQntuples(missing) > 0))
        rc = upgrade(store, state.versions.version);
    store->denied_remedy = NULL;
    PQclear(missing);
    return rc < 0 ? jobq__schema_explain_failure(state.versions) : 0;
}

int jobq__pgsql_migrate(pgsql_store *store)
{
    const uint64_t lock_key =
        jobq__hash64(JOBQ__HASH64_START, store->schema, strlen(store->schema));
    pgsql_params args = {0};
    int rc = jobq__pgsql_command(store, SQL_BEGIN_MIGRATION);

    if (rc == 0) {
        jobq__pgsql_add_int(&args, (int64_t)lock_key);
        rc = jobq__pgsql_run_integers(store, SQL_LOCK_MIGRATION, &args, PG_SAFE_TO_RETRY, NULL, 0);
    }
    rc = rc ? rc : migrate_locked(store);
    rc = rc ? rc : jobq__pgsql_command(store, SQL_COMMIT);
    if (rc < 0)
        store->broken = true; /* disconnecting rolls back */
    return rc;
}

int jobq__pgsql_check_push(pgsql_store *store)
{
    const int rc = jobq__pgsql_command(store, SQL_CHECK_PUSH);

    if (rc < 0)
        store->broken = true; /* disconnecting rolls back */
    return rc;
}

int jobq__pgsql_check_schema(pgsql_store *store, bool may_migrate)
{
    schema_state state = {0};
    const int rc = read_state(store, &state);

    if (rc != JOBQ__SCHEMA_OUTDATED)
        return rc < 0 ? rc : 0;
    if (may_migrate)
        return jobq__pgsql_migrate(store);
    if (state.versions.version > 0)
        return jobq__schema_require(state.versions, "postgresql", store->schema);
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL | JOBQ__SCHEMA, "postgresql", 0,
                                  "postgresql: the schema %s has no jobqueue tables (run `jobqueue "
                                  "migrate`, or set migrate=true)",
                                  store->schema);
}
