/* SPDX-License-Identifier: MIT
 *
 * Asks a database connection of the application for its transaction, and rolls it back.
 *
 * This uses the client library below PHP's extension. The extensions' own methods are not enough:
 * mysqli and SQLite3 cannot report a transaction, PDO misses a raw BEGIN on SQLite before PHP 8.4
 * and takes a lost PostgreSQL connection for a transaction, and most methods clear the last error.
 * All these extensions are optional, so their libraries are looked up at run time.
 */
#include "database.h"

#include <dlfcn.h>

#if __has_include(<ext/pdo/php_pdo_driver.h>)
#include <ext/pdo/php_pdo_driver.h>
#define WITH_PDO 1
#endif
#if __has_include(<ext/mysqlnd/mysqlnd.h>)
#include <ext/mysqlnd/mysqlnd.h>
#include <ext/mysqlnd/mysqlnd_reverse_api.h>
#define WITH_MYSQLND 1
#endif

typedef struct php_jobq_client {
    php_jobq_database_state (*state)(const php_jobq_database *db);
    bool (*roll_back)(const php_jobq_database *db); /* returns whether it counts as written */
    const char *(*database_name)(const php_jobq_database *db); /* may return NULL */
} client;

/* Finds a function in a PHP extension or in the libraries that it uses. */
static void *find_symbol(const char *extension, const char *name)
{
    const zend_module_entry *module =
        zend_hash_str_find_ptr(&module_registry, extension, strlen(extension));
    return module ? dlsym(module->handle ? module->handle : RTLD_DEFAULT, name) : NULL;
}

