/* SPDX-License-Identifier: MIT
 *
 * The version of the stored formats, and the rule that decides whether this library may use, must
 * migrate or must refuse a store. All drivers share both. See doc/internals/migrations.md.
 */
#ifndef JOBQ_DRIVER_SCHEMA_H
#define JOBQ_DRIVER_SCHEMA_H

#include "driver/driver.h"

enum {
    JOBQ__SCHEMA_VERSION = 3,
    /* A store that this library has migrated can be used by libraries of this schema version or
     * later, which allows rolling deployments. */
    JOBQ__COMPATIBLE_VERSION = 1
};

/* The two numbers that a store records. */
typedef struct {
    int64_t version;            /* 0 if there is no schema; -1 if the stored value is invalid */
    int64_t compatible_version; /* 0 if it is not recorded */
} jobq__schema;

enum {
    JOBQ__SCHEMA_OUTDATED, /* missing or older: it must be migrated before it is used */
    JOBQ__SCHEMA_CURRENT,  /* at JOBQ__SCHEMA_VERSION */
    JOBQ__SCHEMA_NEWER /* usable, but this library must not create, replace or repair any object */
};

/* Returns one of the states above, or a fatal JOBQ_ECONF if this library can neither use nor
 * migrate the store. `location` is for the message and may be NULL. */
int jobq__schema_classify(jobq__schema schema, const char *driver, const char *location);
/* The same, but an outdated schema is also an error. */
int jobq__schema_require(jobq__schema schema, const char *driver, const char *location);

/* Adds to the last error that it has stopped the migration of an existing store, which the caller
 * of a push would not expect. Returns the error's code. */
int jobq__schema_explain_failure(jobq__schema schema);

/* For `jobqueue doctor`. Returns 1 if the schema is current, so that the driver may compare its
 * objects with its own definitions. Otherwise adds a finding and returns 0 or JOBQ_ENOMEM. */
int jobq__schema_diagnose(jobq__schema schema, const char *driver, jobq_diagnose_params *report);

#endif
