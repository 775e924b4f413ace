/* SPDX-License-Identifier: MIT
 *
 * PostgreSQL fixtures: a private server, one schema per test, and a direct libpq client.
 */
#ifndef JOBQ_TESTS_PGSQL_FIXTURE_H
#define JOBQ_TESTS_PGSQL_FIXTURE_H

#include "contract/shared/contract.h"

#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/sql/sql.h"
#include "harness/server.h"

static server *postgres;
static char dsn[400], schema[32];
static int schema_count;
static int64_t shifted_ms;

/* Returns the DSN of a new schema. Starts the server on first use. */
static inline const char *fresh_dsn(void)
{
    if (!postgres)
        postgres = server_start("postgres", /* shiftable_clock */ true);
    if (shifted_ms) /* undo the previous test's clock shifts */
        server_shift(postgres, -shifted_ms);
    shifted_ms = 0;
    snprintf(schema, sizeof(schema), "jobqueue_%d", ++schema_count);
    snprintf(dsn, sizeof(dsn), "%s?read_timeout=20&schema=%s", server_dsn(postgres), schema);
    return dsn;
}

/* Advances the server's clock. */
static inline void shift(int64_t ms)
{
    server_shift(postgres, ms);
    shifted_ms += ms;
}

/* ---- direct client --------------------------------------------------------------------------- */

/* Completes a query that selects the server's sessions that belong to the driver. */
#define FROM_DRIVER_SESSIONS \
    "FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND application_name = 'jobqueue'"

static inline PGconn *connect_client(void)
{
    PGconn *client = PQconnectdb(server_dsn(postgres));
    char sql[128];

    if (PQstatus(client) != CONNECTION_OK)
        fail_msg("%s", PQerrorMessage(client));
    snprintf(sql, sizeof(sql), "SET client_min_messages = error; SET search_path = %s, public",
             schema);
    PQclear(PQexec(client, sql));
    return client;
}

static inline bool try_sql(PGconn *client, const char *sql)
{
    PGresult *res = PQexec(client, sql);
    ExecStatusType status = PQresultStatus(res);

    PQclear(res);
    return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
}

static inline void run_sql(PGconn *client, const char *sql)
{
    if (!try_sql(client, sql))
        fail_msg("%s: %s", sql, PQerrorMessage(client));
}

/* Returns the first column of the first row. The string is valid until the next call. */
static inline const char *query_string(PGconn *client, const char *sql)
{
    static char value[512];
    PGresult *res = PQexec(client, sql);

    if (PQresultStatus(res) != PGRES_TUPLES_OK)
        fail_msg("%s: %s", sql, PQerrorMessage(client));
    snprintf(value, sizeof(value), "%s", PQntuples(res) ? PQgetvalue(res, 0, 0) : "");
    PQclear(res);
    return value;
}

static inline int64_t query_int(const char *sql)
{
    PGconn *client = connect_client();
    int64_t value = atoll(query_string(client, sql));

    PQfinish(client);
    return value;
}

static inline void execute(const char *sql)
{
    PGconn *client = connect_client();

    run_sql(client, sql);
    PQfinish(client);
}

/* Binds all parameters as text. Returns the result columns separated by a space, or NULL on
 * error. */
static inline const char *run_tx_statement(PGconn *client, const jobq_statement *s)
{
    static char row[600];
    const char *values[20] = {0};
    char strings[20][600], sql[1000];
    PGresult *res;

    assert_true(s->param_count <= 20 && s->text.n < sizeof(sql));
    snprintf(sql, sizeof(sql), "%.*s", (int)s->text.n, (const char *)s->text.p);
    for (size_t i = 0; i < s->param_count; i++) {
        const jobq_param *p = &s->params[i];

        assert_true(p->type != JOBQ_PARAM_BYTES);
        if (p->type == JOBQ_PARAM_INT)
            snprintf(strings[i], sizeof(strings[i]), "%lld", (long long)p->integer);
        else if (p->type == JOBQ_PARAM_TEXT)
            snprintf(strings[i], sizeof(strings[i]), "%.*s", (int)p->bytes.n,
                     (const char *)p->bytes.p);
        values[i] = p->type == JOBQ_PARAM_NULL ? NULL : strings[i];
    }
    res = PQexecParams(client, sql, (int)s->param_count, NULL, values, NULL, NULL, 0);
    if (PQresultStatus(res) == PGRES_TUPLES_OK && PQnfields(res) == 2)
        snprintf(row, sizeof(row), "%s %s", PQgetvalue(res, 0, 0), PQgetvalue(res, 0, 1));
    else if (PQresultStatus(res) == PGRES_TUPLES_OK)
        snprintf(row, sizeof(row), "%s", PQgetvalue(res, 0, 0));
    else
        row[0] = '\0';
    PQclear(res);
    return row[0] ? row : NULL;
}

/* Counts the pages that an operation reads with a cached plan, and rolls it back. */
static inline int64_t count_pages(PGconn *client, const char *operation)
{
    static const char fetched[] = "SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) FROM pg_class "
                                  "WHERE relnamespace = current_schema()::regnamespace";
    int64_t pages = 0;
    char sql[400];

    snprintf(sql, sizeof(sql), "SELECT * FROM %s", operation);
    for (int run = 0; run < 2; run++) {
        run_sql(client, "BEGIN");
        pages = -atoll(query_string(client, fetched));
        run_sql(client, sql);
        pages += atoll(query_string(client, fetched));
        run_sql(client, "ROLLBACK");
    }
    return pages;
}

/* Checks that every job that is neither done nor dead (state 0) is in exactly one of the tables
 * ready, rescued, delayed, blocked and reserved, and that no row refers to a missing job or
 * worker. `seq` is a job's primary key. */
static inline void check_job_states(void)
{
    static const char sql[] =
        "WITH live AS (SELECT seq FROM jobqueue_job WHERE state = 0), "
        "entry AS (SELECT seq FROM jobqueue_ready UNION ALL SELECT seq FROM jobqueue_rescued "
        "UNION ALL SELECT seq FROM jobqueue_delayed UNION ALL SELECT seq FROM jobqueue_blocked "
        "UNION ALL SELECT seq FROM jobqueue_reserved) "
        "SELECT abs((SELECT count(*) FROM entry) - (SELECT count(*) FROM live)) + "
        "(SELECT count(*) FROM entry WHERE seq NOT IN (SELECT seq FROM live)) + "
        "(SELECT count(*) - count(DISTINCT seq) FROM entry) + "
        "(SELECT count(*) FROM jobqueue_job_detail WHERE seq NOT IN (SELECT seq FROM "
        "jobqueue_job)) + "
        "(SELECT count(*) FROM jobqueue_attachment WHERE seq NOT IN (SELECT seq FROM "
        "jobqueue_job)) + "
        "(SELECT count(*) FROM jobqueue_reserved WHERE worker NOT IN (SELECT key FROM "
        "jobqueue_worker))";

    assert_int_equal(query_int(sql), 0);
}

#endif
