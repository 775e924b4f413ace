/* SPDX-License-Identifier: MIT
 *
 * Creates the database file with a safe mode, and checks that it is on a local file system and has
 * not been replaced. The checks never open the file directly, because closing a descriptor of it
 * would release the process's POSIX locks on it.
 */
#include <errno.h>
#include <fcntl.h>
#include <jobqueue/sys/array.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "driver/sqlite/sqlite.h"
#include "util/os/platform.h"
#include "util/str.h"

/* WAL mode needs working locks and shared memory, which rules out network file systems. */
static const char network_advice[] =
    "move the file to a local disk, or use a database server: network file systems lack reliable "
    "locks and shared memory";
static const char memory_advice[] = "move the file to a disk if jobs must survive a reboot";
static const sqlite_file_system file_systems[] = {
    {"NFS", network_advice, 0x6969, JOBQ_DIAGNOSE_PROBLEM},
    {"SMB", network_advice, 0x517b, JOBQ_DIAGNOSE_PROBLEM},
    {"CIFS", network_advice, 0xff534d42, JOBQ_DIAGNOSE_PROBLEM},
    {"SMB", network_advice, 0xfe534d42, JOBQ_DIAGNOSE_PROBLEM},
    {"AFS", network_advice, 0x5346414f, JOBQ_DIAGNOSE_PROBLEM},
    {"9p", network_advice, 0x01021997, JOBQ_DIAGNOSE_PROBLEM},
    {"Coda", network_advice, 0x73757245, JOBQ_DIAGNOSE_PROBLEM},
    {"Lustre", network_advice, 0x0bd00bd0, JOBQ_DIAGNOSE_PROBLEM},
    {"Ceph", network_advice, 0x00c36400, JOBQ_DIAGNOSE_PROBLEM},
    {"GFS2", network_advice, 0x01161970, JOBQ_DIAGNOSE_PROBLEM},
    {"GPFS", network_advice, 0x47504653, JOBQ_DIAGNOSE_PROBLEM},
    {"FUSE", "check that this file system is local and supports locks and shared memory",
     0x65735546, JOBQ_DIAGNOSE_NOTE},
    {"tmpfs", memory_advice, 0x01021994, JOBQ_DIAGNOSE_NOTE},
    {"ramfs", memory_advice, 0x858458f6, JOBQ_DIAGNOSE_NOTE},
    {"overlayfs", "put the file on a volume, or the jobs are deleted with the container",
     0x794c7630, JOBQ_DIAGNOSE_NOTE},
    {"ext4", NULL, 0xef53, JOBQ_DIAGNOSE_OK},
    {"XFS", NULL, 0x58465342, JOBQ_DIAGNOSE_OK},
    {"Btrfs", NULL, 0x9123683e, JOBQ_DIAGNOSE_OK},
    {"ZFS", NULL, 0x2fc12fc1, JOBQ_DIAGNOSE_OK}};

int jobq__sqlite_file_error(int code, int flags, int native, const sqlite_store *store,
                            const char *problem)
{
    return jobq__error_set_driver(code, flags, "sqlite", native, "sqlite: %s: %s", store->path,
                                  problem);
}

/* The length of a path up to and including its last slash. */
static size_t measure_directory(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? (size_t)(slash - path) + 1 : 0;
}

/* If `path` is a symbolic link, replaces it with its target and returns true. realpath() would fail
 * for a target that does not exist yet. A link that the system refuses to follow, such as a loop or
 * another user's link in /tmp, is left for the caller's next use of the path to report. */
static bool follow_link(char path[PATH_SIZE])
{
    char target[PATH_SIZE];
    const ssize_t n = readlink(path, target, sizeof(target));
    const size_t start = n > 0 && target[0] == '/' ? 0 : measure_directory(path);
    struct stat st;

    if (n <= 0 || start + (size_t)n > MAX_PATH_LENGTH || (stat(path, &st) != 0 && errno != ENOENT))
        return false;
    memcpy(path + start, target, (size_t)n);
    path[start + (size_t)n] = '\0';
    return true;
}

