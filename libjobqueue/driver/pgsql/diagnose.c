/* SPDX-License-Identifier: MIT
 *
 * Read-only checks for `doctor`: server version, durability, vacuum, sessions, schema and
 * privileges.
 */
#include <stdio.h>
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/error.h"

enum { MIN_VERSION = 120000, LONG_OPEN_S = 600, DEAD_MANY = 1000000 };

/* ---- settings -------------------------------------------------------------------------------- */

#define SETTINGS                                                                         \
    "SELECT current_setting('fsync'), current_setting('full_page_writes'), "             \
    "current_setting('synchronous_commit'), current_setting('autovacuum'), "             \
    "current_setting('server_version'), current_setting('server_version_num')::bigint, " \
    "(SELECT s.setting::bigint FROM pg_settings s "                                      \
    "WHERE s.name = 'idle_in_transaction_session_timeout'), "                            \
    "(SELECT s.setting::bigint FROM pg_settings s WHERE s.name = 'statement_timeout'), " \
    "(pg_notification_queue_usage() * 100)::bigint, "                                    \
    "(SELECT max(extract(epoch FROM clock_timestamp() - a.xact_start))::bigint "         \
    "FROM pg_stat_activity a WHERE a.datname = current_database() AND "                  \
    "a.backend_type = 'client backend'), "                                               \
    "(SELECT count(*) FROM pg_stat_activity a WHERE a.datname = current_database() AND " \
    "a.backend_type = 'client backend'), "                                               \
    "(SELECT s.setting::bigint FROM pg_settings s WHERE s.name = 'max_connections'), "   \
    "(SELECT count(*) FROM pg_stat_activity a), "                                        \
    "(SELECT max(s.n_dead_tup) FROM pg_stat_all_tables s WHERE "                         \
    "s.relid = ANY (ARRAY['@.job'::regclass, '@.ready'::regclass, '@.reserved'::regclass]))"

enum {
    E_FSYNC,
    E_FULL_PAGES,
    E_SYNCHRONOUS,
    E_AUTOVACUUM,
    E_VERSION,
    E_VERSION_NUMBER,
    E_IDLE_TIMEOUT,
    E_STATEMENT_TIMEOUT,
    E_NOTIFY_USED,
    E_OPEN_S,
    E_SESSIONS,
    E_MAX_SESSIONS,
    E_ALL_SESSIONS,
    E_DEAD_ROWS
};

static bool is_off(const PGresult *res, int column)
{
    return PQgetlength(res, 0, column) == 3 && memcmp(PQgetvalue(res, 0, column), "off", 3) == 0;
}

static int check_version(const PGresult *res, jobq_diagnose_params *e)
{
    const bool old = jobq__pgsql_get(res, 0, E_VERSION_NUMBER) < MIN_VERSION;

    return jobq__add_finding(e, old ? JOBQ_DIAGNOSE_PROBLEM : JOBQ_DIAGNOSE_OK, "version",
                             old ? "update the server to PostgreSQL 12 or newer" : NULL,
                             "PostgreSQL %.*s", PQgetlength(res, 0, E_VERSION),
                             PQgetvalue(res, 0, E_VERSION));
}

static int check_durability(const PGresult *res, jobq_diagnose_params *e)
{
    static const struct {
        int column;
        const char *text, *advice;
    } rows[] = {
        {E_FSYNC, "fsync is off: a crash of the host may ruin the whole database",
         "set fsync = on in postgresql.conf and reload"},
        {E_FULL_PAGES, "full_page_writes is off: a power cut may leave torn pages behind",
         "set full_page_writes = on in postgresql.conf and reload"},
        {E_SYNCHRONOUS,
         "synchronous_commit is off: a crash of the server may take the last moments' pushes",
         "take synchronous_commit = off away where it is set: postgresql.conf, ALTER ROLE, ALTER "
         "DATABASE or the dsn's options"}};
    bool any = false;
    int rc = 0;

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]) && rc == 0; i++) {
        if (!is_off(res, rows[i].column))
            continue;
        any = true;
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "durability", rows[i].advice, "%s",
                               rows[i].text);
    }
    if (any || rc < 0)
        return rc;
    return jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "durability", NULL,
                             "what is confirmed is on the disk (synchronous_commit %.*s)",
                             PQgetlength(res, 0, E_SYNCHRONOUS), PQgetvalue(res, 0, E_SYNCHRONOUS));
}

