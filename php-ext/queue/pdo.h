/* SPDX-License-Identifier: MIT
 *
 * Calls the PDO of a view.
 */
#ifndef PHP_JOBQ_CLASSES_PDO_H
#define PHP_JOBQ_CLASSES_PDO_H

#include "php_jobqueue.h"

bool php_jobq_is_pdo(zval *value);

void php_jobq_pdo_check_driver(zval *pdo, const jobq_queue *queue);

void php_jobq_pdo_query(zval *pdo, const jobq_queue *queue, zval *sql, zval *params, zval *rows);

bool php_jobq_pdo_in_transaction(zval *pdo, const jobq_queue *queue);

#endif
