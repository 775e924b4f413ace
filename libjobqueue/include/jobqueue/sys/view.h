/* SPDX-License-Identifier: MIT
 *
 * A view is a queue handle that pushes through the application's own database connection. Its jobs
 * and flows therefore commit or roll back with the transaction that is open on that connection.
 *
 * The library builds the SQL, and a callback of the binding executes it. A view's "parent" is the
 * ordinary handle from which it was created.
 */
#ifndef JOBQUEUE_SYS_VIEW_H
#define JOBQUEUE_SYS_VIEW_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* The result of a statement. */
typedef struct jobq_rows jobq_rows;

/* Appends a copy of one value, as text. Call it for each column of each row in turn. `p` is NULL
 * for SQL's NULL. @since 0.1 */
JOBQ_API void jobq_rows_add(jobq_rows *rows, const char *p, size_t n);

/* Reports the server's number for the error of a failed statement, if the client tells it. Without
 * it, a bulk push on MySQL fails if another transaction takes one of its ids meanwhile, instead of
 * rejecting that job. @since 0.2 */
JOBQ_API void jobq_rows_set_error_number(jobq_rows *rows, int64_t number);

/* Executes a statement on the application's connection, and adds all values of its result to
 * `rows`. Returns false if the statement failed, which fails the push with JOBQ_ECALLBACK. It may
 * be called again after a failure, to clean up. The view's parent is not in use during the call, so
 * a binding can release the parent's lock.
 *
 * A binding keeps the exception of a failed statement, to throw it when the push returns. If the
 * library recovers from the failure, it calls the callback with `statement` NULL. The callback must
 * then discard that exception, or return false if it cannot. */
typedef bool (*jobq_execute_fn)(void *user_data, const jobq_statement *statement, jobq_rows *rows);

/* Creates a view without accessing the store. `placeholders` is the JOBQ_PLACEHOLDER_* of the
 * application's client, and cannot be NATIVE.
 *
 * A push fails with JOBQ_ECONF if the connection is to another database than the store's. With
 * PostgreSQL and MySQL, the first use of a connection takes one more statement to find that out
 * without failing the transaction. `connection_id` is a number that the caller chooses for the
 * connection. The parent remembers it, so that later views with the same id skip the check. Never
 * reuse an id for another connection. With 0, the check is not shared.
 *
 * A view may be passed only to jobq_queue_push, jobq_queue_push_many, jobq_bulk_send,
 * jobq_queue_signal, jobq_flow_new and jobq_view_add_members. These calls may also use `parent`,
 * which must outlive the view.
 *
 * Returns 0, JOBQ_EUNSUPPORTED if the store is not an SQL database, or another error code.
 * @since 0.1 */
JOBQ_API int jobq_view_new(jobq_queue *parent, int placeholders, jobq_execute_fn execute,
                           void *user_data, uint64_t connection_id, jobq_queue **view_out);
/* Accepts NULL, and does not use the parent. @since 0.1 */
JOBQ_API void jobq_view_free(jobq_queue *view);

/* Tells the view whether its next statements may be part of a transaction, which it assumes at
 * first. If so, a push with `unique` or `idempotent` is deferred: it is reported as stored, and
 * is applied after the commit, even if the queue is full. on_duplicate=error fails with
 * JOBQ_EINVAL. @since 0.1 */
JOBQ_API void jobq_view_set_in_transaction(jobq_queue *view, bool in_transaction);

/* Tells the view whether the store's DSN was derived from the current settings of its connection,
 * which it does not assume at first. If so, the database's name suffices to check the connection.
 * The parent then connects only if that name or the schema's version is not the expected one, and
 * possibly for a push with `unique` outside a transaction. @since 0.1 */
JOBQ_API void jobq_view_set_derived(jobq_queue *view, bool is_derived);

/* Adds jobs to the flow of a running job, like jobq_job_add_members, but in the application's
 * transaction, which must end before the job does. @since 0.1 */
JOBQ_API int jobq_view_add_members(jobq_queue *view, jobq_job *job, jobq_message *const *m,
                                   size_t n);

/* Returns 1 if `dsn` names the SQL database that holds the queue's store, and otherwise 0. It
 * compares the driver, host, port and database name, or the SQLite file, and does not connect. All
 * names of the local host are equal. Returns an error code only if out of memory. @since 0.1 */
JOBQ_API int jobq_queue_uses_database(const jobq_queue *queue, const char *dsn);

JOBQ_END_DECLS

#endif
