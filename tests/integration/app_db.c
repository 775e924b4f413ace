/* SPDX-License-Identifier: MIT
 *
 * The application's database connection in tests (see app_db.h), for SQLite, PostgreSQL and
 * MariaDB. A client library is used only if the corresponding driver is built.
 */
#include "integration/app_db.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifndef JOBQ_WITH_PGSQL
#define JOBQ_WITH_PGSQL 0
#endif
#ifndef JOBQ_WITH_MYSQL
#define JOBQ_WITH_MYSQL 0
#endif
#if JOBQ_WITH_PGSQL
#include <libpq-fe.h>
#else
typedef void PGconn;
#endif
#if JOBQ_WITH_MYSQL
#include <mysql.h>
#else
typedef void MYSQL;
#endif

enum { MAX_PARAMS = 32 };

struct app_db {
    sqlite3 *sqlite;
    PGconn *pg;
    MYSQL *mysql;
    int64_t first_value; /* first column of the last query's result */
};

static void abort_with_error(const char *subject, const char *message)
{
    fprintf(stderr, "application database: %s: %s\n", subject, message);
    abort();
}

/* ---- SQLite ---------------------------------------------------------------------------------- */

static void open_sqlite(app_db *db, const char *dsn)
{
    char path[512];

    snprintf(path, sizeof(path), "%.*s", (int)strcspn(dsn, "?"), dsn);
    if (sqlite3_open(path, &db->sqlite) != SQLITE_OK)
        abort_with_error(path, "cannot open the file");
    sqlite3_busy_timeout(db->sqlite, 20000);
}

static void bind_sqlite(sqlite3_stmt *stmt, int i, const jobq_param *param)
{
    switch (param->type) {
    case JOBQ_PARAM_INT:
        sqlite3_bind_int64(stmt, i, param->integer);
        break;
    case JOBQ_PARAM_DOUBLE:
        sqlite3_bind_double(stmt, i, param->real);
        break;
    case JOBQ_PARAM_TEXT:
        sqlite3_bind_text(stmt, i, param->bytes.p, (int)param->bytes.n, SQLITE_TRANSIENT);
        break;
    case JOBQ_PARAM_BYTES:
        sqlite3_bind_blob(stmt, i, param->bytes.p, (int)param->bytes.n, SQLITE_TRANSIENT);
        break;
    default:
        sqlite3_bind_null(stmt, i);
    }
}

static bool execute_sqlite(app_db *db, const jobq_statement *s)
{
    sqlite3_stmt *stmt = NULL;
    int rc = sqlite3_prepare_v2(db->sqlite, s->text.p, (int)s->text.n, &stmt, NULL);

    for (size_t i = 0; rc == SQLITE_OK && i < s->param_count; i++)
        bind_sqlite(stmt, (int)i + 1, &s->params[i]);
    while (rc == SQLITE_OK && (rc = sqlite3_step(stmt)) == SQLITE_ROW) {
        db->first_value = sqlite3_column_int64(stmt, 0);
        rc = SQLITE_OK;
    }
    sqlite3_finalize(stmt);
    return rc == SQLITE_DONE;
}

/* ---- PostgreSQL ------------------------------------------------------------------------------ */

#if JOBQ_WITH_PGSQL
static void open_postgres(app_db *db, const char *dsn)
{
    char uri[512];

    snprintf(uri, sizeof(uri), "%.*s", (int)strcspn(dsn, "?"), dsn);
    db->pg = PQconnectdb(uri);
    if (PQstatus(db->pg) != CONNECTION_OK)
        abort_with_error(uri, PQerrorMessage(db->pg));
}

static bool execute_postgres(app_db *db, const jobq_statement *s)
{
    char text[MAX_PARAMS][32], *sql = strndup(s->text.p, s->text.n);
    const char *values[MAX_PARAMS] = {NULL};
    int lengths[MAX_PARAMS] = {0}, formats[MAX_PARAMS] = {0};
    PGresult *result;
    bool ok;

    for (size_t i = 0; i < s->param_count && i < MAX_PARAMS; i++) {
        const jobq_param *param = &s->params[i];

        snprintf(text[i], sizeof(text[i]), "%lld", (long long)param->integer);
        formats[i] = param->type == JOBQ_PARAM_BYTES;
        lengths[i] = (int)param->bytes.n;
        values[i] = param->type == JOBQ_PARAM_NULL  ? NULL
                    : param->type == JOBQ_PARAM_INT ? text[i]
                                                    : param->bytes.p;
        if (param->type == JOBQ_PARAM_TEXT)
            values[i] = strndup(param->bytes.p, param->bytes.n);
    }
    result = PQexecParams(db->pg, sql, (int)s->param_count, NULL, values, lengths, formats, 0);
    ok = PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK;
    if (PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) > 0)
        db->first_value = atoll(PQgetvalue(result, 0, 0));
    PQclear(result);
    free(sql);
    return ok;
}
#endif

