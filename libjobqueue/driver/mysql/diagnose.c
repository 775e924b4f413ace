/* SPDX-License-Identifier: MIT
 *
 * Checks for `jobqueue doctor`: server settings, the schema and the user's privileges. No data is
 * modified.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/schema.sql.inc"

enum { OK = JOBQ_DIAGNOSE_OK, NOTE = JOBQ_DIAGNOSE_NOTE, PROBLEM = JOBQ_DIAGNOSE_PROBLEM };
enum { DEFAULT_MAX_PAYLOAD = 1 << 20, MIN_LOCK_WAIT_S = 5 };

/* The checks run dozens of queries. Each gets its own read_timeout, so that a slow network does not
 * make them fail. */
static mysql_store *with_new_deadline(mysql_store *store)
{
    jobq__mysql_restart_deadline(store);
    return store;
}

/* ---- settings -------------------------------------------------------------------------------- */

/* The values of server variables. An unknown variable is read as "". */
typedef char setting[32];
typedef struct {
    setting flush_log, log_bin, sync_binlog, binlog_format, doublewrite, lock_wait, max_packet,
        read_only;
} server_settings;

static int read_settings(mysql_store *store, server_settings *s)
{
    const struct {
        const char *name;
        char *value;
    } variables[] = {{"innodb_flush_log_at_trx_commit", s->flush_log},
                     {"log_bin", s->log_bin},
                     {"sync_binlog", s->sync_binlog},
                     {"binlog_format", s->binlog_format},
                     {"innodb_doublewrite", s->doublewrite},
                     {"lock_wait_timeout", s->lock_wait},
                     {"max_allowed_packet", s->max_packet},
                     {"read_only", s->read_only}};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(variables) && rc >= 0; i++) {
        jobq__sql_rows *row;

        rc = jobq__mysql_select_row(with_new_deadline(store), SQL_SERVER_VARIABLE,
                                    ARGS(bytes_arg(jobq__slice_text(variables[i].name))), &row);
        if (rc > 0)
            jobq__mysql_read_string(row, /* the Value column */ 1, variables[i].value,
                                    sizeof(setting));
    }
    return rc < 0 ? rc : 0;
}

static bool is_on(const char *value)
{
    return strcmp(value, "ON") == 0 || strcmp(value, "1") == 0;
}

static int check_durability(const server_settings *s, jobq_diagnose_params *report)
{
    const bool survives_crash = strcmp(s->flush_log, "2") == 0; /* written, but not synced */

    if (strcmp(s->flush_log, "1") != 0 && strcmp(s->flush_log, "3") != 0)
        return jobq__add_finding(report, survives_crash ? NOTE : PROBLEM, "durability",
                                 "set innodb_flush_log_at_trx_commit=1",
                                 "innodb_flush_log_at_trx_commit is %s: a %s can lose the last "
                                 "second of pushes and make completed jobs run again",
                                 s->flush_log, survives_crash ? "power failure" : "server crash");
    if (is_on(s->log_bin) && strcmp(s->sync_binlog, "1") != 0)
        return jobq__add_finding(report, NOTE, "durability", "set sync_binlog=1",
                                 "sync_binlog is %s and binary logging is on: after a power "
                                 "failure, replicas can miss the most recent pushes",
                                 s->sync_binlog);
    return jobq__add_finding(report, OK, "durability", NULL,
                             "commits are flushed to disk (innodb_flush_log_at_trx_commit=%s)",
                             s->flush_log);
}

static int check_packet_size(const server_settings *s, jobq_diagnose_params *report)
{
    const long long bytes = strtoll(s->max_packet, NULL, 10);

    if (jobq__mysql_max_job_bytes(bytes) < DEFAULT_MAX_PAYLOAD + 1024)
        return jobq__add_finding(report, PROBLEM, "max_allowed_packet",
                                 "set max_allowed_packet=16M or more, or lower max_payload",
                                 "max_allowed_packet is %lld: the server rejects some payloads "
                                 "below the default limit of 1 MiB",
                                 bytes);
    return jobq__add_finding(report, OK, "max_allowed_packet", NULL,
                             "the server accepts statements of up to %lld MB", bytes >> 20);
}