/* SQLite puts the -wal and -shm files beside the target of a link. */
void jobq__sqlite_set_paths(sqlite_store *store)
{
    jobq__format(store->path, PATH_SIZE, "%s", (const char *)store->config->path.p);
    while (!store->in_memory && follow_link(store->path))
        continue;
    jobq__format(store->directory, PATH_SIZE, "%.*s", (int)measure_directory(store->path),
                 store->path);
    jobq__format(store->wal_path, PATH_SIZE, "%s-wal", store->path);
    jobq__format(store->shm_path, PATH_SIZE, "%s-shm", store->path);
    jobq__format(store->reserve_path, PATH_SIZE, "%s-reserve", store->path);
}

const sqlite_file_system *jobq__sqlite_file_system(const sqlite_store *store)
{
    static const sqlite_file_system other = {NULL, NULL, 0, JOBQ_DIAGNOSE_OK};
    uint32_t type;

    if (jobq__os_file_system_type(store->directory, &type) != 0)
        return NULL;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(file_systems); i++)
        if (file_systems[i].magic == type)
            return &file_systems[i];
    return &other;
}

uint64_t jobq__sqlite_free_bytes(const sqlite_store *store)
{
    struct statvfs fs;

    if (store->in_memory || statvfs(store->directory, &fs) != 0 || fs.f_blocks == 0)
        return UINT64_MAX;
    return (uint64_t)fs.f_bavail * fs.f_frsize;
}

static int check_file_system(const sqlite_store *store)
{
    const sqlite_file_system *fs_type = jobq__sqlite_file_system(store);

    if (!fs_type) {
        /* A wrong path is fatal, because waiting will not help. */
        bool missing = errno == ENOENT || errno == ENOTDIR;

        return jobq__sqlite_file_error(JOBQ_ECONNECT, missing ? JOBQ__FATAL : JOBQ__RETRYABLE,
                                       errno, store,
                                       missing ? "the directory does not exist" : strerror(errno));
    }
    if (fs_type->severity == JOBQ_DIAGNOSE_PROBLEM)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "sqlite", 0,
            "sqlite: %s is on a network file system (%s), where SQLite's locks are not safe; "
            "use a local disk or a database server",
            store->path, fs_type->name);
    return 0;
}

/* Whoever can write to the directory could replace the file anyway, unless the directory is sticky,
 * as /tmp is. */
mode_t jobq__sqlite_mode_for_directory_writers(const sqlite_store *store, gid_t *group_out)
{
    struct stat directory;
    mode_t writers;

    if (stat(store->directory, &directory) != 0 || (directory.st_mode & S_ISVTX))
        return 0;
    if (group_out)
        *group_out = directory.st_gid;
    writers = directory.st_mode & (S_IWGRP | S_IWOTH);
    return writers | writers << 1; /* the read bit is above the write bit */
}

