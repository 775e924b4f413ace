/* SPDX-License-Identifier: MIT
 *
 * A view is a queue handle that pushes through the application's own database connection. Its jobs
 * and flows therefore commit or roll back with the transaction that is open on that connection.
 */
#ifndef JOBQUEUE_SYS_VIEW_H
#define JOBQUEUE_SYS_VIEW_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* The result of a statement. */
typedef struct jobq_rows jobq_rows;

/* Copies the next value, row by row and as text. `p` is NULL for SQL's NULL. @since 0.1 */
JOBQ_API void jobq_rows_add(jobq_rows *rows, const char *p, size_t n);

/* Executes a statement on the application's connection, and adds all values of its result to
 * `rows`. Returns false if the statement failed, which fails the push with JOBQ_ECALLBACK. It may
 * be called again after a failure, to clean up. The view's parent is not in use during the call, so
 * a binding can release the parent's lock. */
typedef bool (*jobq_execute_fn)(void *user_data, const jobq_statement *statement, jobq_rows *rows);

/* Creates a view without accessing the store. `placeholders` is the JOBQ_PLACEHOLDER_* of the
 * application's client, and cannot be NATIVE.
 *
 * A view may be passed only to jobq_queue_push, jobq_queue_push_many, jobq_bulk_send,
 * jobq_flow_new and jobq_view_add_members. These calls may also use `parent`, which must outlive
 * the view. A push cannot have a guard.
 *
 * Returns 0, JOBQ_EUNSUPPORTED if the store is not an SQL database, or another error code.
 * @since 0.1 */
JOBQ_API int jobq_view_new(jobq_queue *parent, int placeholders, jobq_execute_fn execute,
                           void *user_data, jobq_queue **view_out);
/* Accepts NULL, and does not use the parent. @since 0.1 */
JOBQ_API void jobq_view_free(jobq_queue *view);

/* Like jobq_job_add_members, but in the application's transaction, which must end before the job
 * does. @since 0.1 */
JOBQ_API int jobq_view_add_members(jobq_queue *view, jobq_job *job, jobq_message *const *m,
                                   size_t n);

/* Returns 1 if `dsn` names the SQL database that holds the queue's store, and otherwise 0. It
 * compares the driver, host, port and database name, or the SQLite file, and does not connect. All
 * names of the local host are equal. Returns an error code only if out of memory. @since 0.1 */
JOBQ_API int jobq_queue_uses_database(const jobq_queue *queue, const char *dsn);

JOBQ_END_DECLS

#endif
