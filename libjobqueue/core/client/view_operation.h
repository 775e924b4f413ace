/* SPDX-License-Identifier: MIT
 *
 * Begins and ends an operation of a view.
 */
#ifndef JOBQ_CORE_CLIENT_VIEW_OPERATION_H
#define JOBQ_CORE_CLIENT_VIEW_OPERATION_H

#include "core/client/view_sql.h"

/* Initialises `op`, and fails it unless the connection leads to the store's database. On SQLite,
 * this also sets a savepoint, takes the write lock and creates a missing schema. */
void jobq__view_begin(jobq__view_op *op, jobq__view_connection *connection);
/* The same, but checks the database even if the connection has passed before. The application may
 * have switched databases since, as with MySQL's USE. Storing a flow or a signal needs this. A push
 * does not, because its statement includes the check. */
void jobq__view_begin_with_recheck(jobq__view_op *op, jobq__view_connection *connection);
/* Only initialises `op`, for a statement that checks the database itself. */
void jobq__view_begin_unchecked(jobq__view_op *op, jobq__view_connection *connection);
/* Checks the database during an operation. Returns the schema version that the connection to a
 * server has reported. If that is 0 and the check has passed, the schema has just been created. */
int64_t jobq__view_verify_database(jobq__view_op *op);
/* Records whether the application's connection is known to lead to the store's database. */
void jobq__view_set_same_database(jobq__view_connection *connection, bool is_same);
/* Frees the operation's memory, and returns 0 or its first error. On SQLite, an operation that has
 * failed is rolled back. */
int jobq__view_end(jobq__view_op *op);

/* Writes key-value data on the connection of the view's parent. The rows then do not stay locked
 * until the application commits. */
int jobq__view_commit_through_parent(const jobq__view_connection *connection,
                                     jobq_kv_commit *commit);

#endif
