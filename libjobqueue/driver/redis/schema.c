/* SPDX-License-Identifier: MIT
 *
 * Checks and sets the schema version, which identifies the layout of the keys. It is stored in the
 * key {prefix}:schema, the marker, as "schema-N compatible-M". M is the oldest version whose
 * library can still use the store. A migration only writes the marker, because all other keys are
 * created on demand.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_query_schema(rds_store *store, bool migrate, jobq__schema *schema_out)
{
    rds_reply *reply;
    int rc;

    if (migrate) {
        jobq__redis_begin_script(store, RDS_SCRIPT_SCHEMA, NULL, 0, /* argc */ 2);
        jobq__redis_add_int(&store->conn, JOBQ__SCHEMA_VERSION);
        jobq__redis_add_int(&store->conn, JOBQ__COMPATIBLE_VERSION);
    } else {
        jobq__redis_add_get(store, ":schema");
    }
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    if (rc == 0)
        *schema_out = jobq__redis_parse_schema(reply);
    return rc;
}

static int require_usable(jobq__schema schema)
{
    if (schema.version == 0)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL | JOBQ__SCHEMA, "redis", 0,
                                      "redis: there is no job store under this prefix yet: run "
                                      "\"jobqueue migrate\", or remove migrate=false");
    return jobq__schema_require(schema, "redis", NULL) < 0 ? jobq__error_code() : 0;
}

static int verify_schema(rds_store *store, bool migrate)
{
    int rc = jobq__redis_ensure_connected(store);

    if (rc == 0 && store->cluster) /* on a single server the handshake reads the version */
        rc = jobq__redis_query_schema(store, /* migrate */ false, &store->schema);
    if (rc == 0 && migrate &&
        jobq__schema_classify(store->schema, "redis", NULL) == JOBQ__SCHEMA_OUTDATED)
        rc = jobq__redis_query_schema(store, /* migrate */ true, &store->schema);
    rc = rc ? rc : require_usable(store->schema);
    store->schema_checked = rc == 0;
    if (rc < 0)
        jobq__redis_disconnect(store); /* the next handshake rereads the version */
    return rc;
}

int jobq__redis_check_push(rds_store *store)
{
    rds_reply *reply;

    jobq__redis_begin_script(store, RDS_SCRIPT_CHECK_PUSH, NULL, 0, /* argc */ 0);
    return jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
}

int jobq__redis_schema(void *handle)
{
    rds_store *store = handle;
    const bool is_automatic = store->config->migrate; /* `jobqueue migrate` turns the option off */
    const int rc = verify_schema(store, /* migrate */ true);

    return rc < 0 || is_automatic ? rc : jobq__redis_check_push(store);
}

int jobq__redis_schema_version(void *store, int64_t *version_out)
{
    jobq__schema schema = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_query_schema(store, /* migrate */ false, &schema);
    if (rc == 0)
        *version_out = schema.version;
    return rc;
}

int jobq__redis_begin_operation(rds_store *store)
{
    int rc = store->schema_checked ? 0 : verify_schema(store, /* migrate */ false);

    rc = rc ? rc : jobq__redis_ensure_connected(store);
    /* Reconnecting reads the marker again, and a newer library may have migrated the store since
     * the first check. A marker that has disappeared is accepted, so that work continues after the
     * server has lost its data. */
    if (rc == 0 && store->schema.version > JOBQ__SCHEMA_VERSION) {
        rc = require_usable(store->schema);
        if (rc < 0)
            jobq__redis_disconnect(store);
    }
    return rc;
}
