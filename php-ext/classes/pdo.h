/* SPDX-License-Identifier: MIT
 *
 * Calls the application's PDO for Queue::using($pdo), which pushes the jobs of `queue` through that
 * connection. After an error, an exception is pending.
 */
#ifndef PHP_JOBQ_CLASSES_PDO_H
#define PHP_JOBQ_CLASSES_PDO_H

#include "php_jobqueue.h"

/* PHP's `$value instanceof PDO`. */
bool php_jobq_is_pdo(zval *value);

/* Throws if the PDO is for another kind of database than the queue's. */
void php_jobq_pdo_check_driver(zval *pdo, const jobq_queue *queue);

/* Executes the SQL and fetches all rows, each as a list. The caller releases `rows`. */
void php_jobq_pdo_query(zval *pdo, const jobq_queue *queue, zval *sql, zval *params, zval *rows);

/* Returns whether the next statement would be part of a transaction. */
bool php_jobq_pdo_in_transaction(zval *pdo, const jobq_queue *queue);

#endif