static int check_vacuum(const PGresult *res, jobq_diagnose_params *e)
{
    const int64_t dead = jobq__pgsql_get(res, 0, E_DEAD_ROWS);
    const int64_t open_s = jobq__pgsql_get(res, 0, E_OPEN_S);
    int rc = 0;

    if (is_off(res, E_AUTOVACUUM))
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_PROBLEM, "vacuum",
            "set autovacuum = on: each finished job leaves rows that only vacuum takes "
            "away",
            "autovacuum is off");
    else if (dead >= DEAD_MANY)
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_NOTE, "vacuum",
            "see what keeps vacuum from it: a transaction open for long, a replication "
            "slot, a prepared transaction",
            "a table of ours has %lld dead rows", (long long)dead);
    else
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "vacuum", NULL,
                               "autovacuum is on, %lld dead rows", (long long)dead);
    if (rc == 0 && open_s >= LONG_OPEN_S)
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_NOTE, "transactions",
            "find it in pg_stat_activity (xact_start): while it is open no row that "
            "was deleted since can go, and tables grow",
            "a transaction has been open for %lld s", (long long)open_s);
    return rc;
}

static int check_sessions(const pgsql_store *store, const PGresult *res, jobq_diagnose_params *e)
{
    const int64_t max = jobq__pgsql_get(res, 0, E_MAX_SESSIONS);
    const int64_t all = jobq__pgsql_get(res, 0, E_ALL_SESSIONS);
    int rc;

    if (store->pooled)
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_NOTE, "listen",
            "let workers connect to the server itself if jobs are to start at once",
            "%s: nothing is kept in a session, and idle workers poll",
            store->config->listen ? "there is a pooler in between" : "listen=false");
    else
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "listen", NULL,
                               "pushes wake idle workers by NOTIFY");
    if (rc == 0 && jobq__pgsql_get(res, 0, E_NOTIFY_USED) >= 50)
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_PROBLEM, "listen",
            "end the session that LISTENs and has a transaction open",
            "the server's queue of notifications is %lld %% full: nobody is woken",
            (long long)jobq__pgsql_get(res, 0, E_NOTIFY_USED));
    if (rc == 0 && all * 10 >= max * 9)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "sessions",
                               "raise max_connections, or put a pooler in between",
                               "%lld of %lld sessions are in use", (long long)all, (long long)max);
    return rc;
}

static int check_timeouts(const pgsql_store *store, const PGresult *res, jobq_diagnose_params *e)
{
    const int64_t statement_ms = jobq__pgsql_get(res, 0, E_STATEMENT_TIMEOUT);
    int rc = 0;

    if (jobq__pgsql_get(res, 0, E_IDLE_TIMEOUT) == 0)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "timeouts",
                               "set idle_in_transaction_session_timeout = '10min', say",
                               "idle_in_transaction_session_timeout is 0: a transaction that an "
                               "application forgot may stay open for ever, and with it what it has "
                               "pushed or locked");
    if (rc == 0 && statement_ms > 0 && statement_ms < store->read_ms)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "timeouts",
                               "raise it for this role: ALTER ROLE ... SET statement_timeout",
                               "statement_timeout is %lld ms, read_timeout %lld ms",
                               (long long)statement_ms, (long long)store->read_ms);
    return rc;
}

static int check_settings(pgsql_store *store, jobq_diagnose_params *e)
{
    PGresult *res;
    int rc = jobq__pgsql_run(store, ST_DIAGNOSE, SETTINGS, NULL, false, &res);

    if (rc < 0)
        return rc;
    rc = check_version(res, e);
    rc = rc ? rc : check_durability(res, e);
    rc = rc ? rc : check_vacuum(res, e);
    rc = rc ? rc : check_sessions(store, res, e);
    rc = rc ? rc : check_timeouts(store, res, e);
    PQclear(res);
    return rc;
}

/* ---- tables and indexes ---------------------------------------------------------------------- */

/* A required index and the statement that recreates it. Indexes are matched by definition, not by
 * name. */
typedef struct {
    const char *table, *columns;
    bool unique;
    const char *condition; /* as printed by pg_get_expr, NULL = none */
    const char *create_sql;
} index_model;

