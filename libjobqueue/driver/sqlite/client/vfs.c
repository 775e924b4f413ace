/* SPDX-License-Identifier: MIT
 *
 * A VFS (SQLite's file access layer) that is safe beside another copy of SQLite in the same
 * process, such as the one in a statically linked interpreter.
 *
 * The default VFS uses POSIX locks, so two copies ignore and release each other's locks and corrupt
 * the database (https://sqlite.org/howtocorrupt.html, section 2.2). This VFS locks the same bytes
 * with open file description locks (util/os/lock_fd.h), so every other connection sees this one as
 * if it were in another process. It handles the two files that are locked: the database and its
 * -shm file. The default VFS handles the others. The protocol is in
 * https://sqlite.org/lockingv3.html and walformat.html.
 *
 * Its locks also keep checkpoints safe from a race in SQLite (see "locks of the -shm file").
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "driver/sqlite/sqlite.h"
#include "util/os/fd.h"
#include "util/os/lock_fd.h"
#include "util/os/platform.h"

enum {
    /* Lock offsets in the database file, as SQLite's file format defines them. */
    PENDING_BYTE = 0x40000000,
    RESERVED_BYTE = PENDING_BYTE + 1,
    SHARED_START = PENDING_BYTE + 2,
    SHARED_LENGTH = 510,
    /* Lock offsets in the -shm file. Every connection keeps a read lock on SHM_IN_USE_BYTE. */
    SHM_LOCKS_START = 120,
    SHM_IN_USE_BYTE = SHM_LOCKS_START + SQLITE_SHM_NLOCK,
    /* A range that SQLite does not use. Each connection of this VFS locks one byte in it, which
     * identifies its database (inode_lock_offset). */
    SHM_INODE_LOCKS_START = 0x40000000,
    SHM_INODE_LOCKS_LENGTH = 0x3ffffff0,
    BLOCK_BYTES = 4096
};

/* The numbers of locks in the -shm file, counted from SHM_LOCKS_START. */
enum { CHECKPOINT_LOCK = 1, READ_LOCK_0 = 3, READ_LOCK_1 = 4 };

typedef struct {
    sqlite3_file base;
    const char *path; /* owned by SQLite */
    int fd, lock_level;
    int shm_fd; /* -1 if not open */
    bool shm_read_only;
    bool shm_attached; /* this connection has locked SHM_IN_USE_BYTE and its inode's byte */
    char **chunks;     /* consecutive mappings of the -shm file */
    size_t chunk_count, chunk_size;
    bool is_checkpointing;    /* SQLite holds CHECKPOINT_LOCK */
    bool blocks_checkpoints;  /* this VFS holds it, while SQLite resets the WAL */
    uint64_t checkpoint_salt; /* the WAL's salt when the checkpoint began */
} database_file;

static sqlite3_vfs vfs, *default_vfs;

static database_file *file_of(sqlite3_file *base)
{
    return (database_file *)base;
}

/* ---- input and output ------------------------------------------------------------------------ */

static int file_read(sqlite3_file *base, void *buffer, int size, sqlite3_int64 offset)
{
    for (ssize_t done = 0; done < size;) {
        char *rest = (char *)buffer + done;
        const ssize_t n = pread(file_of(base)->fd, rest, (size_t)(size - done), offset + done);

        if (n > 0) {
            done += n;
        } else if (n == 0) {
            memset(rest, 0, (size_t)(size - done)); /* SQLite relies on this */
            return SQLITE_IOERR_SHORT_READ;
        } else if (errno != EINTR) {
            return SQLITE_IOERR_READ;
        }
    }
    return SQLITE_OK;
}

static int write_all(int fd, const char *buffer, int size, off_t offset)
{
    for (ssize_t done = 0; done < size;) {
        const ssize_t n = pwrite(fd, buffer + done, (size_t)(size - done), offset + done);

        if (n > 0)
            done += n;
        else if (n == 0 || errno == ENOSPC)
            return SQLITE_FULL;
        else if (errno != EINTR)
            return SQLITE_IOERR_WRITE;
    }
    return SQLITE_OK;
}