#define LOAD(library, prefix, name) \
    ((*(void **)&library.name = find_symbol(extension, prefix #name)) != NULL)

/* Keeps warnings and exceptions away from the application. */
typedef struct {
    zend_error_handling handling;
    int reporting;
} silence;

static void begin_silence(silence *saved)
{
    zend_replace_error_handling(EH_THROW, NULL, &saved->handling);
    saved->reporting = EG(error_reporting);
    EG(error_reporting) &= E_FATAL_ERRORS;
}

static void end_silence(silence *saved)
{
    EG(error_reporting) = saved->reporting;
    zend_restore_error_handling(&saved->handling);
    zend_clear_exception();
}

/* Whether PDO::beginTransaction() was called without a later commit() or rollBack(). */
static bool pdo_began(const php_jobq_database *db)
{
#ifdef WITH_PDO
    return db->pdo && db->pdo->in_txn;
#else
    return false;
#endif
}

/* ---- PostgreSQL ------------------------------------------------------------------------------ */

enum { PQ_IDLE, PQ_ACTIVE, PQ_IN_TRANSACTION, PQ_IN_ERROR }; /* PGTransactionStatusType */

static struct {
    bool loaded;
    int (*transactionStatus)(const void *connection);
    int (*consumeInput)(void *connection);
    int (*isBusy)(void *connection);
    void *(*exec)(void *connection, const char *sql);
    char *(*db)(const void *connection);
    int (*ntuples)(const void *result);
    int (*getisnull)(const void *result, int row, int column);
    void (*clear)(void *result);
} pq;

static bool load_pq(const char *extension)
{
    return LOAD(pq, "PQ", transactionStatus) && LOAD(pq, "PQ", consumeInput) &&
           LOAD(pq, "PQ", isBusy) && LOAD(pq, "PQ", exec) && LOAD(pq, "PQ", db) &&
           LOAD(pq, "PQ", ntuples) && LOAD(pq, "PQ", getisnull) && LOAD(pq, "PQ", clear);
}

static php_jobq_database_state postgres_state(const php_jobq_database *db)
{
    /* After pg_get_result(), the message with the status may not have been parsed yet. */
    if (pq.transactionStatus(db->handle) == PQ_ACTIVE && pq.consumeInput(db->handle)) {
        pq.isBusy(db->handle);
    }
    const int status = pq.transactionStatus(db->handle);
    if (status == PQ_IDLE) {
        return PHP_JOBQ_DATABASE_IDLE;
    }
    return status == PQ_IN_TRANSACTION || status == PQ_IN_ERROR || pdo_began(db)
               ? PHP_JOBQ_DATABASE_IN_TRANSACTION
               : PHP_JOBQ_DATABASE_UNUSABLE;
}

static bool postgres_roll_back(const php_jobq_database *db)
{
    if (pq.transactionStatus(db->handle) == PQ_ACTIVE) {
        return true; /* another statement would wait for the running one */
    }
    void *result = pq.exec(db->handle, "SELECT pg_catalog.txid_current_if_assigned()");
    const bool only_read = pq.ntuples(result) == 1 && pq.getisnull(result, 0, 0);
    pq.clear(result);
    pq.clear(pq.exec(db->handle, "ROLLBACK"));
    return !only_read;
}

static const char *postgres_database_name(const php_jobq_database *db)
{
    return pq.db(db->handle);
}

static const client postgres_client = {postgres_state, postgres_roll_back, postgres_database_name};

/* ---- SQLite ---------------------------------------------------------------------------------- */

enum { SQLITE_WRITING = 2 }; /* SQLITE_TXN_WRITE */

static struct {
    bool loaded;
    int (*get_autocommit)(void *connection);
    int (*txn_state)(void *connection, const char *schema);
    int (*exec)(void *connection, const char *sql, void *callback, void *argument, char **error);
    const char *(*db_filename)(void *connection, const char *schema);
    void *(*next_stmt)(void *connection, void *statement);
    int (*stmt_readonly)(void *statement);
    const char *(*sql)(void *statement);
    int (*reset)(void *statement);
} sqlite;

static bool load_sqlite(const char *extension)
{
    return LOAD(sqlite, "sqlite3_", get_autocommit) && LOAD(sqlite, "sqlite3_", txn_state) &&
           LOAD(sqlite, "sqlite3_", exec) && LOAD(sqlite, "sqlite3_", db_filename) &&
           LOAD(sqlite, "sqlite3_", next_stmt) && LOAD(sqlite, "sqlite3_", stmt_readonly) &&
           LOAD(sqlite, "sqlite3_", sql) && LOAD(sqlite, "sqlite3_", reset);
}

/* An unfinished INSERT ... RETURNING keeps a write transaction open without BEGIN. After some
 * errors SQLite rolls back by itself, which only PDO's flag shows. */
static php_jobq_database_state sqlite_state(const php_jobq_database *db)
{
    return !sqlite.get_autocommit(db->handle) ||
                   sqlite.txn_state(db->handle, NULL) == SQLITE_WRITING || pdo_began(db)
               ? PHP_JOBQ_DATABASE_IN_TRANSACTION
               : PHP_JOBQ_DATABASE_IDLE;
}

static bool sqlite_roll_back(const php_jobq_database *db)
{
    const bool began = !sqlite.get_autocommit(db->handle);
    const bool written = !began || sqlite.txn_state(db->handle, NULL) == SQLITE_WRITING;
    /* Without BEGIN, resetting an unfinished write would commit it. */
    if (!began && sqlite.exec(db->handle, "BEGIN", NULL, NULL, NULL) != 0) {
        return written;
    }
    for (void *statement = NULL; (statement = sqlite.next_stmt(db->handle, statement));) {
        if (!sqlite.stmt_readonly(statement) && sqlite.sql(statement)) { /* a blob has no SQL */
            sqlite.reset(statement);
        }
    }
    sqlite.exec(db->handle, "ROLLBACK", NULL, NULL, NULL);
    return written;
}

static const char *sqlite_database_name(const php_jobq_database *db)
{
    return sqlite.db_filename(db->handle, "main");
}

static const client sqlite_client = {sqlite_state, sqlite_roll_back, sqlite_database_name};

/* ---- MySQL and MariaDB ----------------------------------------------------------------------- */

#ifdef WITH_MYSQLND
static MYSQLND *(*mysqli_to_mysqlnd)(zval *object);
static bool pdo_uses_mysqlnd;

static void load_mysqlnd(void)
{
    HashTable *(*list_users)(void);
    *(void **)&list_users = find_symbol("mysqlnd", "mysqlnd_reverse_api_get_api_list");
    if (list_users) {
        const MYSQLND_REVERSE_API *api = zend_hash_str_find_ptr(list_users(), ZEND_STRL("mysqli"));
        mysqli_to_mysqlnd = api ? api->conversion_cb : NULL;
        pdo_uses_mysqlnd = zend_hash_str_exists(list_users(), ZEND_STRL("pdo_mysql"));
    }
}

/* Executes a statement without a result, and keeps the connection's last error. */
static void mysql_execute(MYSQLND_CONN_DATA *connection, const char *sql)
{
    const MYSQLND_ERROR_INFO last = *connection->error_info;
    silence saved;
    begin_silence(&saved);
    connection->m->query(connection, sql, strlen(sql));
    end_silence(&saved);
    SET_EMPTY_ERROR(connection->error_info);
    COPY_CLIENT_ERROR(connection->error_info, last);
}

/* Every reply except an error contains the status. A failed statement, such as a CALL, may have
 * begun a transaction, so the status is requested once after an error. */
static php_jobq_database_state mysql_state(const php_jobq_database *db)
{
    MYSQLND_CONN_DATA *connection = db->handle;
    const MYSQLND_UPSERT_STATUS *status = connection->upsert_status;
    if (!(status->server_status & SERVER_STATUS_IN_TRANS) &&
        connection->state.state == CONN_READY && connection->error_info->error_no &&
        status->affected_rows == (uint64_t)-1) {
        mysql_execute(connection, "DO 0");
    }
    if (status->server_status & SERVER_STATUS_IN_TRANS) {
        return PHP_JOBQ_DATABASE_IN_TRANSACTION;
    }
    return connection->state.state == CONN_READY ? PHP_JOBQ_DATABASE_IDLE
                                                 : PHP_JOBQ_DATABASE_UNUSABLE;
}

static bool mysql_roll_back(const php_jobq_database *db)
{
    MYSQLND_CONN_DATA *connection = db->handle;
    /* The clauses override the server's completion_type. */
    mysql_execute(connection, "ROLLBACK AND NO CHAIN NO RELEASE");
    if (connection->state.state == CONN_QUIT_SENT) { /* the server has rolled back */
        connection->upsert_status->server_status &= ~(unsigned)SERVER_STATUS_IN_TRANS;
    }
    return true;
}

static const char *mysql_database_name(const php_jobq_database *db)
{
    return ((const MYSQLND_CONN_DATA *)db->handle)->connect_or_select_db.s;
}

static const client mysql_client = {mysql_state, mysql_roll_back, mysql_database_name};

static bool view_mysqlnd(const MYSQLND *mysql, php_jobq_database *out)
{
    out->client = &mysql_client;
    out->handle = mysql ? mysql->data : NULL;
    return out->handle && mysql->data->state.state != CONN_ALLOCED;
}
#endif

/* ---- PDO ------------------------------------------------------------------------------------- */

#ifdef WITH_PDO
static php_jobq_database_state other_pdo_state(const php_jobq_database *db)
{
    const pdo_dbh_txn_func in_transaction = db->pdo->methods->in_transaction;
    return (in_transaction ? in_transaction(db->pdo) : pdo_began(db))
               ? PHP_JOBQ_DATABASE_IN_TRANSACTION
               : PHP_JOBQ_DATABASE_IDLE;
}

static bool other_pdo_roll_back(const php_jobq_database *db)
{
    silence saved;
    begin_silence(&saved);
    if (db->pdo->methods->rollback && db->pdo->methods->rollback(db->pdo)) {
        db->pdo->in_txn = false;
    }
    end_silence(&saved);
    return true;
}

static const client other_pdo_client = {other_pdo_state, other_pdo_roll_back, NULL};

/* The data of the three drivers starts with the client library's handle. */
static bool view_pdo(pdo_dbh_t *pdo, zend_object *object, php_jobq_database *out)
{
    if (!pdo || !pdo->driver || !pdo->methods || !pdo->driver_data) {
        return false;
    }
    const char *driver = pdo->driver->driver_name;
    void *const *library_handle = pdo->driver_data;
    *out = (php_jobq_database){&other_pdo_client, pdo, pdo, object};
#ifdef WITH_MYSQLND
    if (pdo_uses_mysqlnd && strcmp(driver, "mysql") == 0) {
        return view_mysqlnd(*library_handle, out);
    }
#endif
    if (pq.loaded && strcmp(driver, "pgsql") == 0) {
        *out = (php_jobq_database){&postgres_client, *library_handle, pdo, object};
    } else if (sqlite.loaded && strcmp(driver, "sqlite") == 0) {
        *out = (php_jobq_database){&sqlite_client, *library_handle, pdo, object};
    }
    return out->handle != NULL;
}
#endif

/* ---- from PHP's objects to connections ------------------------------------------------------- */

static int persistent_pdo_type, persistent_pgsql_type; /* resource types, or 0 */

void php_jobq_database_startup(void)
{
    pq.loaded = load_pq("pdo_pgsql") || load_pq("pgsql");
    sqlite.loaded = load_sqlite("pdo_sqlite") || load_sqlite("sqlite3");
#ifdef WITH_MYSQLND
    load_mysqlnd();
#endif
    persistent_pdo_type = zend_fetch_list_dtor_id("PDO persistent database");
    persistent_pgsql_type = zend_fetch_list_dtor_id("pgsql link persistent");
}

/* Returns the start of the extension's struct, which ends with the object. */
static void *const *native_part(const zend_object *object)
{
    return (void *const *)((const char *)object - object->handlers->offset);
}

bool php_jobq_database_from_pdo(zend_object *object, php_jobq_database *out)
{
#ifdef WITH_PDO
    return view_pdo(php_pdo_dbh_fetch_inner(object), object, out);
#else
    return false;
#endif
}

bool php_jobq_database_from_mysqli(zend_object *object, php_jobq_database *out)
{
#ifdef WITH_MYSQLND
    zval value;
    ZVAL_OBJ(&value, object);
    const MYSQLND *mysql = mysqli_to_mysqlnd ? mysqli_to_mysqlnd(&value) : NULL;
    zend_clear_exception(); /* thrown if it is closed */
    *out = (php_jobq_database){.object = object};
    return view_mysqlnd(mysql, out);
#else
    return false;
#endif
}

/* The struct starts with the handle, which pg_close() sets to NULL. */
bool php_jobq_database_from_pgsql(zend_object *object, php_jobq_database *out)
{
    *out = (php_jobq_database){&postgres_client, native_part(object)[0], NULL, object};
    return pq.loaded && out->handle;
}

/* The struct starts with the flag `initialised` and, in the next word, the handle, which close()
 * leaves dangling. The flag is an int in older versions and a bool in newer ones. */
bool php_jobq_database_from_sqlite3(zend_object *object, php_jobq_database *out)
{
    const unsigned char *flag = (const unsigned char *)native_part(object);
    *out = (php_jobq_database){&sqlite_client, native_part(object)[1], NULL, object};
    return sqlite.loaded && (flag[0] || flag[sizeof(int) - 1]); /* either byte order */
}

/* mysqli is missing here because it resets a persistent connection before it reuses it. */
bool php_jobq_database_from_persistent(const zend_resource *entry, php_jobq_database *out)
{
#ifdef WITH_PDO
    if (persistent_pdo_type && entry->type == persistent_pdo_type) {
        return view_pdo(entry->ptr, NULL, out);
    }
#endif
    *out = (php_jobq_database){&postgres_client, entry->ptr, NULL, NULL};
    return pq.loaded && persistent_pgsql_type && entry->type == persistent_pgsql_type && entry->ptr;
}

/* ---- operations ------------------------------------------------------------------------------ */

php_jobq_database_state php_jobq_database_state_of(const php_jobq_database *db)
{
    return db->client->state(db);
}

bool php_jobq_database_roll_back(const php_jobq_database *db, bool *written_out)
{
    *written_out = db->client->roll_back(db);
#ifdef WITH_PDO
    if (db->pdo && db->client != &other_pdo_client) {
        db->pdo->in_txn = false;
    }
#endif
    return db->client->state(db) == PHP_JOBQ_DATABASE_IDLE;
}

bool php_jobq_database_autocommit(const php_jobq_database *db, bool *on_out)
{
#ifdef WITH_MYSQLND
    if (db->client == &mysql_client) {
        const MYSQLND_CONN_DATA *connection = db->handle;
        *on_out = connection->upsert_status->server_status & SERVER_STATUS_AUTOCOMMIT;
        return true;
    }
#endif
    return false;
}

zend_string *php_jobq_database_name(const php_jobq_database *db)
{
    const char *name = db->client->database_name ? db->client->database_name(db) : NULL;
    const char *prefix = "", *extension = db->client == &postgres_client ? "pgsql"
                                          : db->client == &sqlite_client ? "SQLite3"
                                                                         : "mysqli";
#ifdef WITH_PDO
    if (db->pdo) {
        prefix = "PDO ";
        extension = db->pdo->driver->driver_name;
    }
#endif
    return name && *name ? zend_strpprintf(0, "%s%s (%s)", prefix, extension, name)
                         : zend_strpprintf(0, "%s%s", prefix, extension);
}
