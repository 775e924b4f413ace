/* SPDX-License-Identifier: MIT
 *
 * Checks and sets the version of the key layout. All other keys are created on demand.
 */
#include <stdlib.h>
#include <string.h>

#include "driver/redis/redis.h"
#include "util/error.h"

int64_t jobq__redis_read_version(const rds_value *value)
{
    static const char marker[] = "schema-";

    if (!value->p)
        return 0;
    if (strncmp(value->p, marker, strlen(marker)) != 0)
        return RDS_SCHEMA_UNKNOWN;
    return strtoll(value->p + strlen(marker), NULL, 10);
}

static int write_version(rds_store *store)
{
    rds_value *value;
    int rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_SCHEMA, NULL, 0, 1);
    jobq__redis_add_int(&store->link, RDS_SCHEMA);
    rc = jobq__redis_call(store, &value, RDS_READS);
    if (rc == 0)
        store->version = jobq__redis_read_version(value);
    return rc;
}

static int check_version(int64_t version)
{
    if (version == 0)
        return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, "redis", 0,
                                      "redis: there is no jobqueue under this prefix yet: run "
                                      "\"jobqueue migrate\", or leave out migrate=false");
    if (version == RDS_SCHEMA_UNKNOWN)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "redis", 0,
            "redis: the keys under this prefix were created by a pre-release version of jobqueue: "
            "delete them or use another prefix");
    return version == RDS_SCHEMA
               ? 0
               : jobq__error_schema_version("redis", NULL, (int)version, RDS_SCHEMA);
}

/* The handshake reads the version only on a single server. */
static int read_cluster_version(rds_store *store)
{
    rds_value *value;
    int rc;

    jobq__redis_add_prefix_command(store, "GET", ":schema");
    rc = jobq__redis_call(store, &value, RDS_READS);
    if (rc == 0)
        store->version = jobq__redis_read_version(value);
    return rc;
}

static int verify_schema(rds_store *store, bool create)
{
    int rc = jobq__redis_ensure_connected(store);

    if (rc == 0 && store->cluster)
        rc = read_cluster_version(store);
    if (rc == 0 && create && store->version == 0)
        rc = write_version(store);
    rc = rc ? rc : check_version(store->version);
    store->checked = rc == 0;
    if (rc < 0)
        jobq__redis_disconnect(store); /* the next handshake rereads the version */
    return rc;
}

int jobq__redis_schema(void *handle)
{
    return verify_schema(handle, true);
}

int jobq__redis_begin_operation(rds_store *store)
{
    int rc = store->checked ? 0 : verify_schema(store, false);

    return rc ? rc : jobq__redis_ensure_connected(store);
}