static int file_write(sqlite3_file *base, const void *buffer, int size, sqlite3_int64 offset)
{
    return write_all(file_of(base)->fd, buffer, size, offset);
}

static int file_truncate(sqlite3_file *base, sqlite3_int64 size)
{
    return ftruncate(file_of(base)->fd, size) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
}

static int file_sync(sqlite3_file *base, int flags)
{
    (void)flags;
    return jobq__os_sync_data(file_of(base)->fd) == 0 ? SQLITE_OK : SQLITE_IOERR_FSYNC;
}

static int file_size(sqlite3_file *base, sqlite3_int64 *size_out)
{
    struct stat st;

    if (fstat(file_of(base)->fd, &st) != 0)
        return SQLITE_IOERR_FSTAT;
    *size_out = st.st_size;
    return SQLITE_OK;
}

/* SQLite asks whether the file was replaced, so that it does not delete the new file's WAL. */
static int file_control(sqlite3_file *base, int operation, void *argument)
{
    const database_file *file = file_of(base);
    struct stat st;

    if (operation != SQLITE_FCNTL_HAS_MOVED)
        return SQLITE_NOTFOUND;
    *(int *)argument = stat(file->path, &st) != 0 ||
                       !jobq__fd_is(file->fd, &(jobq__fd_identity){st.st_dev, st.st_ino});
    return SQLITE_OK;
}

static int file_sector_size(sqlite3_file *base)
{
    (void)base;
    return BLOCK_BYTES;
}

static int file_characteristics(sqlite3_file *base)
{
    (void)base;
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE; /* as the default VFS */
}

/* ---- database locks -------------------------------------------------------------------------- */

static int set_lock(int fd, int type, off_t start, off_t length)
{
    if (jobq__lock_fd_set(fd, type, start, length) == 0)
        return SQLITE_OK;
    return errno == EAGAIN || errno == EACCES || errno == EINTR ? SQLITE_BUSY : SQLITE_IOERR_LOCK;
}

/* A reader locks the pending byte only briefly. That fails while a writer is waiting. */
static int lock_shared(const database_file *file)
{
    int code = set_lock(file->fd, F_RDLCK, PENDING_BYTE, 1);

    if (code != SQLITE_OK)
        return code;
    code = set_lock(file->fd, F_RDLCK, SHARED_START, SHARED_LENGTH);
    set_lock(file->fd, F_UNLCK, PENDING_BYTE, 1);
    return code;
}

/* A writer keeps the pending byte even if readers still hold the shared range. No new reader can
 * then start, so a later attempt will succeed. */
static int lock_exclusive(database_file *file)
{
    const int code = set_lock(file->fd, F_WRLCK, PENDING_BYTE, 1);

    if (code != SQLITE_OK)
        return code;
    file->lock_level = SQLITE_LOCK_PENDING;
    return set_lock(file->fd, F_WRLCK, SHARED_START, SHARED_LENGTH);
}

/* Raises the lock to `level`. SQLite's levels ascend: NONE, SHARED (reading), RESERVED (about to
 * write), PENDING (waiting for readers; never requested) and EXCLUSIVE (writing). */
static int file_lock(sqlite3_file *base, int level)
{
    database_file *file = file_of(base);
    int code;

    if (level <= file->lock_level)
        return SQLITE_OK;

    if (level == SQLITE_LOCK_SHARED)
        code = lock_shared(file);
    else if (level == SQLITE_LOCK_RESERVED)
        code = set_lock(file->fd, F_WRLCK, RESERVED_BYTE, 1);
    else
        code = lock_exclusive(file);
    if (code == SQLITE_OK)
        file->lock_level = level;
    return code;
}

