/* SPDX-License-Identifier: MIT
 *
 * Checks for `jobqueue doctor`: server settings, the schema and the user's privileges. No data is
 * modified.
 */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "driver/mysql/mysql.h"
#include "util/error.h"

/* The checks run dozens of queries. Each gets its own read_timeout, so that a slow network does not
 * make them fail. */
static mysql_store *with_new_deadline(mysql_store *store)
{
    jobq__mysql_restart_deadline(store);
    return store;
}

enum { BODY_LIMIT = 1 << 20, MIN_LOCK_WAIT_S = 5 };

static int ok(jobq_diagnose_params *e, const char *check, const char *text)
{
    return jobq__add_finding(e, JOBQ_DIAGNOSE_OK, check, NULL, "%s", text);
}

/* ---- settings -------------------------------------------------------------------------------- */

/* Storage for the values of server variables. An unknown variable is read as "". */
typedef struct {
    jobq_batch strings;
    jobq_slice value;
} setting;

#define VARIABLE "SHOW GLOBAL VARIABLES WHERE Variable_name=?1"

static int read_setting(mysql_store *store, setting *s, const char *name, const char **value_out)
{
    const mysql_arg arg = bytes_arg(jobq__slice_text(name));
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(with_new_deadline(store), VARIABLE, &arg, &rows);

    *value_out = "";
    if (rc == 0 && jobq__mysql_next_row(rows)) {
        if (!jobq__mysql_copy(rows, 1, &s->strings, &s->value))
            rc = jobq__error_nomem();
        else if (s->value.p)
            *value_out = s->value.p;
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static bool is_on(const char *value)
{
    return strcmp(value, "ON") == 0 || strcmp(value, "1") == 0;
}

static int check_durability(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *flush, *binlog, *sync;
    int rc = read_setting(store, s, "innodb_flush_log_at_trx_commit", &flush);

    rc = rc ? rc : read_setting(store, s, "log_bin", &binlog);
    rc = rc ? rc : read_setting(store, s, "sync_binlog", &sync);
    if (rc < 0)
        return rc;
    if (strcmp(flush, "1") != 0 && strcmp(flush, "3") != 0)
        return jobq__add_finding(
            e, strcmp(flush, "2") == 0 ? JOBQ_DIAGNOSE_NOTE : JOBQ_DIAGNOSE_PROBLEM, "durability",
            "set innodb_flush_log_at_trx_commit=1",
            "innodb_flush_log_at_trx_commit is %s: a %s may take the last second's "
            "pushes, and bring back jobs that were done",
            flush, strcmp(flush, "2") == 0 ? "power cut" : "crash");
    if (is_on(binlog) && strcmp(sync, "1") != 0)
        return jobq__add_finding(
            e, JOBQ_DIAGNOSE_NOTE, "durability",
            "set sync_binlog=1, unless a replica may lack what the primary has",
            "sync_binlog is %s with the binary log on: after a power cut replicas "
            "may lack the last pushes",
            sync);
    return ok(e, "durability",
              "what is confirmed is on the disk (innodb_flush_log_at_trx_commit=1)");
}

static int check_doublewrite(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *value;
    int rc = read_setting(store, s, "innodb_doublewrite", &value);

    if (rc < 0 || (strcmp(value, "OFF") != 0 && strcmp(value, "0") != 0))
        return rc;
    return jobq__add_finding(
        e, JOBQ_DIAGNOSE_NOTE, "doublewrite",
        "set innodb_doublewrite=ON, unless the file system writes pages as a whole",
        "innodb_doublewrite is off: a power cut may leave a torn page, which "
        "damages the table");
}

static int check_binlog(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *binlog, *format;
    int rc = read_setting(store, s, "log_bin", &binlog);

    rc = rc ? rc : read_setting(store, s, "binlog_format", &format);
    if (rc < 0 || !is_on(binlog) || strcmp(format, "STATEMENT") != 0)
        return rc;
    return jobq__add_finding(
        e, JOBQ_DIAGNOSE_PROBLEM, "binlog", "set binlog_format=MIXED or ROW",
        "binlog_format is STATEMENT: the server refuses READ COMMITTED, and with "
        "it every exchange");
}

/* The driver sets its own row lock timeout. This variable applies to metadata locks. */
static int check_lock_timeout(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *value;
    int rc = read_setting(store, s, "lock_wait_timeout", &value);

    if (rc < 0 || strtoll(value, NULL, 10) >= MIN_LOCK_WAIT_S)
        return rc;
    return jobq__add_finding(
        e, JOBQ_DIAGNOSE_NOTE, "lock_wait_timeout", "set lock_wait_timeout to 60 or more",
        "lock_wait_timeout is %s: whatever alters or locks our tables for longer "
        "makes pushes and workers fail",
        value);
}

static int check_packet_size(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *value;
    int rc = read_setting(store, s, "max_allowed_packet", &value);
    const long long bytes = rc == 0 ? strtoll(value, NULL, 10) : 0;

    if (rc < 0)
        return rc;
    if (bytes - (bytes / 4 < 262144 ? bytes / 4 : 262144) < BODY_LIMIT + 1024)
        return jobq__add_finding(
            e, JOBQ_DIAGNOSE_PROBLEM, "max_allowed_packet",
            "set max_allowed_packet=16M or more, or lower max_payload",
            "max_allowed_packet is %lld: payloads below the usual limit of 1 MiB "
            "are refused",
            bytes);
    return jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "max_allowed_packet", NULL, "%lld MB go at once",
                             bytes >> 20);
}

static int check_read_only(mysql_store *store, setting *s, jobq_diagnose_params *e)
{
    const char *value;
    int rc = read_setting(store, s, "read_only", &value);

    if (rc < 0 || !is_on(value))
        return rc;
    return jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "read_only",
                             "let the dsn lead to the primary, or set read_only=OFF",
                             "read_only is on: unless this user is exempt nothing can be pushed or "
                             "settled");
}

