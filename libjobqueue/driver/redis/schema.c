/* SPDX-License-Identifier: MIT
 *
 * Checks and sets the schema version, which identifies the layout of the keys. All other keys are
 * created on demand.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

int64_t jobq__redis_parse_version(const rds_reply *reply)
{
    static const char marker[] = "schema-";
    int64_t version;

    if (!reply->p)
        return 0;
    if (strncmp(reply->p, marker, strlen(marker)) != 0)
        return RDS_SCHEMA_UNKNOWN;
    version = strtoll(reply->p + strlen(marker), NULL, 10);
    return version < JOBQ__FIRST_SCHEMA_VERSION ? RDS_SCHEMA_UNKNOWN : version;
}

int jobq__redis_query_version(rds_store *store, bool create, int64_t *version_out)
{
    rds_reply *reply;
    int rc;

    if (create) {
        jobq__redis_begin_script(store, RDS_SCRIPT_SCHEMA, NULL, 0, /* argc */ 1);
        jobq__redis_add_int(&store->conn, RDS_SCHEMA);
    } else {
        jobq__redis_add_get(store, ":schema");
    }
    rc = jobq__redis_call(store, &reply, RDS_IDEMPOTENT);
    if (rc == 0)
        *version_out = jobq__redis_parse_version(reply);
    return rc;
}

static int check_version(int64_t version)
{
    if (version == 0)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "redis", 0,
                                      "redis: there is no job store under this prefix yet: run "
                                      "\"jobqueue migrate\", or remove migrate=false");
    if (version == RDS_SCHEMA_UNKNOWN)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "redis", 0,
            "redis: the keys under this prefix were created by a pre-release version of jobqueue: "
            "delete them or use another prefix");
    return version == RDS_SCHEMA
               ? 0
               : jobq__error_schema_version("redis", NULL, (int)version, RDS_SCHEMA);
}

static int verify_schema(rds_store *store, bool create)
{
    int rc = jobq__redis_ensure_connected(store);

    if (rc == 0 && store->cluster) /* on a single server the handshake reads the version */
        rc = jobq__redis_query_version(store, /* create */ false, &store->schema_version);
    if (rc == 0 && create && store->schema_version == 0)
        rc = jobq__redis_query_version(store, /* create */ true, &store->schema_version);
    rc = rc ? rc : check_version(store->schema_version);
    store->schema_checked = rc == 0;
    if (rc < 0)
        jobq__redis_disconnect(store); /* the next handshake rereads the version */
    return rc;
}

int jobq__redis_schema(void *handle)
{
    return verify_schema(handle, /* create */ true);
}

int jobq__redis_begin_operation(rds_store *store)
{
    int rc = store->schema_checked ? 0 : verify_schema(store, /* create */ false);

    return rc ? rc : jobq__redis_ensure_connected(store);
}