/* Lowers the lock to SHARED or NONE, and releases the pending and reserved bytes. */
static int file_unlock(sqlite3_file *base, int level)
{
    database_file *file = file_of(base);
    const int type = level == SQLITE_LOCK_SHARED ? F_RDLCK : F_UNLCK;

    if (level >= file->lock_level)
        return SQLITE_OK;
    if (set_lock(file->fd, type, SHARED_START, SHARED_LENGTH) != SQLITE_OK ||
        set_lock(file->fd, F_UNLCK, PENDING_BYTE, SHARED_START - PENDING_BYTE) != SQLITE_OK)
        return SQLITE_IOERR_UNLOCK;
    file->lock_level = level;
    return SQLITE_OK;
}

static int file_check_reserved(sqlite3_file *base, int *reserved_out)
{
    const database_file *file = file_of(base);
    const int other_lock = jobq__lock_fd_test(file->fd, RESERVED_BYTE, 1);

    *reserved_out = file->lock_level >= SQLITE_LOCK_RESERVED || other_lock != F_UNLCK;
    return other_lock < 0 ? SQLITE_IOERR_CHECKRESERVEDLOCK : SQLITE_OK;
}

/* ---- the -shm file --------------------------------------------------------------------------- */

static int shm_close(sqlite3_file *base, int delete_file)
{
    database_file *file = file_of(base);
    char path[PATH_MAX];

    if (file->shm_fd < 0)
        return SQLITE_OK;

    while (file->chunk_count > 0)
        munmap(file->chunks[--file->chunk_count], file->chunk_size);
    sqlite3_free(file->chunks);
    file->chunks = NULL;
    snprintf(path, sizeof(path), "%s-shm", file->path);
    if (delete_file)
        unlink(path);
    jobq__lock_fd_release(file->shm_fd);
    file->shm_fd = -1;
    file->shm_attached = false;
    return SQLITE_OK;
}

/* Opens the -shm file. A new one gets the permissions and the owner of the database. */
static int shm_open_file(database_file *file)
{
    struct stat database, shm;
    char path[PATH_MAX];

    if (fstat(file->fd, &database) != 0)
        return SQLITE_IOERR_FSTAT;

    snprintf(path, sizeof(path), "%s-shm", file->path);
    file->shm_fd = jobq__lock_fd_open(path, O_RDWR | O_CREAT | O_NOFOLLOW, database.st_mode & 0777);
    file->shm_read_only = file->shm_fd < 0;
    if (file->shm_read_only)
        file->shm_fd = jobq__lock_fd_open(path, O_RDONLY | O_NOFOLLOW, 0);
    if (file->shm_fd < 0)
        return SQLITE_CANTOPEN;
    if (fstat(file->shm_fd, &shm) == 0 && shm.st_size == 0) {
        fchmod(file->shm_fd, database.st_mode & 0777);
        (void)!fchown(file->shm_fd, geteuid() == 0 ? database.st_uid : (uid_t)-1, database.st_gid);
    }
    return SQLITE_OK;
}

/* Each connection locks a byte of the -shm file whose offset depends on its database's inode. If
 * the database is replaced, other processes can thus tell that the -shm file belongs to the old
 * one.
 *
 * The + 1 keeps the range before the byte from being empty. That range is tested below, and a
 * length of 0 would mean "to the end of the file". */
static off_t inode_lock_offset(ino_t database_inode)
{
    return SHM_INODE_LOCKS_START + 1 + (off_t)(database_inode % SHM_INODE_LOCKS_LENGTH);
}

/* Returns the type of another connection's lock on the range, F_UNLCK if there is none, or -1. */
static int test_lock(const char *path, off_t start, off_t length)
{
    const int fd = jobq__lock_fd_open(path, O_RDWR, 0);
    int type;

    if (fd < 0)
        return -1;
    type = jobq__lock_fd_test(fd, start, length);
    jobq__lock_fd_release(fd);
    return type;
}

