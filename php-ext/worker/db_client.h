/* SPDX-License-Identifier: MIT
 *
 * One interface to the application's database connections, where `db` is a PDO or a
 * PgSql\Connection. A PDO subclass may override methods, so a call may run user code and throw.
 */
#ifndef PHP_JOBQ_WORKER_DB_CLIENT_H
#define PHP_JOBQ_WORKER_DB_CLIENT_H

#include "php_jobqueue.h"

bool php_jobq_db_is_supported(const zend_object *db);
void php_jobq_db_client_name(zend_object *db, char *out, size_t size);

bool php_jobq_db_in_transaction(zend_object *db);
bool php_jobq_db_has_autocommit(zend_object *db, const char *client);
bool php_jobq_db_roll_back(zend_object *db);
bool php_jobq_db_is_lost(zend_object *db, const char *client);

#endif