/* Creates the file before SQLite does, to control its mode. The -wal and -shm files inherit it. */
static int create_file(const sqlite_store *store)
{
    int fd = open(store->path, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    struct stat directory;
    mode_t shared;
    gid_t group;

    if (fd < 0)
        return errno == EEXIST ? 0
                               : jobq__sqlite_file_error(JOBQ_ECONNECT, JOBQ__RETRYABLE, errno,
                                                         store, strerror(errno));
    /* Share the file with those who can write to the directory. Setting the group's bits also
     * enables ACL entries that the file has inherited. A failure is harmless. */
    shared = jobq__sqlite_mode_for_directory_writers(store, &group);
    if (shared != 0) {
        (void)!fchown(fd, (uid_t)-1, group);
        fchmod(fd, 0600 | shared);
    }

    /* In a container, root often runs the migrations for the user that owns the directory. */
    if (geteuid() == 0 && stat(store->directory, &directory) == 0)
        (void)!fchown(fd, directory.st_uid, (gid_t)-1);
    close(fd); /* safe: the file is new, so this process has no locks on it */
    return 0;
}

static bool has_access(const char *path, int mode)
{
    return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
}

static bool would_create_wal(const sqlite_store *store)
{
    return !has_access(store->wal_path, F_OK) && has_access(store->directory, W_OK);
}

/* Rejects a read-only user who would create the -wal and -shm files. They would belong to that user
 * and prevent the database's owner from writing. */
static int reject_read_only_user(const sqlite_store *store)
{
    const bool is_read_only = !has_access(store->path, W_OK) && has_access(store->path, R_OK);

    if (!is_read_only || !would_create_wal(store))
        return 0;
    return jobq__sqlite_file_error(JOBQ_EIO, 0, EACCES, store,
                                   "the file is read-only for this user");
}

int jobq__sqlite_check_writable(const sqlite_store *store)
{
    if (has_access(store->path, W_OK) && has_access(store->wal_path, W_OK) &&
        has_access(store->shm_path, W_OK))
        return 0;
    return jobq__sqlite_file_error(JOBQ_EIO, 0, EACCES, store,
                                   "the file or its -wal or -shm file is read-only for this user");
}

/* Whether the -wal and -shm files are left over from a deleted, emptied or replaced database. */
static bool has_orphaned_wal(const sqlite_store *store)
{
    struct stat st;

    if (!has_access(store->shm_path, F_OK))
        return false;
    if (stat(store->path, &st) != 0)
        return errno == ENOENT;
    return st.st_size == 0 || jobq__sqlite_is_shm_of_other_file(store, st.st_ino);
}

/* SQLite finds the -wal and -shm files by name, so it would apply those of the old database to the
 * new one and corrupt it.
 *
 * The check is repeated under a lock on the directory, because another process may have just
 * cleaned up and created the new database's files, which must not be deleted. */
void jobq__sqlite_remove_orphaned_wal(const sqlite_store *store)
{
    int fd;

    if (!has_orphaned_wal(store))
        return;
    fd = open(store->directory, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (flock(fd, LOCK_EX) == 0 && has_orphaned_wal(store)) {
        unlink(store->wal_path);
        unlink(store->shm_path);
    }
    close(fd);
}

/* Whoever writes sqlite:///app.db or sqlite:///./app.db almost always means a relative path. In a
 * container, root could create the file, and the jobs would be outside the application's volume. */
static int reject_new_file_in_root(const sqlite_store *store)
{
    const char *name = store->path + strlen(store->directory);
    struct stat directory, root;

    if (!store->config->path_looks_relative || has_access(store->path, F_OK) ||
        stat(store->directory, &directory) != 0 || stat("/", &root) != 0)
        return 0;
    if (directory.st_dev != root.st_dev || directory.st_ino != root.st_ino)
        return 0;
    return jobq__error_set_driver(
        JOBQ_ECONF, JOBQ__FATAL, "sqlite", 0,
        "sqlite: cannot create /%s: the path in sqlite:///PATH is absolute; write sqlite:%s for a "
        "relative path, or sqlite:/%s if the file belongs in the root directory",
        name, name, name);
}

int jobq__sqlite_prepare_file(sqlite_store *store, bool create)
{
    struct stat st;
    int rc;

    if (!JOBQ__HAS_FD_LOCKS)
        return jobq__sqlite_file_error(
            JOBQ_ECONF, JOBQ__FATAL, 0, store,
            "this system has no open file description locks, so another copy of SQLite in the "
            "process could corrupt the file; use Redis, PostgreSQL or MariaDB");
    jobq__sqlite_set_paths(store); /* a link may have changed since the last connection */
    rc = check_file_system(store);
    if (rc == 0)
        rc = reject_new_file_in_root(store);
    if (rc < 0)
        return rc;

    /* Delete nothing if this call is about to fail because the database is missing. */
    if (create || has_access(store->path, F_OK))
        jobq__sqlite_remove_orphaned_wal(store);
    if (stat(store->path, &st) != 0) {
        if (errno != ENOENT)
            return jobq__sqlite_file_error(JOBQ_ECONNECT, JOBQ__RETRYABLE, errno, store,
                                           strerror(errno));
        if (!create)
            return jobq__sqlite_file_error(
                JOBQ_ECONF, JOBQ__FATAL, 0, store,
                "the file does not exist (run `jobqueue migrate`, or set migrate=true)");
        return create_file(store);
    }
    if (!S_ISREG(st.st_mode))
        return jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                       S_ISDIR(st.st_mode) ? "is a directory, not a file"
                                                           : "is not a regular file");
    return reject_read_only_user(store);
}

bool jobq__sqlite_is_same_file(const sqlite_store *store)
{
    struct stat st;

    if (store->in_memory)
        return true;
    return stat(store->config->path.p, &st) == 0 && st.st_dev == store->device &&
           st.st_ino == store->inode;
}

int jobq__sqlite_remember_inode(sqlite_store *store)
{
    struct stat st;

    if (stat(store->path, &st) != 0)
        return jobq__sqlite_file_error(JOBQ_ECONNECT, JOBQ__RETRYABLE, errno, store,
                                       strerror(errno));
    store->device = st.st_dev;
    store->inode = st.st_ino;
    return 0;
}