/* True if a connection has locked the byte of another inode, and none has locked the current
 * database. The second condition is needed on file systems whose inode numbers differ between
 * processes. */
bool jobq__sqlite_is_shm_of_other_file(const sqlite_store *store, ino_t database_inode)
{
    const off_t own = inode_lock_offset(database_inode);
    const bool is_used_for_other_inode =
        test_lock(store->shm_path, SHM_INODE_LOCKS_START, own - SHM_INODE_LOCKS_START) == F_RDLCK ||
        test_lock(store->shm_path, own + 1, /* to the end */ 0) == F_RDLCK;

    return is_used_for_other_inode &&
           test_lock(store->path, SHARED_START, SHARED_LENGTH) == F_UNLCK;
}

static int shm_lock_inode_byte(const database_file *file)
{
    struct stat database;

    if (fstat(file->fd, &database) != 0)
        return SQLITE_IOERR_FSTAT;
    return set_lock(file->shm_fd, F_RDLCK, inode_lock_offset(database.st_ino), 1);
}

/* Marks the -shm file as in use. The first user empties it, because its content may be stale. */
static int shm_attach(const database_file *file)
{
    const int other_lock = jobq__lock_fd_test(file->shm_fd, SHM_IN_USE_BYTE, 1);

    if (other_lock < 0)
        return SQLITE_IOERR_LOCK;
    if (other_lock == F_WRLCK)
        return SQLITE_BUSY; /* another connection is emptying it; SQLite retries */
    if (other_lock == F_UNLCK) {
        const int code = file->shm_read_only ? SQLITE_READONLY_CANTINIT
                                             : set_lock(file->shm_fd, F_WRLCK, SHM_IN_USE_BYTE, 1);

        if (code != SQLITE_OK)
            return code;
        if (ftruncate(file->shm_fd, 0) != 0)
            return SQLITE_IOERR_SHMOPEN;
    }
    return set_lock(file->shm_fd, F_RDLCK, SHM_IN_USE_BYTE, 1);
}

/* Maps one more chunk. Returns SQLITE_DONE if the file is too short and `extend` is false. */
static int shm_map_chunk(database_file *file, bool extend)
{
    const off_t start = (off_t)(file->chunk_count * file->chunk_size);
    const off_t end = start + (off_t)file->chunk_size;
    const int protection = file->shm_read_only ? PROT_READ : PROT_READ | PROT_WRITE;
    char **chunks, *chunk;
    struct stat st;

    if (fstat(file->shm_fd, &st) != 0)
        return SQLITE_IOERR_SHMSIZE;
    if (st.st_size < end && !extend)
        return SQLITE_DONE;

    /* Allocate every new block now, by writing its last byte: on a full disk, writing to a mapped
     * hole raises SIGBUS. The `|` rounds up to the last byte of a block. */
    for (off_t last = st.st_size | (BLOCK_BYTES - 1); last < end; last += BLOCK_BYTES)
        if (write_all(file->shm_fd, "", 1, last) != SQLITE_OK)
            return SQLITE_IOERR_SHMSIZE;
    chunks = sqlite3_realloc64(file->chunks, (file->chunk_count + 1) * sizeof(*chunks));
    if (!chunks)
        return SQLITE_NOMEM;

    file->chunks = chunks;
    chunk = mmap(NULL, file->chunk_size, protection, MAP_SHARED, file->shm_fd, start);
    if (chunk == MAP_FAILED)
        return SQLITE_IOERR_SHMMAP;
    chunks[file->chunk_count++] = chunk;
    return SQLITE_OK;
}

/* Sets *out to the address of a region of the -shm file, which is opened on first use. *out is NULL
 * if the region does not exist and `extend` is false. mmap works in whole pages, so one mapping (a
 * chunk) holds several regions if a page is larger than a region. */