static int check_settings(mysql_store *store, jobq_diagnose_params *report)
{
    server_settings s = {.flush_log = ""};
    int rc = read_settings(store, &s);

    rc = rc ? rc : check_durability(&s, report);
    if (rc == 0 && (strcmp(s.doublewrite, "OFF") == 0 || strcmp(s.doublewrite, "0") == 0))
        rc = jobq__add_finding(
            report, NOTE, "doublewrite",
            "set innodb_doublewrite=ON, unless the file system writes pages atomically",
            "innodb_doublewrite is off: a power failure can corrupt a partly written page");
    if (rc == 0 && is_on(s.log_bin) && strcmp(s.binlog_format, "STATEMENT") == 0)
        rc = jobq__add_finding(report, PROBLEM, "binlog", "set binlog_format=MIXED or ROW",
                               "binlog_format is STATEMENT: the server rejects writes under READ "
                               "COMMITTED, so workers cannot reserve jobs");
    /* The driver sets its own row lock timeout. This variable applies to metadata locks. */
    if (rc == 0 && strtoll(s.lock_wait, NULL, 10) < MIN_LOCK_WAIT_S)
        rc = jobq__add_finding(report, NOTE, "lock_wait_timeout",
                               "set lock_wait_timeout to 60 or more",
                               "lock_wait_timeout is %s: pushes and workers fail if a jobqueue "
                               "table is altered or locked for longer than that",
                               s.lock_wait);
    rc = rc ? rc : check_packet_size(&s, report);
    if (rc == 0 && is_on(s.read_only))
        rc = jobq__add_finding(report, PROBLEM, "read_only",
                               "point the DSN at the primary, or set read_only=OFF",
                               "read_only is on: jobs cannot be pushed or processed");
    return rc;
}

/* ---- the tables ------------------------------------------------------------------------------ */

static const struct {
    const char *table, *name, *kind, *columns;
} indexes[] = {
    {"jobqueue_job", "PRIMARY", "PRIMARY KEY", "seq"},
    {"jobqueue_job", "jobqueue_job_id", "UNIQUE KEY", "id"},
    {"jobqueue_job", "jobqueue_job_unique", "UNIQUE KEY", "queue, unique_key, key_state"},
    {"jobqueue_job", "jobqueue_job_state", "KEY",
     "state_or_worker, queue, block_key, `rank`, available_at, seq"},
    {"jobqueue_job", "jobqueue_job_due", "KEY", "due, seq"},
    {"jobqueue_job", "jobqueue_job_queue", "KEY", "queue, died_at, seq"},
    {"jobqueue_worker", "PRIMARY", "PRIMARY KEY", "worker"},
    {"jobqueue_worker", "jobqueue_worker_id", "UNIQUE KEY", "id"},
    {"jobqueue_expiry", "PRIMARY", "PRIMARY KEY", "keep_until, seq"},
    {"jobqueue_capacity", "PRIMARY", "PRIMARY KEY", "queue"},
    {"jobqueue_size_delta", "jobqueue_size_delta_queue", "KEY", "queue, added"},
    {"jobqueue_metric", "PRIMARY", "PRIMARY KEY", "queue, minute, counter"},
    {"jobqueue_activity", "PRIMARY", "PRIMARY KEY", "kind, queue, at, label"},
    {"jobqueue_coordinator", "PRIMARY", "PRIMARY KEY", "queue"},
    {"jobqueue_kv", "PRIMARY", "PRIMARY KEY", "queue, name"},
    {"jobqueue_journal", "PRIMARY", "PRIMARY KEY", "seq"},
    {"jobqueue_journal", "jobqueue_journal_queue", "KEY", "queue, arrival_group, seq"},
};

static int check_tables_exist(mysql_store *store, jobq_diagnose_params *report, bool *all_exist_out)
{
    int rc = 0;

    *all_exist_out = true;
    for (size_t i = 0; i < MYSQL_TABLE_COUNT && rc >= 0; i++) {
        rc = jobq__mysql_table_exists(with_new_deadline(store), jobq__mysql_table_name(i));
        if (rc != 0)
            continue;
        *all_exist_out = false;
        rc = jobq__add_finding(report, PROBLEM, "schema",
                               "restore it from a backup, or run `jobqueue migrate` to recreate it",
                               "the table %s is missing", jobq__mysql_table_name(i));
    }
    rc = rc < 0 ? rc : jobq__mysql_table_exists(with_new_deadline(store), "jobqueue_jobs");
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return jobq__add_finding(report, NOTE, "schema",
                             "grant CREATE VIEW, SHOW VIEW and DROP, and run `jobqueue migrate`",
                             "the view jobqueue_jobs is missing");
}

static int check_indexes(mysql_store *store, jobq_diagnose_params *report)
{
    bool all_exist = true;
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(indexes) && rc >= 0; i++) {
        const char *table = indexes[i].table, *name = indexes[i].name;
        const bool is_primary = strcmp(name, "PRIMARY") == 0;
        char advice[200];

        rc = jobq__mysql_select_row(with_new_deadline(store), SQL_INDEX_EXISTS,
                                    ARGS(bytes_arg(jobq__slice_text(table)),
                                         bytes_arg(jobq__slice_text(name)),
                                         bytes_arg(jobq__slice_text(indexes[i].columns))),
                                    NULL);
        /* A missing table has already been reported. */
        if (rc != 0 || (rc = jobq__mysql_table_exists(with_new_deadline(store), table)) <= 0)
            continue;
        all_exist = false;
        snprintf(advice, sizeof(advice), "ALTER TABLE %s ADD %s %s(%s)", table, indexes[i].kind,
                 is_primary ? "" : name, indexes[i].columns);
        rc = jobq__add_finding(report, PROBLEM, "index", advice,
                               "the index %s of %s is missing or has the wrong columns", name,
                               table);
    }
    if (rc < 0 || !all_exist)
        return rc < 0 ? rc : 0;
    return jobq__add_finding(report, OK, "index", NULL, "all indexes exist");
}

