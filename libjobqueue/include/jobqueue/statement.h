/* SPDX-License-Identifier: MIT
 *
 * Parameterised statements. The application supplies Redis scripts as guards (queue.h) and as
 * fenced statements (job.h). It receives SQL to push or complete a job inside its own transaction.
 */
#ifndef JOBQUEUE_STATEMENT_H
#define JOBQUEUE_STATEMENT_H

#include <jobqueue/common.h>

JOBQ_BEGIN_DECLS

/* A range of bytes that is not owned. A NULL `p` means "absent", which differs from empty. */
typedef struct {
    const void *p;
    size_t n;
} jobq_slice;

/* A statement's parameter or return value. */
enum { JOBQ_PARAM_NULL, JOBQ_PARAM_INT, JOBQ_PARAM_DOUBLE, JOBQ_PARAM_TEXT, JOBQ_PARAM_BYTES };
typedef struct {
    int type; /* JOBQ_PARAM_* */
    int64_t integer;
    double real;
    jobq_slice bytes; /* TEXT, BYTES */
} jobq_param;

/* One SQL statement with the store's native placeholders (SQLite ?1 or ?, PostgreSQL $1, MariaDB
 * ?), or a Redis script that reads its parameters from ARGV. The limits are 65536 bytes and 100
 * parameters. */
typedef struct {
    jobq_slice text;
    const jobq_param *params;
    size_t param_count;
} jobq_statement;

/* Placeholder styles for generated statements: the store's native style, "?" (PDO, mysqli,
 * sqlite3), "%s" (psycopg, PyMySQL; a literal % is doubled) and "$1" (pg_query_params, libpq). */
enum {
    JOBQ_PLACEHOLDER_NATIVE,
    JOBQ_PLACEHOLDER_QUESTION,
    JOBQ_PLACEHOLDER_FORMAT,
    JOBQ_PLACEHOLDER_DOLLAR
};

JOBQ_END_DECLS
#endif
