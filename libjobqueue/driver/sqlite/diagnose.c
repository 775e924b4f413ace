/* SPDX-License-Identifier: MIT
 *
 * Read-only checks for `jobqueue doctor`: file system, permissions, settings, schema and integrity.
 */
#include <errno.h>
#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "driver/sqlite/sql/queries/diagnose.sql.inc"
#include "driver/sqlite/sqlite.h"

enum {
    MIN_FREE_MB = 64,
    MIN_FREE_PERCENT = 2,
    WAL_LARGE_MB = 64, /* equals journal_size_limit; a larger WAL means blocked checkpoints */
    FREELIST_LARGE_MB = 64,
    INTEGRITY_CHECK_US = 2000000, /* time limit of the integrity check */
    DEADLINE_CHECK_STEPS = 10000, /* SQLite instructions between checks of that limit */
    ADVICE_MAX = 400
};

/* ---- the file system ------------------------------------------------------------------------- */

static int check_file_system(const sqlite_store *store, jobq_diagnose_params *report)
{
    const sqlite_file_system *fs_type = jobq__sqlite_file_system(store);

    if (!fs_type)
        return jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "file",
                                 "make the database's directory accessible", "%s: %s",
                                 store->directory, strerror(errno));
    return jobq__add_finding(
        report, fs_type->severity, "file", fs_type->advice, "%s is on %s", store->path,
        fs_type->name ? fs_type->name : "an unrecognised file system, assumed to be local");
}

static int check_free_space(const sqlite_store *store, jobq_diagnose_params *report)
{
    struct statvfs fs;
    uint64_t free_mb;

    if (statvfs(store->directory, &fs) != 0)
        return 0;
    free_mb = (uint64_t)fs.f_bavail * fs.f_frsize >> 20;
    if (free_mb < MIN_FREE_MB ||
        (fs.f_blocks && fs.f_bavail * (100 / MIN_FREE_PERCENT) < fs.f_blocks))
        return jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "space",
                                 "free disk space: pushes fail on a full disk",
                                 "%" PRIu64 " MB are free on the disk of %s", free_mb, store->path);
    return jobq__add_finding(report, JOBQ_DIAGNOSE_OK, "space", NULL, "%" PRIu64 " MB are free",
                             free_mb);
}

/* ---- permissions ----------------------------------------------------------------------------- */

static int check_owner(const char *path, const struct stat *database, jobq_diagnose_params *report)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return 0;
    if (access(path, R_OK | W_OK) != 0)
        return jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "access",
                                 "change its owner to that of the database file",
                                 "%s cannot be written by this user: %s", path, strerror(errno));
    if (st.st_uid != database->st_uid && !(database->st_mode & (S_IWGRP | S_IWOTH)))
        return jobq__add_finding(report, JOBQ_DIAGNOSE_NOTE, "access",
                                 "run all programs that use the store as the same user",
                                 "%s belongs to user %u, the database file to user %u", path,
                                 (unsigned)st.st_uid, (unsigned)database->st_uid);
    return 0;
}

static int report_unwritable(const sqlite_store *store, jobq_diagnose_params *report)
{
    const bool read_only_mount = errno == EROFS;

    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_PROBLEM, "access",
        read_only_mount ? "mount its file system for writing, or move the file to a writable one"
                        : "change its owner to the user that runs the application and the workers",
        "%s cannot be written by this user: %s", store->path, strerror(errno));
}

static int check_access(const sqlite_store *store, jobq_diagnose_params *report)
{
    struct stat st;
    int rc = 0;

    if (stat(store->path, &st) != 0)
        return errno == ENOENT ? 0
                               : jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "access",
                                                   "make the file accessible", "%s: %s",
                                                   store->path, strerror(errno));
    if (access(store->path, R_OK | W_OK) != 0)
        rc = report_unwritable(store, report);
    else if (access(store->directory, W_OK | X_OK) != 0)
        rc = jobq__add_finding(
            report, JOBQ_DIAGNOSE_PROBLEM, "access",
            "make the directory writable: SQLite creates the -wal and -shm files there",
            "this user cannot create files in %s: %s", store->directory, strerror(errno));
    else if (st.st_mode & (S_IRWXG | S_IRWXO) & ~jobq__sqlite_shared_mode(store, NULL))
        rc = jobq__add_finding(report, JOBQ_DIAGNOSE_NOTE, "mode",
                               "run `chmod 0600` on it, unless other users need access",
                               "users other than its owner can open %s (mode %04o)", store->path,
                               (unsigned)st.st_mode & 07777);
    rc = rc ? rc : check_owner(store->wal_path, &st, report);
    return rc ? rc : check_owner(store->shm_path, &st, report);
}

/* ---- settings -------------------------------------------------------------------------------- */