/* ---- the tables ------------------------------------------------------------------------------ */

/* `make` is the statement that recreates the index. */
static const struct {
    const char *table, *index, *columns, *make;
} indexes[] = {
    {"jobqueue_job", "PRIMARY", "seq", "ALTER TABLE jobqueue_job ADD PRIMARY KEY(seq)"},
    {"jobqueue_job", "jobqueue_job_id", "id",
     "ALTER TABLE jobqueue_job ADD UNIQUE KEY jobqueue_job_id(id)"},
    {"jobqueue_job", "jobqueue_job_unique", "queue,unique_key,key_state",
     "ALTER TABLE jobqueue_job ADD UNIQUE KEY jobqueue_job_unique(queue, unique_key, key_state)"},
    {"jobqueue_job", "jobqueue_job_state", "state_or_worker,queue,ranking,available_at,seq",
     "ALTER TABLE jobqueue_job ADD KEY jobqueue_job_state(state_or_worker, queue, ranking, "
     "available_at, seq)"},
    {"jobqueue_job", "jobqueue_job_due", "due,seq",
     "ALTER TABLE jobqueue_job ADD KEY jobqueue_job_due(due, seq)"},
    {"jobqueue_job", "jobqueue_job_queue", "queue,died_at,seq",
     "ALTER TABLE jobqueue_job ADD KEY jobqueue_job_queue(queue, died_at, seq)"},
    {"jobqueue_worker", "PRIMARY", "worker", "ALTER TABLE jobqueue_worker ADD PRIMARY KEY(worker)"},
    {"jobqueue_worker", "jobqueue_worker_id", "id",
     "ALTER TABLE jobqueue_worker ADD UNIQUE KEY jobqueue_worker_id(id)"},
    {"jobqueue_expiry", "PRIMARY", "keep_until,seq",
     "ALTER TABLE jobqueue_expiry ADD PRIMARY KEY(keep_until, seq)"},
    {"jobqueue_capacity", "PRIMARY", "queue",
     "ALTER TABLE jobqueue_capacity ADD PRIMARY KEY(queue)"},
    {"jobqueue_size_delta", "jobqueue_size_delta_queue", "queue,added",
     "ALTER TABLE jobqueue_size_delta ADD KEY jobqueue_size_delta_queue(queue, added)"},
    {"jobqueue_metric", "PRIMARY", "queue,minute,slot",
     "ALTER TABLE jobqueue_metric ADD PRIMARY KEY(queue, minute, slot)"},
};
#define INDEX                                                                             \
    "SELECT COUNT(*) FROM (SELECT GROUP_CONCAT(column_name ORDER BY seq_in_index) AS c "  \
    "FROM information_schema.statistics WHERE table_schema=DATABASE() AND table_name=?1 " \
    "AND index_name=?2) i WHERE LOWER(i.c)=?3"
