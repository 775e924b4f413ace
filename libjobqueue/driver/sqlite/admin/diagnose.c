/* SPDX-License-Identifier: MIT
 *
 * Read-only checks for `jobqueue doctor`: file system, permissions and settings.
 *
 * Each check adds its findings to the report. A problem is a finding too, so a check returns an
 * error only if it could not run.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "driver/sqlite/sql/queries/client/connect.sql.inc"
#include "driver/sqlite/sqlite.h"

enum {
    BYTES_PER_MB = 1 << 20,
    MIN_FREE_MB = 64,
    MIN_FREE_PERCENT = 2,
    WAL_LARGE_MB = 64 /* equals journal_size_limit; a larger WAL means blocked checkpoints */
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
    bool is_below_min_percent;

    if (statvfs(store->directory, &fs) != 0)
        return 0;
    free_mb = (uint64_t)fs.f_bavail * fs.f_frsize / BYTES_PER_MB;
    is_below_min_percent = (uint64_t)fs.f_bavail * 100 < (uint64_t)fs.f_blocks * MIN_FREE_PERCENT;
    if (free_mb < MIN_FREE_MB || is_below_min_percent)
        return jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "space",
                                 "free disk space: pushes fail on a full disk",
                                 "%" PRIu64 " MB are free on the disk of %s", free_mb, store->path);
    return jobq__add_finding(report, JOBQ_DIAGNOSE_OK, "space", NULL, "%" PRIu64 " MB are free",
                             free_mb);
}

/* ---- permissions ----------------------------------------------------------------------------- */

static int check_companion_file(const char *path, const struct stat *database,
                                jobq_diagnose_params *report)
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

/* Reports a failed access() of the database file. errno must still be that of the call. */
static int report_unwritable(const sqlite_store *store, jobq_diagnose_params *report)
{
    const bool read_only_mount = errno == EROFS;

    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_PROBLEM, "access",
        read_only_mount ? "mount its file system for writing, or move the file to a writable one"
                        : "change its owner to the user that runs the application and the workers",
        "%s cannot be written by this user: %s", store->path, strerror(errno));
}

/* Whether the file is open to users who cannot write to its directory, as with mode 0644 in a
 * directory with mode 0755. */
static bool is_mode_too_open(const sqlite_store *store, mode_t mode)
{
    const mode_t granted = mode & (S_IRWXG | S_IRWXO);
    const mode_t expected = jobq__sqlite_mode_for_directory_writers(store, NULL);

    return (granted & ~expected) != 0;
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
    else if (is_mode_too_open(store, st.st_mode))
        rc = jobq__add_finding(report, JOBQ_DIAGNOSE_NOTE, "mode",
                               "run `chmod 0600` on it, unless other users need access",
                               "users other than its owner can open %s (mode %04o)", store->path,
                               (unsigned)st.st_mode & 07777);
    rc = rc ? rc : check_companion_file(store->wal_path, &st, report);
    return rc ? rc : check_companion_file(store->shm_path, &st, report);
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

    if (stat(store->wal_path, &st) != 0 || st.st_size / BYTES_PER_MB <= WAL_LARGE_MB)
        return 0;
    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_NOTE, "wal",
        "find the program that keeps a read transaction open, which blocks checkpoints",
        "%s has grown to %" PRId64 " MB", store->wal_path, (int64_t)st.st_size / BYTES_PER_MB);
}

/* vfs.c protects only the driver's connections. The application may have another copy of SQLite, so
 * the version of this one says nothing about it. */
static int check_sharing(sqlite_store *store, jobq_diagnose_params *report)
{
    char count[16] = "";

    if (jobq__sqlite_select_once(store, SQL_COUNT_APPLICATION_TABLES, count, sizeof(count)) !=
        SQLITE_OK)
        return jobq__sqlite_error(store, "listing the tables");
    if (strcmp(count, "0") == 0)
        return 0;
    return jobq__add_finding(
        report, JOBQ_DIAGNOSE_NOTE, "shared_file",
        "check that the application uses SQLite 3.51.3 or later, 3.50.7 or 3.44.6, or give the "
        "store a file of its own",
        "the application has tables in %s: with an old SQLite, two of its connections that write "
        "at the same moment can in rare cases corrupt the file (SQLite's WAL-reset bug)",
        store->path);
}

/* ---- entry point ----------------------------------------------------------------------------- */

static int check_pushes(sqlite_store *store, jobq_diagnose_params *report)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_check_writable(store);
    if (rc == 0 && jobq__sqlite_is_disk_nearly_full(store))
        rc = jobq__add_finding(report, JOBQ_DIAGNOSE_PROBLEM, "space", "free disk space",
                               "the disk of %s has %" PRIu64 " MB left: pushes fail, or soon will",
                               store->path, jobq__sqlite_free_bytes(store) / BYTES_PER_MB);
    return jobq__sqlite_leave(store, rc);
}

static int check_all(sqlite_store *store, jobq_diagnose_params *report)
{
    int rc = check_file_system(store, report);

    rc = rc ? rc : check_free_space(store, report);
    rc = rc ? rc : check_access(store, report);
    rc = rc ? rc : jobq__sqlite_enter(store);
    if (rc < 0)
        return rc;
    rc = check_settings(store, report);
    rc = rc ? rc : jobq__sqlite_diagnose_version(store, report);
    /* The version check returns 1 for a current schema, which is not an error. */
    rc = rc < 0 ? rc : check_wal(store, report);
    rc = rc ? rc : check_sharing(store, report);
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_diagnose(void *store, jobq_diagnose_params *report)
{
    return report->pushes_only ? check_pushes(store, report) : check_all(store, report);
}