static int check_settings(sqlite_store *store, jobq_diagnose_params *report)
{
    char mode[16] = "";
    int rc = 0;

    if (jobq__sqlite_select_once(store, SQL_GET_JOURNAL_MODE, mode, sizeof(mode)) != SQLITE_OK)
        return jobq__sqlite_error(store, "reading the journal mode");
    if (strcmp(mode, "wal") != 0)
        rc = jobq__add_finding(
            report, JOBQ_DIAGNOSE_PROBLEM, "journal",
            "stop other programs from changing journal_mode, then restart the workers",
            "journal_mode is %s, so readers and writers block each other", mode);
    if (rc < 0)
        return rc;
    if (store->full_sync)
        return jobq__add_finding(
            report, JOBQ_DIAGNOSE_OK, "durability", NULL,
            "confirmed writes are flushed to disk (journal_mode %s, synchronous full)", mode);
    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_NOTE, "durability",
        "remove synchronous=normal from the DSN if no job may be lost",
        "synchronous is normal: a power failure can lose the most recent pushes");
}

static int check_wal(const sqlite_store *store, jobq_diagnose_params *report)
{
    struct stat st;

    if (stat(store->wal_path, &st) != 0 || st.st_size >> 20 <= WAL_LARGE_MB)
        return 0;
    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_NOTE, "wal",
        "find the program that keeps a read transaction open, which blocks checkpoints",
        "%s has grown to %" PRId64 " MB", store->wal_path, (int64_t)st.st_size >> 20);
}

static int check_pages(sqlite_store *store, jobq_diagnose_params *report)
{
    enum { PAGE_SIZE_BYTES, PAGE_COUNT, FREE_PAGES, CACHE_SIZE, COLUMNS };
    int64_t row[COLUMNS] = {0}, cache_kb;
    const char *advice = NULL;
    const int rc = jobq__sqlite_select(store, SQL_GET_PAGE_STATISTICS, NO_ARGS, row, COLUMNS);

    if (rc < 0)
        return rc;
    if (row[FREE_PAGES] * row[PAGE_SIZE_BYTES] >> 20 >= FREELIST_LARGE_MB &&
        row[FREE_PAGES] > row[PAGE_COUNT] / 2)
        advice = "unused pages are reused; to shrink the file, stop the workers and run VACUUM";
    else if (row[PAGE_SIZE_BYTES] < 4096)
        advice = "4096-byte pages are faster: run PRAGMA journal_mode=delete, PRAGMA "
                 "page_size=4096 and VACUUM";
    /* A negative cache size is in kilobytes, and a positive one in pages. */
    cache_kb =
        row[CACHE_SIZE] < 0 ? -row[CACHE_SIZE] : row[CACHE_SIZE] * row[PAGE_SIZE_BYTES] / 1024;
    return jobq__add_finding(
        report, advice ? JOBQ_DIAGNOSE_NOTE : JOBQ_DIAGNOSE_OK, "pages", advice,
        "%" PRId64 " pages of %" PRId64 " bytes, %" PRId64 " of them unused, cache of %" PRId64
        " KB, SQLite %s",
        row[PAGE_COUNT], row[PAGE_SIZE_BYTES], row[FREE_PAGES], cache_kb, sqlite3_libversion());
}

/* ---- the schema ------------------------------------------------------------------------------ */

static const char *format_repair_advice(jobq_diagnose_params *report, const char *type,
                                        const char *name, const char *sql, bool missing)
{
    char advice[ADVICE_MAX], drop[32] = "";

    if (!missing)
        snprintf(drop, sizeof(drop), "drop that %s, then ", type);
    if (snprintf(advice, sizeof(advice), "%sexecute: %s", drop, sql) >= (int)sizeof(advice))
        snprintf(advice, sizeof(advice),
                 "%screate a temporary store (`jobqueue migrate --dsn sqlite:NEW`) and execute the "
                 "output of `sqlite3 NEW \"SELECT sql || ';' FROM sqlite_master WHERE name='%s'\"` "
                 "in this database",
                 drop, name);
    return jobq_batch_copy(report->out, advice, strlen(advice) + 1).p;
}

/* Ignores whitespace and a trailing comment, which differ after a dump by the sqlite3 shell. */
static bool is_same_definition(const char *actual, const char *expected)
{
    for (;;) {
        actual += strspn(actual, " \r\n");
        expected += strspn(expected, " \r\n");
        if (!*expected)
            return !*actual || strncmp(actual, "/*", 2) == 0;
        if (*actual++ != *expected++)
            return false;
    }
}

/* Compares one object of the reference schema with the store's. Tables are only checked for
 * existence, because ALTER TABLE changes their definition. */
static int check_object(sqlite_store *store, sqlite3_stmt *reference, jobq_diagnose_params *report,
                        bool *complete)
{
    const char *type = (const char *)sqlite3_column_text(reference, 0);
    const char *name = (const char *)sqlite3_column_text(reference, 1);
    const char *expected = (const char *)sqlite3_column_text(reference, 2), *actual, *advice;
    sqlite_rows rows =
        jobq__sqlite_query(store, SQL_GET_DEFINITION,
                           ARGS(STRING(jobq__slice_text(type)), STRING(jobq__slice_text(name))));
    int rc = jobq__sqlite_next(&rows);

    if (rc < 0)
        return jobq__sqlite_end_query(&rows, rc);
    actual = rc ? (const char *)sqlite3_column_text(rows.stmt, 0) : NULL;
    if (actual && (strcmp(type, "table") == 0 || is_same_definition(actual, expected)))
        return jobq__sqlite_end_query(&rows, 0);
    *complete = false;
    advice = format_repair_advice(report, type, name, expected, !actual);
    rc = advice ? jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "schema", advice,
                                    "the %s %s is %s", type, name, actual ? "modified" : "missing")
                : jobq__error_nomem();
    return jobq__sqlite_end_query(&rows, rc);
}