#define ODD_TABLES                                                                           \
    "SELECT table_name, IFNULL(engine, ''), IFNULL(table_collation, '') "                    \
    "FROM information_schema.tables WHERE table_schema=DATABASE() AND "                      \
    "table_type='BASE TABLE' AND table_name IN ('jobqueue_job', 'jobqueue_worker', "         \
    "'jobqueue_control', 'jobqueue_pause', "                                                 \
    "'jobqueue_expiry', 'jobqueue_capacity', 'jobqueue_size_delta', 'jobqueue_metric') AND " \
    "(engine<>'InnoDB' OR table_collation NOT LIKE 'utf8mb4%')"

static int check_objects(mysql_store *store, jobq_diagnose_params *e, bool *complete_out)
{
    const char *name;
    bool exists = true;
    int rc = 0;

    *complete_out = true;
    for (size_t i = 0; rc == 0 && (name = jobq__mysql_table(i)) != NULL; i++) {
        rc = jobq__mysql_table_exists(with_new_deadline(store), name, &exists);
        if (rc < 0 || exists)
            continue;
        *complete_out = false;
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "schema",
                               "restore it from a backup, or run `jobqueue migrate` to recreate it",
                               "the table %s is missing", name);
    }
    rc = rc ? rc : jobq__mysql_table_exists(with_new_deadline(store), "jobqueue_jobs", &exists);
    if (rc < 0 || exists)
        return rc;
    return jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "schema",
                             "grant CREATE VIEW, SHOW VIEW and DROP, and run `jobqueue migrate`",
                             "the view jobqueue_jobs is missing");
}

static int check_indexes(mysql_store *store, jobq_diagnose_params *e)
{
    const size_t count = sizeof(indexes) / sizeof(indexes[0]);
    size_t missing = 0;
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++) {
        const mysql_arg args[] = {bytes_arg(jobq__slice_text(indexes[i].table)),
                                  bytes_arg(jobq__slice_text(indexes[i].index)),
                                  bytes_arg(jobq__slice_text(indexes[i].columns))};
        int64_t matches = 0;
        bool found = false;

        rc = jobq__mysql_select_int(with_new_deadline(store), INDEX, args, &found, &matches);
        if (rc == 0 && !matches)
            rc = jobq__mysql_table_exists(with_new_deadline(store), indexes[i].table, &found);
        if (rc < 0 || matches || !found)
            continue;
        missing++;
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "index", indexes[i].make,
                               "the index %s of %s is missing, or is another one", indexes[i].index,
                               indexes[i].table);
    }
    return rc || missing ? rc : ok(e, "index", "all indexes of the tables are there");
}

static int check_tables(mysql_store *store, jobq_diagnose_params *e)
{
    jobq_batch strings = {0};
    mysql_statement *rows = NULL;
    jobq_slice name = {"", 0}, engine = {"", 0}, collation = {"", 0};
    int rc = jobq__mysql_select(with_new_deadline(store), ODD_TABLES, NULL, &rows);
    size_t odd = 0;

    for (; rc == 0 && jobq__mysql_next_row(rows); odd++) {
        if (!jobq__mysql_copy(rows, 0, &strings, &name) ||
            !jobq__mysql_copy(rows, 1, &strings, &engine) ||
            !jobq__mysql_copy(rows, 2, &strings, &collation))
            rc = jobq__error_nomem();
        else if (strcasecmp(engine.p, "InnoDB") != 0)
            rc = jobq__add_finding(
                e, JOBQ_DIAGNOSE_PROBLEM, "engine",
                "ALTER TABLE it to ENGINE=InnoDB: without transactions jobs are lost",
                "the table %s is of the engine %s", (const char *)name.p, (const char *)engine.p);
        else
            rc = jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "charset",
                                   "ALTER TABLE it to DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin",
                                   "the table %s has the collation %s", (const char *)name.p,
                                   (const char *)collation.p);
    }
    jobq__mysql_free_rows(rows);
    jobq__batch_free(&strings);
    return rc || odd ? rc : ok(e, "engine", "all tables are of InnoDB");
}

/* ---- privileges ------------------------------------------------------------------------------ */

