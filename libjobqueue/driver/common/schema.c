/* SPDX-License-Identifier: MIT */
#include "driver/common/schema.h"

#include <inttypes.h>
#include <stdio.h>

#include "driver/common/common.h"
#include "util/error.h"

enum { CAUSE_MAX = 200 };

static int schema_error(const char *driver, const char *location, const char *cause)
{
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL | JOBQ__SCHEMA, driver, 0, "%s%s%s: %s",
                                  driver, location ? ": " : "", location ? location : "", cause);
}

static bool is_valid(jobq__schema schema)
{
    return schema.compatible_version >= 1 && schema.compatible_version <= schema.version;
}

int jobq__schema_classify(jobq__schema schema, const char *driver, const char *location)
{
    char cause[CAUSE_MAX];

    if (schema.version != 0 && !is_valid(schema))
        return schema_error(driver, location,
                            "the schema version is invalid: restore a backup or use another store");
    if (schema.version < JOBQ__SCHEMA_VERSION)
        return JOBQ__SCHEMA_OUTDATED;
    if (schema.version == JOBQ__SCHEMA_VERSION)
        return JOBQ__SCHEMA_CURRENT;
    if (schema.compatible_version <= JOBQ__SCHEMA_VERSION)
        return JOBQ__SCHEMA_NEWER;

    snprintf(cause, sizeof(cause),
             "schema version %" PRId64 " is newer than this library's %d and needs at least "
             "%" PRId64 ": update the library",
             schema.version, JOBQ__SCHEMA_VERSION, schema.compatible_version);
    return schema_error(driver, location, cause);
}

int jobq__schema_require(jobq__schema schema, const char *driver, const char *location)
{
    const int state = jobq__schema_classify(schema, driver, location);
    char cause[CAUSE_MAX];

    if (state != JOBQ__SCHEMA_OUTDATED)
        return state;
    snprintf(cause, sizeof(cause),
             "schema version %" PRId64 ", this library needs %d (run `jobqueue migrate`, or set "
             "migrate=true)",
             schema.version, JOBQ__SCHEMA_VERSION);
    return schema_error(driver, location, cause);
}

int jobq__schema_explain_failure(jobq__schema schema)
{
    struct jobq_error cause;

    jobq__error_save(&cause);
    if (schema.version <= 0 || schema.version >= JOBQ__SCHEMA_VERSION)
        return cause.code;
    if (cause.code == JOBQ_ECONF) /* a missing privilege, whose message names the remedy */
        cause.flags |= JOBQ__SCHEMA;
    return jobq__error_set_driver(cause.code, cause.flags, cause.driver, cause.native,
                                  "cannot migrate the store from schema version %" PRId64
                                  " to %d: %s",
                                  schema.version, JOBQ__SCHEMA_VERSION, cause.message);
}

int jobq__schema_diagnose(jobq__schema schema, const char *driver, jobq_diagnose_params *report)
{
    const bool can_migrate = jobq__schema_classify(schema, driver, NULL) == JOBQ__SCHEMA_OUTDATED;
    const int state = jobq__schema_require(schema, driver, NULL);
    /* The other errors name their remedy. */
    const char *advice =
        can_migrate ? "run `jobqueue migrate` as a user who can change the schema" : NULL;
    int rc;

    if (state == JOBQ__SCHEMA_CURRENT)
        return 1;
    if (state == JOBQ__SCHEMA_NEWER)
        return jobq__add_finding(
            report, JOBQ_DIAGNOSE_NOTE, "schema", "use the newer library to migrate the schema",
            "schema version %" PRId64 " is newer than this library's %d, and compatible with it",
            schema.version, JOBQ__SCHEMA_VERSION);
    /* jobq__schema_require has set the last error. It becomes a finding instead of a failure. */
    rc = jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "schema", advice, "%s",
                           jobq_error_message(jobq_error_last()));
    if (rc == 0)
        jobq__error_clear();
    return rc;
}