static int shm_map(sqlite3_file *base, int region, int size, int extend, void volatile **out)
{
    database_file *file = file_of(base);
    const size_t offset = (size_t)region * (size_t)size;
    const long page_size = sysconf(_SC_PAGESIZE);
    int code = file->shm_fd < 0 ? shm_open_file(file) : SQLITE_OK;

    *out = NULL;
    if (code == SQLITE_OK && !file->shm_attached) {
        code = shm_attach(file);
        if (code == SQLITE_OK)
            code = shm_lock_inode_byte(file);
    }
    if (code != SQLITE_OK)
        return code;

    file->shm_attached = true;
    file->chunk_size = (size_t)(page_size > size ? page_size : size);
    while (code == SQLITE_OK && file->chunk_count <= offset / file->chunk_size)
        code = shm_map_chunk(file, extend);
    if (code == SQLITE_OK)
        *out = file->chunks[offset / file->chunk_size] + offset % file->chunk_size;
    else if (code != SQLITE_DONE)
        return code;
    return file->shm_read_only ? SQLITE_READONLY : SQLITE_OK;
}

/* ---- locks of the -shm file ------------------------------------------------------------------ */

/* After a complete checkpoint, the next writer resets the WAL, which then fills from its start.
 * Before SQLite 3.51.3, another checkpoint that has just read the WAL's header does not notice
 * that. It marks the new pages as copied, and they are lost
 * (https://sqlite.org/wal.html#the_wal_reset_bug).
 *
 * One of the two connections may be the application's, without this VFS. Each side therefore
 * avoids the race by itself, by refusing a lock. SQLite takes that for a busy reader, and leaves
 * the checkpoint or the reset to a later commit. */

static int set_shm_lock(const database_file *file, int type, int first, int count)
{
    return set_lock(file->shm_fd, type, SHM_LOCKS_START + first, count);
}

/* Each reset changes the salt. */
static uint64_t read_wal_salt(const database_file *file)
{
    enum { SALT_OFFSET = 32 };

    return file->chunk_count ? *(volatile uint64_t *)(file->chunks[0] + SALT_OFFSET) : 0;
}

/* A checkpoint takes CHECKPOINT_LOCK before it reads the header. */
static int lock_for_checkpoint(database_file *file)
{
    const int code = set_shm_lock(file, F_WRLCK, CHECKPOINT_LOCK, 1);

    file->is_checkpointing = code == SQLITE_OK;
    file->checkpoint_salt = read_wal_salt(file);
    __sync_synchronize(); /* the salt must not be newer than the header that is read next */
    return code;
}

/* A checkpoint takes READ_LOCK_0 when it has found pages to copy. If they are real, no reset can
 * follow until it has copied them. */
static int lock_for_copying(const database_file *file)
{
    __sync_synchronize(); /* the salt must not be older than what the checkpoint has read */
    if (read_wal_salt(file) != file->checkpoint_salt)
        return SQLITE_BUSY;
    return set_shm_lock(file, F_WRLCK, READ_LOCK_0, 1);
}

/* A writer takes all read locks but the first while it resets the WAL. */
static int lock_for_reset(database_file *file, int count)
{
    int code = set_shm_lock(file, F_WRLCK, CHECKPOINT_LOCK, 1);

    if (code != SQLITE_OK)
        return code;
    code = set_shm_lock(file, F_WRLCK, READ_LOCK_1, count);
    if (code != SQLITE_OK)
        set_shm_lock(file, F_UNLCK, CHECKPOINT_LOCK, 1);
    file->blocks_checkpoints = code == SQLITE_OK;
    return code;
}

static int shm_unlock(database_file *file, int first, int count)
{
    if (first == CHECKPOINT_LOCK)
        file->is_checkpointing = false;
    if (first == READ_LOCK_1 && file->blocks_checkpoints) {
        file->blocks_checkpoints = false;
        set_shm_lock(file, F_UNLCK, CHECKPOINT_LOCK, 1);
    }
    return set_shm_lock(file, F_UNLCK, first, count);
}

