/* SPDX-License-Identifier: MIT
 *
 * The application's database connections: finds them (database_list.c), and asks for and ends their
 * transactions (database.c).
 */
#ifndef PHP_JOBQUEUE_DATABASE_H
#define PHP_JOBQUEUE_DATABASE_H

#include "php_jobqueue.h"

/* A view of an open connection. It is valid until user code runs. */
typedef struct {
    const struct php_jobq_client *client;
    void *handle;           /* of the client library; identifies the connection */
    struct _pdo_dbh_t *pdo; /* or NULL */
    zend_object *object;    /* NULL for a persistent connection whose object was destroyed */
} php_jobq_database;

typedef enum {
    PHP_JOBQ_DATABASE_IDLE,
    PHP_JOBQ_DATABASE_IN_TRANSACTION, /* also if it was aborted, or the connection was lost in it */
    PHP_JOBQ_DATABASE_UNUSABLE        /* lost or busy, and not known to be in a transaction */
} php_jobq_database_state;

/* ---- database.c ------------------------------------------------------------------------------ */

void php_jobq_database_startup(void);
/* These return false if there is no open connection. */
bool php_jobq_database_from_pdo(zend_object *object, php_jobq_database *out);
bool php_jobq_database_from_mysqli(zend_object *object, php_jobq_database *out);
bool php_jobq_database_from_pgsql(zend_object *object, php_jobq_database *out);
bool php_jobq_database_from_sqlite3(zend_object *object, php_jobq_database *out);
bool php_jobq_database_from_persistent(const zend_resource *entry, php_jobq_database *out);

php_jobq_database_state php_jobq_database_state_of(const php_jobq_database *db);
/* Rolls back a connection that is in a transaction, and returns whether it is idle afterwards.
 * *written_out is false only if the transaction is known to have only read. */
bool php_jobq_database_roll_back(const php_jobq_database *db, bool *written_out);
/* Returns false if the connection has no such mode. Only MySQL and MariaDB have one. */
bool php_jobq_database_autocommit(const php_jobq_database *db, bool *on_out);
/* Returns a name for messages, such as `PDO pgsql (shop)`. It contains no credentials. */
zend_string *php_jobq_database_name(const php_jobq_database *db);

/* ---- database_list.c ------------------------------------------------------------------------- */

/* Whether the object is a PDO, mysqli, PgSql\Connection or SQLite3. */
bool php_jobq_database_is_supported(const zend_object *object);
bool php_jobq_database_from_object(zend_object *object, php_jobq_database *out);
/* Calls `visit`, which must not run user code, for every open connection. A persistent connection
 * is visited once for each of its objects, and then once without an object. */
void php_jobq_database_each(void (*visit)(const php_jobq_database *db, void *argument),
                            void *argument);

#endif
