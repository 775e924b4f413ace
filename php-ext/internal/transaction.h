/* SPDX-License-Identifier: MIT
 *
 * Keeps one job's database transaction from leaking into the next job, on the connections that the
 * application has passed to Worker::addConnection().
 */
#ifndef PHP_JOBQ_INTERNAL_TRANSACTION_H
#define PHP_JOBQ_INTERNAL_TRANSACTION_H

#include "internal/worker.h"

/* Adds a connection to those that the functions below check. They all may run user code. */
zend_result php_jobq_connections_add(php_jobq_worker *worker, zval *db);
void php_jobq_connections_free(php_jobq_worker *worker);
/* Returns false if a connection is lost. This process then runs no more jobs. */
bool php_jobq_connections_ping(php_jobq_worker *worker);
/* Call this before the process runs its first job. It sets worker->runs_jobs, and notes the
 * transactions that are open already, such as a test's. They are never rolled back. */
void php_jobq_transactions_begin_run(php_jobq_worker *worker);
/* Returns the name of a connection with an open transaction that user code has explicitly begun
 * since then, or NULL. Without autocommit any query begins one, which does not count. May throw. */
const char *php_jobq_transactions_find_open(const php_jobq_worker *worker);
/* Rolls back the transactions that user code has left open. Returns the name of a connection to
 * report, because its transaction was begun explicitly or could not be rolled back, or else NULL.
 *
 * This process runs no more jobs if a rollback fails, or if a job has turned autocommit off.
 * `after_job` is false after a listener, which is allowed to turn it off. */
zend_string *php_jobq_transactions_roll_back(php_jobq_worker *worker, bool after_job);
/* Logs and releases the result of the function above. `source` and `id` say who has left the
 * transaction open, such as "job" and the job's id. */
void php_jobq_transactions_log_rollback(zend_string *name, const char *source, const char *id);

#endif