static int check_table_options(mysql_store *store, jobq_diagnose_params *report)
{
    enum { NAME, ENGINE, COLLATION };
    jobq_slice tables[MYSQL_TABLE_COUNT];
    char name[65], engine[65], collation[65];
    bool all_correct = true;
    jobq__sql_rows *rows;
    int rc;

    for (size_t i = 0; i < MYSQL_TABLE_COUNT; i++)
        tables[i] = jobq__slice_text(jobq__mysql_table_name(i));
    rc = jobq__mysql_select(with_new_deadline(store), SQL_MISCONFIGURED_TABLES,
                            ARGS(bytes_list_arg(tables, MYSQL_TABLE_COUNT)), &rows);
    for (; rc == 0 && rows->next(rows); all_correct = false) {
        jobq__mysql_read_string(rows, NAME, name, sizeof(name));
        jobq__mysql_read_string(rows, ENGINE, engine, sizeof(engine));
        jobq__mysql_read_string(rows, COLLATION, collation, sizeof(collation));
        if (strcasecmp(engine, "InnoDB") != 0)
            rc = jobq__add_finding(
                report, PROBLEM, "engine", "convert it with ALTER TABLE ... ENGINE=InnoDB",
                "the table %s uses the engine %s, which can lose jobs", name, engine);
        else
            rc = jobq__add_finding(
                report, NOTE, "charset",
                "convert it with ALTER TABLE ... DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin",
                "the table %s has the collation %s", name, collation);
    }
    if (rc < 0 || !all_correct)
        return rc;
    return jobq__add_finding(report, OK, "engine", NULL, "all tables use InnoDB");
}

/* ---- privileges ------------------------------------------------------------------------------ */

static int report_failed_write(jobq_diagnose_params *report, const char *privilege)
{
    if (jobq__mysql_last_error_is(MYSQL_TABLE_DENIED))
        return jobq__add_finding(
            report, PROBLEM, "privileges",
            "GRANT SELECT, INSERT, UPDATE, DELETE on the database to this user",
            "this user lacks %s on the jobqueue tables", privilege);
    return jobq__add_finding(report, PROBLEM, "writes", "fix the error that the server reports",
                             "%s on the jobqueue tables fails: %s", privilege,
                             jobq_error_message(jobq_error_last()));
}

static int check_privileges(mysql_store *store, jobq_diagnose_params *report)
{
    static const struct {
        const char *privilege, *sql;
    } probes[] = {
        {"INSERT", SQL_PROBE_INSERT}, {"UPDATE", SQL_PROBE_UPDATE}, {"DELETE", SQL_PROBE_DELETE}};
    bool all_granted = true;
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(probes) && rc == 0; i++) {
        rc = jobq__mysql_run(with_new_deadline(store), probes[i].sql, NULL);
        if (rc < 0 && jobq__mysql_last_error_is(MYSQL_READ_ONLY)) {
            jobq__error_clear(); /* already reported by check_settings() */
            return 0;
        }
        if (rc == 0 || store->broken)
            continue;
        all_granted = false;
        rc = report_failed_write(report, probes[i].privilege);
        if (rc == 0)
            jobq__error_clear();
    }
    if (rc == 0 && all_granted)
        rc = jobq__add_finding(report, OK, "privileges", NULL,
                               "this user can push, process and manage jobs");
    rc = rc ? rc : jobq__mysql_has_procedures(with_new_deadline(store));
    return rc ? rc
              : jobq__add_finding(report, NOTE, "routines", PROCEDURES_ADVICE, PROCEDURES_MISSING);
}

/* ---- running the checks ---------------------------------------------------------------------- */

static int check_schema(mysql_store *store, jobq_diagnose_params *report)
{
    int rc = jobq__mysql_read_server_info(store);
    bool all_exist = false;

    rc = rc ? rc : jobq__schema_diagnose(store->schema, "mysql", report);
    if (rc <= 0) {
        store->has_read_schema = false; /* reread by the next operation */
        return rc;
    }
    rc = jobq__add_finding(report, OK, "schema", NULL, "the schema is up to date");
    rc = rc ? rc : check_tables_exist(store, report, &all_exist);
    rc = rc ? rc : check_table_options(store, report);
    rc = rc ? rc : check_indexes(store, report);
    return rc || !all_exist ? rc : check_privileges(store, report);
}

static int run_checks(mysql_store *store, void *report)
{
    int rc = jobq__add_finding(report, OK, "version", NULL, "the server is version %s",
                               mysql_get_server_info(store->db));

    rc = rc ? rc : check_settings(store, report);
    return rc ? rc : check_schema(store, report);
}

int jobq__mysql_diagnose(void *handle, jobq_diagnose_params *report)
{
    return jobq__mysql_run_operation(handle, MYSQL_ANY_SCHEMA, run_checks, report);
}