static const index_model indexes[] = {
    {"job", "seq", true, NULL, "ALTER TABLE @.job ADD PRIMARY KEY (seq)"},
    {"job", "id", true, NULL, "CREATE UNIQUE INDEX {PREFIX}job_id ON @.job(id)"},
    {"job", "queue, unique_key", true,
     "((unique_key IS NOT NULL) AND (state = 0) AND (predecessor IS NULL))",
     "CREATE UNIQUE INDEX {PREFIX}job_unique ON @.job(queue, unique_key) WHERE ((unique_key IS NOT "
     "NULL) AND (state = 0) AND (predecessor IS NULL))"},
    {"job", "keep_until", false, "(keep_until IS NOT NULL)",
     "CREATE INDEX {PREFIX}job_expiry ON @.job(keep_until) WHERE (keep_until IS NOT NULL)"},
    {"job", "queue, seq", false, "(state = 3)",
     "CREATE INDEX {PREFIX}job_done_by_queue ON @.job(queue, seq) WHERE (state = 3)"},
    {"job", "queue, died_at, seq", false, "(died_at IS NOT NULL)",
     "CREATE INDEX {PREFIX}job_queue_dead ON @.job(queue, died_at, seq) WHERE (died_at IS NOT "
     "NULL)"},
    {"job", "died_at, seq", false, "((died_at IS NOT NULL) AND (state = 4))",
     "CREATE INDEX {PREFIX}job_dead ON @.job(died_at, seq) WHERE ((died_at IS NOT NULL) AND (state "
     "= 4))"},
    {"job", "queue, seq", false, "(rank >= 0)",
     "CREATE INDEX {PREFIX}job_queue ON @.job(queue, seq) WHERE (rank >= 0)"},
    {"job_detail", "seq", true, NULL, "ALTER TABLE @.job_detail ADD PRIMARY KEY (seq)"},
    {"ready", "queue, rank, available_at, seq", true, NULL,
     "ALTER TABLE @.ready ADD PRIMARY KEY (queue, rank, available_at, seq)"},
    {"rescued", "queue, rank, available_at, seq", true, NULL,
     "ALTER TABLE @.rescued ADD PRIMARY KEY (queue, rank, available_at, seq)"},
    {"delayed", "due, seq", true, NULL, "ALTER TABLE @.delayed ADD PRIMARY KEY (due, seq)"},
    {"delayed", "queue, due, seq", false, "(queue IS NOT NULL)",
     "CREATE INDEX {PREFIX}delayed_queue ON @.delayed(queue, due, seq) WHERE (queue IS NOT NULL)"},
    {"reserved", "seq", true, NULL, "ALTER TABLE @.reserved ADD PRIMARY KEY (seq)"},
    {"reserved", "worker, queue", false, NULL,
     "CREATE INDEX {PREFIX}reserved_worker ON @.reserved(worker, queue)"},
    {"worker", "key", true, NULL, "ALTER TABLE @.worker ADD PRIMARY KEY (key)"},
    {"worker", "id", true, NULL, "ALTER TABLE @.worker ADD UNIQUE (id)"},
    {"listener", "queue, key", true, NULL, "ALTER TABLE @.listener ADD PRIMARY KEY (queue, key)"},
    {"listener", "key", false, NULL, "CREATE INDEX {PREFIX}listener_key ON @.listener(key)"},
    {"scan_epoch", "queue", true, NULL, "ALTER TABLE @.scan_epoch ADD PRIMARY KEY (queue)"},
    {"control", "id", true, NULL, "ALTER TABLE @.control ADD PRIMARY KEY (id)"},
    {"pause", "queue", true, NULL, "ALTER TABLE @.pause ADD PRIMARY KEY (queue)"},
    {"capacity", "queue", true, NULL, "ALTER TABLE @.capacity ADD PRIMARY KEY (queue)"},
    {"size_delta", "queue", false, NULL,
     "CREATE INDEX {PREFIX}size_delta_queue ON @.size_delta(queue)"},
    {"metric", "queue, minute", true, NULL, "ALTER TABLE @.metric ADD PRIMARY KEY (queue, minute)"},
    {"metric", "minute", false, NULL, "CREATE INDEX {PREFIX}metric_minute ON @.metric(minute)"},
    {"commit_barrier", "xid", true, NULL, "ALTER TABLE @.commit_barrier ADD PRIMARY KEY (xid)"},
};
enum { INDEXES = sizeof(indexes) / sizeof(indexes[0]) };

/* For each required index: whether its table exists, whether a valid index exists, and whether the
 * role can read and write the table. */
#define OBJECTS                                                                                \
    "SELECT to_regclass('@.' || u.t) IS NOT NULL, "                                            \
    "EXISTS (SELECT 1 FROM pg_index i WHERE i.indrelid = to_regclass('@.' || u.t) AND "        \
    "i.indisvalid AND i.indisready AND (i.indisunique OR NOT u.is_unique) AND "                \
    "u.condition IS NOT DISTINCT FROM pg_get_expr(i.indpred, i.indrelid) AND "                 \
    "u.columns = (SELECT string_agg(a.attname, ', ' ORDER BY k.n) "                            \
    "FROM unnest(i.indkey) WITH ORDINALITY k(attnum, n) "                                      \
    "JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.attnum)), "               \
    "coalesce(has_table_privilege(to_regclass('@.' || u.t), 'SELECT') AND "                    \
    "has_table_privilege(to_regclass('@.' || u.t), 'INSERT') AND "                             \
    "has_table_privilege(to_regclass('@.' || u.t), 'UPDATE') AND "                             \
    "has_table_privilege(to_regclass('@.' || u.t), 'DELETE'), true) "                          \
    "FROM unnest($1::text[], $2::text[], $3::text[], $4::bigint[]) "                           \
    "WITH ORDINALITY m(t, columns, condition, is_unique, n) "                                  \
    "CROSS JOIN LATERAL (SELECT m.t, m.columns, m.condition, m.is_unique = 1 AS is_unique) u " \
    "ORDER BY m.n"

