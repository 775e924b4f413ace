/* SPDX-License-Identifier: MIT
 *
 * Executes SQL for a view. For example:
 *
 *     jobq__view_begin(&op, connection);
 *     jobq__view_bind_text(&op, queue);
 *     jobq__view_run(&op, connection->sql->size_get);
 *     size = jobq__view_integer(&op, 0);
 *     return jobq__view_end(&op);
 *
 * After an error, no further statement is executed and the results are empty, so callers need not
 * check each step. jobq__view_end returns the first error.
 */
#ifndef JOBQ_CORE_PUSH_VIEW_SQL_H
#define JOBQ_CORE_PUSH_VIEW_SQL_H

#include <jobqueue/sys/view.h>

#include "core/queue.h"

/* The application's connection. */
typedef struct {
    const jobq_queue *view;
    jobq_queue *parent;
    const jobq_tx_dialect *sql; /* the statements for the parent's kind of database */
    void *builder;    /* a handle of the parent's driver, only for building SQL; NULL on SQLite */
    int placeholders; /* JOBQ_PLACEHOLDER_*: the style that the application's client expects */
    jobq_execute_fn execute; /* the PHP or Python callback that runs a statement */
    void *user_data;
    uint64_t id;           /* the same for all views on this connection; 0 = unknown */
    bool is_same_database; /* it is known to lead to the parent's database */
    bool is_derived;       /* see jobq_view_set_derived */
} jobq__view_connection;

/* A statement's result, which `execute` fills with text values, row by row. */
struct jobq_rows {
    jobq_batch *memory;
    jobq__buf values;     /* an array of NUL-terminated jobq_slice */
    int64_t error_number; /* see jobq_rows_set_error_number */
};

/* One operation, such as a push, which can take several statements. */
typedef struct {
    jobq__view_connection *connection;
    int error;          /* the first error code, or 0 */
    bool has_savepoint; /* SQLite: jobq__view_end must release a savepoint */
    bool lock_failed;   /* SQLite: the write lock was refused */
    jobq_batch memory;  /* an arena that jobq__view_end frees */

    /* The next statement. Executing it resets these. */
    jobq__buf text;   /* for callers that assemble their SQL from pieces */
    jobq__buf params; /* an array of jobq_param */
    size_t bytes;     /* the size of the parameters' values */

    jobq_rows rows; /* the result of the last statement */
} jobq__view_op;

/* Each adds a parameter to the next statement. */
void jobq__view_bind(jobq__view_op *op, jobq_param param);
void jobq__view_bind_text(jobq__view_op *op, jobq_slice text);
void jobq__view_bind_bytes(jobq__view_op *op, jobq_slice bytes);
/* Whether the next statement, which has `count` jobs or keys so far, can take another. */
bool jobq__view_has_room(const jobq__view_op *op, size_t count);

/* Executes one of connection->sql with the bound parameters, after qualifying its table names. */
void jobq__view_run(jobq__view_op *op, const char *sql);
/* The same for SQL whose table names are final. */
void jobq__view_run_text(jobq__view_op *op, jobq_slice text);
/* Returns the statement that pushes `params.push`, including its parameters. */
jobq_statement jobq__view_build_push(jobq__view_op *op, jobq_tx_params params);
/* Executes a statement that has its own parameters. */
void jobq__view_execute(jobq__view_op *op, jobq_statement statement);

size_t jobq__view_value_count(const jobq__view_op *op);
/* Returns the i-th value of the last result, counting row by row. Its pointer is NULL for an SQL
 * NULL, beyond the end, and after an error. */
jobq_slice jobq__view_value(const jobq__view_op *op, size_t i);
int64_t jobq__view_integer(const jobq__view_op *op, size_t i); /* 0 if there is no value */
/* Decodes the first value, which is hexadecimal, into memory from `out`. */
jobq_slice jobq__view_bytes(jobq__view_op *op, jobq_batch *out);
/* Fails the operation because the last result is not what its statement must return. */
void jobq__view_reject_result(jobq__view_op *op);

/* ---- beginning and ending an operation ------------------------------------------------------- */

/* Initialises `op`, and fails it unless the connection leads to the store's database. On SQLite,
 * this also sets a savepoint, takes the write lock and creates a missing schema. */
void jobq__view_begin(jobq__view_op *op, jobq__view_connection *connection);
/* The same, but checks the database even if the connection has passed before. The application may
 * have switched databases since, as with MySQL's USE. Storing a flow or a signal needs this. A push
 * does not, because its statement includes the check. */
void jobq__view_begin_with_recheck(jobq__view_op *op, jobq__view_connection *connection);
/* Initialises `op` and identifies the store's database, for a statement that checks it itself. */
void jobq__view_begin_unchecked(jobq__view_op *op, jobq__view_connection *connection);
/* Checks the database during an operation. Returns the schema version that the connection to a
 * server has reported. If that is 0 and the check has passed, the schema has just been created. */
int64_t jobq__view_verify_database(jobq__view_op *op);
/* Records whether the application's connection is known to lead to the store's database. */
void jobq__view_set_same_database(jobq__view_connection *connection, bool is_same);
/* Frees the operation's memory, and returns 0 or its first error. On SQLite, an operation that has
 * failed is rolled back. */
int jobq__view_end(jobq__view_op *op);

#endif