/* Compares the schema with a reference created by running the migrations in memory. */
static int check_schema(sqlite_store *store, jobq_diagnose_params *report)
{
    sqlite3 *reference = NULL;
    sqlite3_stmt *objects = NULL;
    bool complete = true;
    int rc = jobq__sqlite_diagnose_version(store, report);

    if (rc <= 0)
        return rc;
    rc = 0;
    if (sqlite3_open(":memory:", &reference) != SQLITE_OK ||
        jobq__sqlite_run_migrations(reference, 0) != SQLITE_OK ||
        sqlite3_prepare_v2(reference, SQL_LIST_DEFINITIONS, -1, &objects, NULL) != SQLITE_OK)
        rc = jobq__error_nomem();
    while (rc == 0 && sqlite3_step(objects) == SQLITE_ROW)
        rc = check_object(store, objects, report, &complete);
    sqlite3_finalize(objects);
    sqlite3_close(reference);
    if (rc < 0 || !complete)
        return rc;
    return jobq__add_finding(report, JOBQ_DIAGNOSE_OK, "schema", NULL,
                             "all tables, indexes, triggers and views exist");
}

/* ---- integrity ------------------------------------------------------------------------------- */

static int is_past_deadline(void *deadline_us)
{
    return jobq__clock_mono_us() >= *(const int64_t *)deadline_us;
}

/* Returns SQLITE_OK, SQLITE_INTERRUPT, or SQLITE_CORRUPT with a description in `problem`. */
static int check_table(sqlite_store *store, const char *table, char *problem, size_t size)
{
    char sql[120];
    int code;

    sqlite3_snprintf(sizeof(sql), sql, "PRAGMA quick_check(%Q)", table);
    code = jobq__sqlite_select_once(store, sql, problem, size);
    if (code == SQLITE_ERROR) /* the table is missing, which check_schema reports */
        return SQLITE_OK;
    if (code == SQLITE_INTERRUPT)
        return code;
    if (code != SQLITE_OK)
        snprintf(problem, size, "%s", sqlite3_errmsg(store->db));
    return strcmp(problem, "ok") == 0 ? SQLITE_OK : SQLITE_CORRUPT;
}

static int check_integrity(sqlite_store *store, jobq_diagnose_params *report)
{
    static const char *const tables[] = {
        "jobqueue_job",      "jobqueue_ready",   "jobqueue_rescued", "jobqueue_delayed",
        "jobqueue_reserved", "jobqueue_error",   "jobqueue_history", "jobqueue_blocked",
        "jobqueue_kv",       "jobqueue_journal", "jobqueue_arrival", "jobqueue_attachment"};
    int64_t deadline_us = jobq__clock_mono_us() + INTEGRITY_CHECK_US;
    char problem[200] = "ok";
    int code = SQLITE_OK;

    sqlite3_progress_handler(store->db, DEADLINE_CHECK_STEPS, is_past_deadline, &deadline_us);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(tables) && code == SQLITE_OK; i++)
        code = check_table(store, tables[i], problem, sizeof(problem));
    sqlite3_progress_handler(store->db, 0, NULL, NULL);
    if (code == SQLITE_CORRUPT)
        return jobq__add_finding(
            report, JOBQ_DIAGNOSE_PROBLEM, "integrity",
            "stop all programs that use the file, copy it, and recover the jobs with "
            "`sqlite3 FILE .recover`",
            "the file is corrupt: %s", problem);
    if (code == SQLITE_INTERRUPT)
        return jobq__add_finding(
            report, JOBQ_DIAGNOSE_OK, "integrity", NULL,
            "no corruption found in %d s; run `PRAGMA quick_check` for a complete check",
            INTEGRITY_CHECK_US / 1000000);
    return jobq__add_finding(report, JOBQ_DIAGNOSE_OK, "integrity", NULL, "no corruption found");
}

/* ---- entry point ----------------------------------------------------------------------------- */

int jobq__sqlite_diagnose(void *store, jobq_diagnose_params *report)
{
    int rc = check_file_system(store, report);

    rc = rc ? rc : check_free_space(store, report);
    rc = rc ? rc : check_access(store, report);
    rc = rc ? rc : jobq__sqlite_enter(store);
    if (rc < 0)
        return rc;
    rc = check_settings(store, report);
    rc = rc ? rc : check_schema(store, report);
    rc = rc ? rc : check_pages(store, report);
    rc = rc ? rc : check_integrity(store, report);
    rc = rc ? rc : check_wal(store, report);
    return jobq__sqlite_leave(store, rc);
}