/* ---- MariaDB --------------------------------------------------------------------------------- */

#if JOBQ_WITH_MYSQL
/* "mysql://jobqueue@127.0.0.1:3306/name?..." */
static void open_mysql(app_db *db, const char *dsn)
{
    const char *colon = strrchr(dsn, ':'), *slash = colon ? strchr(colon, '/') : NULL;
    char name[64];

    if (!slash)
        abort_with_error(dsn, "the DSN needs a port and a database");
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(slash + 1, "?"), slash + 1);
    db->mysql = mysql_init(NULL);
    if (!mysql_real_connect(db->mysql, "127.0.0.1", "jobqueue", NULL, name,
                            (unsigned)atoi(colon + 1), NULL, 0))
        abort_with_error(dsn, mysql_error(db->mysql));
}

static bool execute_mysql(app_db *db, const jobq_statement *s)
{
    MYSQL_BIND binds[MAX_PARAMS], out;
    unsigned long lengths[MAX_PARAMS];
    MYSQL_STMT *stmt = mysql_stmt_init(db->mysql);
    long long first = 0;
    bool ok;

    memset(binds, 0, sizeof(binds));
    memset(&out, 0, sizeof(out));
    for (size_t i = 0; i < s->param_count && i < MAX_PARAMS; i++) {
        const jobq_param *param = &s->params[i];

        lengths[i] = param->bytes.n;
        binds[i].length = &lengths[i];
        binds[i].buffer = (void *)param->bytes.p;
        binds[i].buffer_length = param->bytes.n;
        binds[i].buffer_type = param->type == JOBQ_PARAM_INT     ? MYSQL_TYPE_LONGLONG
                               : param->type == JOBQ_PARAM_BYTES ? MYSQL_TYPE_BLOB
                               : param->type == JOBQ_PARAM_TEXT  ? MYSQL_TYPE_STRING
                                                                 : MYSQL_TYPE_NULL;
        if (param->type == JOBQ_PARAM_INT)
            binds[i].buffer = (void *)&param->integer;
    }
    out.buffer_type = MYSQL_TYPE_LONGLONG;
    out.buffer = &first;
    ok = mysql_stmt_prepare(stmt, s->text.p, s->text.n) == 0 &&
         (s->param_count == 0 || !mysql_stmt_bind_param(stmt, binds)) &&
         mysql_stmt_execute(stmt) == 0;
    if (ok && mysql_stmt_field_count(stmt) == 1 && mysql_stmt_bind_result(stmt, &out) == 0 &&
        mysql_stmt_fetch(stmt) == 0)
        db->first_value = first;
    mysql_stmt_close(stmt);
    return ok;
}
#endif

/* ---- common interface ------------------------------------------------------------------------ */

app_db *app_db_open(const char *dsn)
{
    app_db *db = calloc(1, sizeof(*db));

    if (strncmp(dsn, "sqlite:", 7) == 0)
        open_sqlite(db, dsn + 7);
#if JOBQ_WITH_PGSQL
    else if (strncmp(dsn, "postgres", 8) == 0)
        open_postgres(db, dsn);
#endif
#if JOBQ_WITH_MYSQL
    else if (strncmp(dsn, "mysql", 5) == 0)
        open_mysql(db, dsn);
#endif
    else
        abort_with_error(dsn, "unsupported DSN scheme");
    return db;
}

void app_db_close(app_db *db)
{
    sqlite3_close(db->sqlite);
#if JOBQ_WITH_PGSQL
    if (db->pg)
        PQfinish(db->pg);
#endif
#if JOBQ_WITH_MYSQL
    if (db->mysql)
        mysql_close(db->mysql);
#endif
    free(db);
}

bool app_db_try_execute(app_db *db, const jobq_statement *statement)
{
#if JOBQ_WITH_PGSQL
    if (db->pg)
        return execute_postgres(db, statement);
#endif
#if JOBQ_WITH_MYSQL
    if (db->mysql)
        return execute_mysql(db, statement);
#endif
    return execute_sqlite(db, statement);
}

void app_db_execute(app_db *db, const char *sql)
{
    const jobq_statement s = {.text = {sql, strlen(sql)}};

    if (!app_db_try_execute(db, &s))
        abort_with_error(sql, db->sqlite ? sqlite3_errmsg(db->sqlite) : "failed");
}

int64_t app_db_query_int(app_db *db, const char *sql)
{
    db->first_value = -1;
    app_db_execute(db, sql);
    return db->first_value;
}