/* These statements match no rows, so they only test the privilege. */
static const struct {
    const char *name, *sql;
} privileges[] = {
    {"INSERT", "INSERT INTO jobqueue_pause SELECT * FROM jobqueue_pause WHERE 1=0"},
    {"UPDATE", "UPDATE jobqueue_pause SET queue=queue WHERE 1=0"},
    {"DELETE", "DELETE FROM jobqueue_pause WHERE 1=0"},
};

static int check_privileges(mysql_store *store, jobq_diagnose_params *e)
{
    int64_t rc, routines = 0;
    size_t lacking = 0;

    for (size_t i = 0; i < sizeof(privileges) / sizeof(privileges[0]); i++) {
        rc = jobq__mysql_run(with_new_deadline(store), privileges[i].sql, NULL);
        if (rc >= 0)
            continue;
        if (jobq_error_native(jobq_error_last()) == MYSQL_READ_ONLY) {
            jobq__error_clear(); /* already reported by check_read_only() */
            return 0;
        }
        if (store->broken)
            return (int)rc;
        lacking++;
        if (jobq_error_native(jobq_error_last()) == MYSQL_TABLE_DENIED)
            rc = jobq__add_finding(
                e, JOBQ_DIAGNOSE_PROBLEM, "rights",
                "GRANT SELECT, INSERT, UPDATE, DELETE on the database to this user",
                "this user lacks %s on our tables", privileges[i].name);
        else
            rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "writes", "see what the server says",
                                   "%s on our tables fails: %s", privileges[i].name,
                                   jobq_error_message(jobq_error_last()));
        jobq__error_clear();
        if (rc < 0)
            return (int)rc;
    }
    rc = lacking ? 0 : ok(e, "rights", "this user may push, work and mend");
    rc = rc < 0 ? rc : jobq__mysql_count_routines(with_new_deadline(store), &routines);
    if (rc == 0 && routines < MYSQL_ROUTINES)
        rc =
            jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "routines", ROUTINES_ADVICE, ROUTINES_MISSING);
    return (int)rc;
}

/* ---- running the checks ---------------------------------------------------------------------- */

static int check_version(mysql_store *store, jobq_diagnose_params *e)
{
    const char *version = mysql_get_server_info(store->db);

    return jobq__add_finding(e, JOBQ_DIAGNOSE_OK, "version", NULL, "the server is version %s",
                             version);
}

/* Returns 1 if the version differs, in which case the tables cannot be checked. */
static int check_schema(mysql_store *store, jobq_diagnose_params *e)
{
    int order, rc = jobq__mysql_compare_version(store, &order);

    if (rc < 0)
        return rc;
    if (order == 0)
        return ok(e, "schema", "the tables are of this library's version");
    if (order > 0)
        rc = jobq__add_finding(e, JOBQ_DIAGNOSE_PROBLEM, "schema", "update the library",
                               "the tables are of a newer version than this library knows");
    else
        rc = jobq__add_finding(
            e, JOBQ_DIAGNOSE_PROBLEM, "schema", "run `jobqueue migrate`, with a user who may",
            "the tables are of an older version than this library's, or not there");
    store->schema_version = -1; /* reread by the next operation */
    return rc < 0 ? rc : 1;
}

static int check_schema_contents(mysql_store *store, jobq_diagnose_params *e)
{
    bool complete;
    int rc = check_objects(store, e, &complete);

    rc = rc ? rc : check_tables(store, e);
    rc = rc ? rc : check_indexes(store, e);
    return rc || !complete ? rc : check_privileges(store, e);
}

static int run_checks(mysql_store *store, void *payload)
{
    static int (*const settings[])(mysql_store *, setting *, jobq_diagnose_params *) = {
        check_durability,   check_doublewrite, check_binlog,
        check_lock_timeout, check_packet_size, check_read_only};
    jobq_diagnose_params *e = payload;
    setting s = {0};
    int rc = check_version(store, e);

    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]) && rc == 0; i++)
        rc = settings[i](store, &s, e);
    jobq__batch_free(&s.strings);
    rc = rc ? rc : check_schema(store, e);
    if (rc > 0)
        return 0;
    return rc ? rc : check_schema_contents(store, e);
}

int jobq__mysql_diagnose(void *handle, jobq_diagnose_params *e)
{
    return jobq__mysql_run_operation(handle, MYSQL_FOR_SCHEMA, run_checks, e);
}
