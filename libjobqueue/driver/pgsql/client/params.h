/* SPDX-License-Identifier: MIT
 *
 * Builds the parameters of a query in PostgreSQL's binary format. A failed allocation is reported
 * when the query is executed.
 */
#ifndef JOBQ_DRIVER_PGSQL_PARAMS_H
#define JOBQ_DRIVER_PGSQL_PARAMS_H

#include <libpq-fe.h>

#include "driver/sql/sql.h"

/* OIDs of built-in types. */
enum {
    PG_BOOL = 16,
    PG_BYTEA = 17,
    PG_INT8 = 20,
    PG_INT2 = 21,
    PG_INT4 = 23,
    PG_TEXT = 25,
    PG_BYTEA_ARRAY = 1001,
    PG_INT2_ARRAY = 1005,
    PG_INT4_ARRAY = 1007,
    PG_TEXT_ARRAY = 1009,
    PG_INT8_ARRAY = 1016,
};

enum { PG_MAX_PARAMS = 42 }; /* the largest query, restore_jobs, has this many */

/* Zero-initialise this, and add the parameters in the order of the query's `-- params:` line in
 * ../sql/queries/. */
typedef struct {
    jobq__buf bytes; /* the encoded values, one after another */
    int count;
    Oid types[PG_MAX_PARAMS];
    size_t offsets[PG_MAX_PARAMS]; /* in `bytes` */
    int lengths[PG_MAX_PARAMS];    /* -1 = NULL */

    /* Filled in for libpq when the query is executed. */
    const char *values[PG_MAX_PARAMS];
    int formats[PG_MAX_PARAMS];
} pgsql_params;

/* Each of these adds one parameter. A slice with a NULL pointer becomes SQL NULL. */
void jobq__pgsql_add_null(pgsql_params *args, Oid type);
void jobq__pgsql_add_bool(pgsql_params *args, bool value);
void jobq__pgsql_add_int(pgsql_params *args, int64_t value); /* bigint */
void jobq__pgsql_add_optional_int(pgsql_params *args, bool present, int64_t value);
void jobq__pgsql_add_text(pgsql_params *args, jobq_slice value);
void jobq__pgsql_add_bytes(pgsql_params *args, jobq_slice value);
void jobq__pgsql_add_text_array(pgsql_params *args, const jobq_slice *values, size_t count);
/* Adds an array. The caller must then append exactly `count` elements. */
void jobq__pgsql_add_array(pgsql_params *args, Oid element_type, size_t count);
void jobq__pgsql_append_slice(pgsql_params *args, jobq_slice value); /* text or bytea */
void jobq__pgsql_append_int(pgsql_params *args, int64_t value); /* of the array's integer type */

#endif