static int shm_lock(sqlite3_file *base, int first, int count, int flags)
{
    database_file *file = file_of(base);

    if (flags & SQLITE_SHM_UNLOCK)
        return shm_unlock(file, first, count);
    if (flags & SQLITE_SHM_SHARED)
        return set_shm_lock(file, F_RDLCK, first, count);

    if (first == CHECKPOINT_LOCK && count == 1)
        return lock_for_checkpoint(file);
    if (first == READ_LOCK_0 && count == 1 && file->is_checkpointing)
        return lock_for_copying(file);
    if (first == READ_LOCK_1 && count > 1 && !file->is_checkpointing)
        return lock_for_reset(file, count);
    return set_shm_lock(file, F_WRLCK, first, count);
}

static void shm_barrier(sqlite3_file *base)
{
    (void)base;
    __sync_synchronize();
}

/* ---- opening and registration ---------------------------------------------------------------- */

static int file_close(sqlite3_file *base)
{
    shm_close(base, /* delete_file */ false);
    jobq__lock_fd_release(file_of(base)->fd);
    return SQLITE_OK;
}

static const sqlite3_io_methods methods = {
    .iVersion = 2,
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_unlock,
    .xCheckReservedLock = file_check_reserved,
    .xFileControl = file_control,
    .xSectorSize = file_sector_size,
    .xDeviceCharacteristics = file_characteristics,
    .xShmMap = shm_map,
    .xShmLock = shm_lock,
    .xShmBarrier = shm_barrier,
    .xShmUnmap = shm_close,
};

/* Opens the -wal file with the default VFS, and gives it the group of a group-writable database, so
 * that the other members can write it. SQLite itself does that only when it runs as root. */
static int open_wal(const char *path, sqlite3_file *base, int flags, int *flags_out)
{
    const int rc = default_vfs->xOpen(default_vfs, path, base, flags, flags_out);
    struct stat database;

    if (rc == SQLITE_OK && stat(sqlite3_filename_database(path), &database) == 0 &&
        (database.st_mode & S_IWGRP))
        (void)!lchown(path, (uid_t)-1, database.st_gid);
    return rc;
}

/* The database must exist: file.c creates it. */
static int vfs_open(sqlite3_vfs *self, const char *path, sqlite3_file *base, int flags,
                    int *flags_out)
{
    database_file *file = file_of(base);

    (void)self;
    if (path && (flags & SQLITE_OPEN_WAL))
        return open_wal(path, base, flags, flags_out);
    if (!path || !(flags & SQLITE_OPEN_MAIN_DB))
        return default_vfs->xOpen(default_vfs, path, base, flags, flags_out);

    *file = (database_file){.path = path, .fd = jobq__lock_fd_open(path, O_RDWR, 0), .shm_fd = -1};
    if (file->fd < 0) {
        file->fd = jobq__lock_fd_open(path, O_RDONLY, 0);
        flags = (flags & ~SQLITE_OPEN_READWRITE) | SQLITE_OPEN_READONLY;
    }
    if (file->fd < 0)
        return SQLITE_CANTOPEN;
    if (flags_out)
        *flags_out = flags;
    base->pMethods = &methods;
    return SQLITE_OK;
}

static const char vfs_name[] = "jobqueue";

static void register_vfs(void)
{
    default_vfs = sqlite3_vfs_find("unix");
    if (!default_vfs)
        return;
    vfs = *default_vfs;
    vfs.zName = vfs_name;
    vfs.xOpen = vfs_open;
    if (vfs.szOsFile < (int)sizeof(database_file))
        vfs.szOsFile = sizeof(database_file);
    sqlite3_vfs_register(&vfs, /* make_default */ false);
}

/* libsqlite3 may stay loaded after this library is unloaded. */
__attribute__((destructor)) static void unregister_vfs(void)
{
    if (default_vfs)
        sqlite3_vfs_unregister(&vfs);
}

const char *jobq__sqlite_vfs(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, register_vfs);
    return vfs_name;
}