static void put_models(pgsql_params *p)
{
    jobq__pgsql_array(p, PG_TEXT, INDEXES);
    for (size_t i = 0; i < INDEXES; i++)
        jobq__pgsql_put_slice(p, jobq__slice_text(indexes[i].table));
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_TEXT, INDEXES);
    for (size_t i = 0; i < INDEXES; i++)
        jobq__pgsql_put_slice(p, jobq__slice_text(indexes[i].columns));
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_TEXT, INDEXES);
    for (size_t i = 0; i < INDEXES; i++)
        jobq__pgsql_put_slice(p, jobq__slice_text(indexes[i].condition));
    jobq__pgsql_end(p);
    jobq__pgsql_array(p, PG_INT8, INDEXES);
    for (size_t i = 0; i < INDEXES; i++)
        jobq__pgsql_put_int8(p, indexes[i].unique);
    jobq__pgsql_end(p);
}

static int report_missing_index(const pgsql_store *store, jobq_diagnose_params *e,
                                const index_model *m)
{
    char *sql = jobq__pgsql_expand(store, m->create_sql), text[400];
    const char *advice;

    if (!sql)
        return jobq__error_code();
    snprintf(text, sizeof(text), "carry out: %s", sql);
    jobq__free(sql);
    advice = jobq_batch_copy(e->out, text, strlen(text) + 1).p;
    if (!advice)
        return jobq__error_nomem();
    return jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "schema", advice,
                             "the table %s has no valid index on (%s)", m->table, m->columns);
}

static int report_objects(const pgsql_store *store, const PGresult *res, jobq_diagnose_params *e)
{
    bool complete = true, allowed = true;
    int rc = 0;

    for (int row = 0; row < PQntuples(res) && row < INDEXES && rc == 0; row++) {
        const index_model *m = &indexes[row];

        allowed &= jobq__pgsql_get(res, row, 2);
        if (jobq__pgsql_get(res, row, 1))
            continue;
        complete = false;
        if (jobq__pgsql_get(res, row, 0))
            rc = report_missing_index(store, e, m);
        else
            rc = jobq__add_finding(
                e, JOBQ_DIAGNOSE_PROBLEM, "schema",
                "restore it from a backup, or drop the schema and let it be made anew",
                "the table %s is missing", m->table);
    }
    if (rc == 0 && complete)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "schema", NULL,
                               "all tables and indexes of %s are there", store->schema);
    if (rc < 0 || allowed)
        return rc;
    return jobq__add_finding(
        e, JOBQ_DIAGNOSE_PROBLEM, "rights",
        "see doc/operations/postgresql.md (Privileges), or connect as the schema's owner",
        "this role may not read and write all tables of %s", store->schema);
}

/* ---- functions and the view ------------------------------------------------------------------ */

static int report_missing_functions(const PGresult *res, jobq_diagnose_params *e)
{
    int rc = 0;

    for (int row = 0; row < PQntuples(res) && rc == 0; row++)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "schema",
                               "run `jobqueue migrate` as the schema's owner: it makes it again",
                               "the %.*s %.*s is missing", PQgetlength(res, row, 0),
                               PQgetvalue(res, row, 0), PQgetlength(res, row, 1),
                               PQgetvalue(res, row, 1));
    return rc;
}

static int check_functions(pgsql_store *store, jobq_diagnose_params *e)
{
    PGresult *res;
    int rc = jobq__pgsql_missing(store, &res);

    if (rc < 0)
        return rc;
    rc = report_missing_functions(res, e);
    PQclear(res);
    return rc;
}

static int check_objects(pgsql_store *store, jobq_diagnose_params *e)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    put_models(&p);
    rc = jobq__pgsql_run(store, ST_DIAGNOSE_OBJECTS, OBJECTS, &p, false, &res);
    if (rc < 0)
        return rc;
    rc = report_objects(store, res, e);
    PQclear(res);
    return rc;
}

int jobq__pgsql_diagnose(void *handle, jobq_diagnose_params *e)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    if (rc < 0)
        return rc;
    rc = jobq__pgsql_command(store, "BEGIN; SET LOCAL search_path = pg_catalog, pg_temp");
    rc = rc ? rc : check_settings(store, e);
    rc = rc ? rc : check_objects(store, e);
    rc = rc ? rc : check_functions(store, e);
    rc = rc ? rc : jobq__pgsql_command(store, "COMMIT");
    store->broken |= rc < 0; /* disconnecting rolls back */
    return jobq__pgsql_leave(store, rc);
}
