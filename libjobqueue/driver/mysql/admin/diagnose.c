/* SPDX-License-Identifier: MIT
 *
 * Checks for `jobqueue doctor`: server settings and the schema version. No data is modified.
 */
#include <jobqueue/sys/array.h>
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/session.sql.inc"

enum { OK = JOBQ_DIAGNOSE_OK, NOTE = JOBQ_DIAGNOSE_NOTE, PROBLEM = JOBQ_DIAGNOSE_PROBLEM };
enum { DEFAULT_MAX_PAYLOAD = 1 << 20, JOB_METADATA_BYTES = 1024, MIN_LOCK_WAIT_S = 5 };

/* ---- settings -------------------------------------------------------------------------------- */

/* The values of server variables. An unknown variable is read as "". */
typedef char setting[32];
typedef struct {
    setting flush_log, log_bin, sync_binlog, binlog_format, doublewrite, lock_wait, max_packet,
        read_only;
} server_settings;

static int read_settings(mysql_store *store, server_settings *settings)
{
    const struct {
        const char *name;
        char *value;
    } variables[] = {{"innodb_flush_log_at_trx_commit", settings->flush_log},
                     {"log_bin", settings->log_bin},
                     {"sync_binlog", settings->sync_binlog},
                     {"binlog_format", settings->binlog_format},
                     {"innodb_doublewrite", settings->doublewrite},
                     {"lock_wait_timeout", settings->lock_wait},
                     {"max_allowed_packet", settings->max_packet},
                     {"read_only", settings->read_only}};
    int rc = 0;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(variables) && rc >= 0; i++) {
        jobq__sql_rows *row;

        /* The checks run a dozen queries. Each gets its own read_timeout, so that a slow network
         * does not make them fail. */
        jobq__mysql_restart_deadline(store);
        rc = jobq__mysql_select_row(store, SQL_SERVER_VARIABLE,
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

/* innodb_flush_log_at_trx_commit syncs every commit to disk if it is 1, or on MariaDB also 3. */
static int check_durability(const server_settings *settings, jobq_diagnose_params *report)
{
    const bool syncs =
        strcmp(settings->flush_log, "1") == 0 || strcmp(settings->flush_log, "3") == 0;
    const bool only_writes = strcmp(settings->flush_log, "2") == 0; /* to the system's cache */

    if (!syncs)
        return jobq__add_finding(report, only_writes ? NOTE : PROBLEM, "durability",
                                 "set innodb_flush_log_at_trx_commit=1",
                                 "innodb_flush_log_at_trx_commit is %s: a %s can lose the last "
                                 "second of pushes and make completed jobs run again",
                                 settings->flush_log,
                                 only_writes ? "power failure" : "server crash");
    if (is_on(settings->log_bin) && strcmp(settings->sync_binlog, "1") != 0)
        return jobq__add_finding(report, NOTE, "durability", "set sync_binlog=1",
                                 "sync_binlog is %s and binary logging is on: after a power "
                                 "failure, replicas can miss the most recent pushes",
                                 settings->sync_binlog);
    return jobq__add_finding(report, OK, "durability", NULL,
                             "commits are flushed to disk (innodb_flush_log_at_trx_commit=%s)",
                             settings->flush_log);
}

static int check_packet_size(const server_settings *settings, jobq_diagnose_params *report)
{
    const long long bytes = strtoll(settings->max_packet, NULL, 10);

    if (jobq__mysql_max_job_bytes(bytes) < DEFAULT_MAX_PAYLOAD + JOB_METADATA_BYTES)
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
    server_settings settings = {.flush_log = ""};
    int rc = read_settings(store, &settings);

    rc = rc ? rc : check_durability(&settings, report);
    if (rc == 0 &&
        (strcmp(settings.doublewrite, "OFF") == 0 || strcmp(settings.doublewrite, "0") == 0))
        rc = jobq__add_finding(
            report, NOTE, "doublewrite",
            "set innodb_doublewrite=ON, unless the file system writes pages atomically",
            "innodb_doublewrite is off: a power failure can corrupt a partly written page");
    if (rc == 0 && is_on(settings.log_bin) && strcmp(settings.binlog_format, "STATEMENT") == 0)
        rc = jobq__add_finding(report, PROBLEM, "binlog", "set binlog_format=MIXED or ROW",
                               "binlog_format is STATEMENT: the server rejects writes under READ "
                               "COMMITTED, so workers cannot reserve jobs");
    /* The driver sets its own row lock timeout. This variable applies to metadata locks. */
    if (rc == 0 && strtoll(settings.lock_wait, NULL, 10) < MIN_LOCK_WAIT_S)
        rc = jobq__add_finding(report, NOTE, "lock_wait_timeout",
                               "set lock_wait_timeout to 60 or more",
                               "lock_wait_timeout is %s: pushes and workers fail if a jobqueue "
                               "table is altered or locked for longer than that",
                               settings.lock_wait);
    rc = rc ? rc : check_packet_size(&settings, report);
    if (rc == 0 && is_on(settings.read_only))
        rc = jobq__add_finding(report, PROBLEM, "read_only",
                               "point the DSN at the primary, or set read_only=OFF",
                               "read_only is on: jobs cannot be pushed or processed");
    return rc;
}

/* ---- running the checks ---------------------------------------------------------------------- */

/* Reports a schema of another version, or else missing stored procedures. Only a negative result is
 * an error. */
static int check_schema(mysql_store *store, jobq_diagnose_params *report)
{
    const int rc = jobq__mysql_read_server_info(store);
    const int is_current = rc ? rc : jobq__schema_diagnose(store->schema, "mysql", report);
    int has_procedures;

    if (is_current <= 0) {
        store->schema_is_cached = false; /* reread by the next operation */
        return is_current;
    }
    jobq__mysql_restart_deadline(store);
    has_procedures = jobq__mysql_has_procedures(store);
    if (has_procedures != 0)
        return has_procedures;
    return jobq__add_finding(report, NOTE, "routines", PROCEDURES_ADVICE, PROCEDURES_MISSING);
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
    if (report->pushes_only)
        return jobq__mysql_check_push(handle);
    return jobq__mysql_run_operation(handle, MYSQL_ANY_SCHEMA, run_checks, report);
}
