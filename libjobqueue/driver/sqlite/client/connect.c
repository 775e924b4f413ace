/* SPDX-License-Identifier: MIT
 *
 * A store's SQLite connection. The first call opens it, and a fork or a serious error closes it.
 */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "driver/sqlite/sql/queries/client/connect.sql.inc"
#include "driver/sqlite/sqlite.h"
#include "util/os/fork.h"
#include "util/os/lock_fd.h"
#include "util/rng.h"

/* A frame is one page in the WAL. */
enum {
    CHECKPOINT_FRAMES = 2000,
    RESERVE_CHECK_FRAMES = 64,
    FRAME_BYTES = 4096 /* with the default page size */
};

enum { OPEN_FLAGS = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE };

static pthread_mutex_t stores_lock = PTHREAD_MUTEX_INITIALIZER;
static sqlite_store *open_stores;
static pthread_once_t fork_once = PTHREAD_ONCE_INIT;
static bool is_forking; /* atomic; gives a fork priority over threads that start new calls */

/* ---- checkpoints ----------------------------------------------------------------------------- */

/* Whether the WAL has half the size of the free space. A checkpoint at this point stops the WAL's
 * growth while the database still has room for the pages that are copied into it. */
static bool is_wal_filling_disk(const sqlite_store *store, int frames)
{
    return (uint64_t)frames * FRAME_BYTES >= jobq__sqlite_free_bytes(store) / 2;
}

/* SQLite calls this after each commit, in place of its automatic checkpoint. A checkpoint delays
 * the commit that triggers it. Transactions that should be fast, such as pushes and reservations,
 * therefore set defer_checkpoint, which normally leaves it to a worker that acknowledges jobs. */
static int checkpoint_if_needed(void *user_data, sqlite3 *db, const char *name, int frames)
{
    sqlite_store *store = user_data;
    const int max_frames = store->defer_checkpoint ? 2 * CHECKPOINT_FRAMES : CHECKPOINT_FRAMES;

    store->wal_frames = frames; /* for grow_reserve_file_if_due */
    if (frames >= max_frames || is_wal_filling_disk(store, frames))
        sqlite3_wal_checkpoint_v2(db, name, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    return SQLITE_OK; /* the commit succeeded; a failed checkpoint is retried later */
}

static void enable_checkpoints(sqlite_store *store)
{
    sqlite3_wal_hook(store->db, checkpoint_if_needed, store);
}

/* ---- opening and closing --------------------------------------------------------------------- */

/* SQLite's busy handler. It sleeps for a random time, so that waiting processes do not retry in
 * step. Returns 1 to try again, or 0 at the call's deadline. */
static int wait_for_lock(void *user_data, int attempts)
{
    enum { MIN_DELAY_US = 300, EARLY_JITTER_US = 900, LATE_JITTER_US = 4700, EARLY_ATTEMPTS = 100 };
    const sqlite_store *store = user_data;
    const int64_t left_us = store->deadline_us - jobq__clock_mono_us();
    const int jitter_us = attempts < EARLY_ATTEMPTS ? EARLY_JITTER_US : LATE_JITTER_US;
    int64_t delay_us;

    if (left_us <= 0)
        return 0;
    delay_us = jobq__min(MIN_DELAY_US + (int64_t)(jobq__rng_unit() * jitter_us), left_us);
    nanosleep(&(struct timespec){.tv_nsec = delay_us * 1000}, NULL);
    return 1;
}

/* The application may have created the file. It must be UTF-8, because strings are read as
 * bytes. */
static int check_encoding(sqlite_store *store)
{
    char encoding[16] = "";

    if (jobq__sqlite_select_once(store, SQL_GET_ENCODING, encoding, sizeof(encoding)) != SQLITE_OK)
        return jobq__sqlite_error(store, "opening the database");
    if (strcmp(encoding, "UTF-8") == 0)
        return 0;
    return jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                   "the database encoding is UTF-16 (allowed: UTF-8); "
                                   "use a separate file for the queue");
}

/* Switches to WAL mode. That needs an exclusive lock, for which SQLite does not always call the
 * busy handler, so this function retries by itself. */
static int enable_wal(sqlite_store *store)
{
    char mode[16] = "";

    for (int attempts = 0;; attempts++) {
        const int code =
            jobq__sqlite_select_once(store, SQL_ENABLE_WAL, mode, sizeof(mode)) & PRIMARY_CODE_MASK;
        const bool is_locked = code == SQLITE_BUSY || code == SQLITE_LOCKED;

        if (code == SQLITE_OK)
            break;
        if (!is_locked || !wait_for_lock(store, attempts))
            return jobq__sqlite_error(store, "opening the database");
    }
    if (strcmp(mode, "wal") == 0)
        return 0;
    return jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                   "cannot enable write-ahead logging; use a file on a local disk");
}

static int configure_and_ensure_schema(sqlite_store *store, bool may_migrate)
{
    int rc;

    sqlite3_extended_result_codes(store->db, 1);
    sqlite3_busy_handler(store->db, wait_for_lock, store);
    if (sqlite3_exec(store->db, SQL_CONFIGURE_CONNECTION, NULL, NULL, NULL) != SQLITE_OK)
        return jobq__sqlite_error(store, "opening the database");

    rc = check_encoding(store);
    rc = rc < 0 ? rc : enable_wal(store);
    if (rc < 0)
        return rc;

    enable_checkpoints(store);
    rc = jobq__sqlite_set_sync(store, store->full_sync);
    if (rc == 0)
        rc = jobq__sqlite_remember_inode(store);
    if (rc < 0)
        return rc;
    return may_migrate ? jobq__sqlite_migrate(store) : jobq__sqlite_check_schema(store);
}

/* Creating or migrating the schema needs the write lock. The application's own open transaction may
 * be what blocks it, so the message explains how to avoid that. */
static int setup_locked_error(const sqlite_store *store)
{
    struct jobq_error cause;

    jobq__error_save(&cause);
    return jobq__error_set_driver(
        JOBQ_EBUSY, JOBQ__RETRYABLE, "sqlite", cause.native,
        "sqlite: %s: cannot create or migrate the schema: the database is locked; if this "
        "program's own transaction holds the lock, migrate before it begins "
        "(`jobqueue migrate`, Queue::migrate(), Queue.migrate())",
        store->path);
}

static int connect_to_file(sqlite_store *store, bool may_migrate)
{
    int rc = jobq__sqlite_prepare_file(store, may_migrate);

    if (rc < 0)
        return rc;
    jobq__sqlite_free_reserved_space_if_low(store);
    if (sqlite3_open_v2(store->path, &store->db, OPEN_FLAGS, jobq__sqlite_vfs()))
        rc = jobq__sqlite_error(store, "opening the database");
    else
        rc = configure_and_ensure_schema(store, may_migrate);
    return rc == JOBQ_EBUSY ? setup_locked_error(store) : rc;
}

static int create_in_memory(sqlite_store *store)
{
    if (sqlite3_open_v2(store->path, &store->db, OPEN_FLAGS, NULL) ||
        sqlite3_extended_result_codes(store->db, 1) ||
        sqlite3_exec(store->db, SQL_CONFIGURE_CONNECTION, NULL, NULL, NULL))
        return jobq__sqlite_error(store, "opening the database");
    return jobq__sqlite_migrate(store);
}

/* Suppose that someone has renamed jobs.db to old.db and restored a backup as jobs.db. SQLite would
 * apply the old jobs.db-wal to the backup and corrupt it. This function copies the WAL's content to
 * old.db (a checkpoint) and deletes the WAL.
 *
 * The connection must still be open: the WAL is recognized as the old file's by a lock that the
 * connection holds (jobq__sqlite_is_shm_of_other_file). */
static void remove_wal_of_replaced_file(sqlite_store *store)
{
    sqlite3_wal_checkpoint_v2(store->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    jobq__sqlite_remove_orphaned_wal(store);
}

static void disconnect(sqlite_store *store)
{
    jobq__sqlite_finalize_statements(store);
    if (store->db && store->inode && !jobq__sqlite_is_same_file(store))
        remove_wal_of_replaced_file(store);

    sqlite3_close(store->db);
    store->schema_cookie = 0;
    store->polled_data_version = -1;
    store->db = NULL;
    store->broken = false;
    store->queue_cache_insertions = 0;
}

static int open_connection(sqlite_store *store, bool force_migration)
{
    const bool may_migrate = store->config->migrate || force_migration;
    const int rc = store->in_memory ? create_in_memory(store) : connect_to_file(store, may_migrate);

    if (rc < 0)
        disconnect(store);
    return rc;
}

/* ---- forks ----------------------------------------------------------------------------------- */

/* Closes all connections to SQLite files before the process forks. Both processes reconnect on
 * their next call.
 *
 * SQLite records its file locks in process memory, so a child that inherited an open connection
 * would see locks that are never released. A memory store has no file, and stays connected. */

/* Takes exclusive use of the store. A store serves one call at a time, so the only competitor of a
 * call is a fork in another thread, and a sleeping spin lock is enough. */
static void lock_store(sqlite_store *store, bool for_fork)
{
    const struct timespec pause = {.tv_nsec = 100000};

    while ((!for_fork && __atomic_load_n(&is_forking, __ATOMIC_RELAXED)) ||
           __atomic_exchange_n(&store->in_use, 1, __ATOMIC_ACQUIRE))
        nanosleep(&pause, NULL);
}

static void unlock_store(sqlite_store *store)
{
    __atomic_store_n(&store->in_use, 0, __ATOMIC_RELEASE);
}

/* Waits for calls in other threads (each is bounded by read_timeout), and closes every file. */
static void before_fork(void)
{
    pthread_mutex_lock(&stores_lock);
    __atomic_store_n(&is_forking, true, __ATOMIC_RELAXED);
    for (sqlite_store *store = open_stores; store; store = store->next) {
        lock_store(store, /* for_fork */ true);
        if (store->in_memory)
            continue;
        /* Closing the last connection normally runs a checkpoint, which would delay the fork. */
        if (store->db)
            sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        disconnect(store);
    }
}

static void after_fork(void)
{
    for (sqlite_store *store = open_stores; store; store = store->next)
        unlock_store(store);
    __atomic_store_n(&is_forking, false, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&stores_lock);
}

static void install_fork_handlers(void)
{
    jobq__lock_fd_init(); /* a child also closes the descriptors that are kept for file locks */
    jobq__fork_register(before_fork, after_fork);
}

void jobq__sqlite_register(sqlite_store *store)
{
    pthread_once(&fork_once, install_fork_handlers);
    pthread_mutex_lock(&stores_lock);
    store->next = open_stores;
    store->link = &open_stores;
    if (open_stores)
        open_stores->link = &store->next;
    open_stores = store;
    pthread_mutex_unlock(&stores_lock);
}

void jobq__sqlite_unregister(sqlite_store *store)
{
    lock_store(store, /* for_fork */ false);
    disconnect(store);
    unlock_store(store);
    pthread_mutex_lock(&stores_lock);
    *store->link = store->next;
    if (store->next)
        store->next->link = store->link;
    pthread_mutex_unlock(&stores_lock);
}

/* ---- the start and end of a call ------------------------------------------------------------- */

/* A checkpoint makes the WAL's space reusable. It normally follows a commit, but on a full disk no
 * commit succeeds. */
static void checkpoint_if_disk_full(sqlite_store *store)
{
    if (store->disk_full && store->db)
        sqlite3_wal_checkpoint_v2(store->db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    store->disk_full = false;
}

/* The reserve file must grow with the database. To save system calls, its size is checked only when
 * the WAL has grown or shrunk by RESERVE_CHECK_FRAMES since the last check. */
static void grow_reserve_file_if_due(sqlite_store *store)
{
    if (abs(store->wal_frames - store->reserve_checked_frames) < RESERVE_CHECK_FRAMES)
        return;
    store->reserve_checked_frames = store->wal_frames;
    jobq__sqlite_grow_reserve_file(store);
}

/* Makes the check due after a new connection's first commit. Until then both numbers are -64, so it
 * is not due. The commit sets wal_frames to the real length, which is at least 64 more. */
static void reset_reserve_check(sqlite_store *store)
{
    store->wal_frames = -RESERVE_CHECK_FRAMES;
    store->reserve_checked_frames = store->wal_frames;
}

/* Locks the store, sets the call's deadline and connects if necessary. After an error the store is
 * unlocked again. With `force_migration`, the file and the tables are created even if automatic
 * migration is off. */
static int enter(sqlite_store *store, bool force_migration)
{
    int rc = 0;

    lock_store(store, /* for_fork */ false);
    store->deadline_us = jobq__clock_mono_us() + store->timeout_ms * 1000;
    if (!store->db) {
        reset_reserve_check(store);
        rc = open_connection(store, force_migration);
    } else if (!jobq__sqlite_is_same_file(store)) { /* writes would succeed and then be lost */
        rc = jobq__sqlite_file_replaced_error(store, SQLITE_OK);
    }
    if (rc < 0)
        return jobq__sqlite_leave(store, rc);
    /* Statistics from an application's ANALYZE would make the query planner scan tables. */
    jobq__sqlite_discard_statistics(store);
    return 0;
}

int jobq__sqlite_enter(sqlite_store *store)
{
    return enter(store, /* force_migration */ false);
}

static void disconnect_keeping_error(sqlite_store *store)
{
    struct jobq_error saved;

    jobq__error_save(&saved);
    disconnect(store);
    jobq__error_restore(&saved);
}

int jobq__sqlite_leave(sqlite_store *store, int rc)
{
    checkpoint_if_disk_full(store);
    if (rc == 0 && store->db)
        grow_reserve_file_if_due(store);
    if (store->broken && !store->in_memory)
        disconnect_keeping_error(store); /* the next call reconnects */
    unlock_store(store);
    return rc;
}

int jobq__sqlite_enter_transaction(sqlite_store *store)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    jobq__sqlite_checkpoint_if_space_low(store);
    rc = jobq__sqlite_begin(store);
    return rc < 0 ? jobq__sqlite_leave(store, rc) : 0;
}

int jobq__sqlite_leave_transaction(sqlite_store *store, int rc)
{
    return jobq__sqlite_leave(store, jobq__sqlite_end_transaction(store, rc));
}

/* ---- operations that need only the connection ------------------------------------------------ */

int jobq__sqlite_schema(void *handle)
{
    sqlite_store *store = handle;
    const bool is_automatic = store->config->migrate; /* `jobqueue migrate` turns the option off */
    int rc = enter(store, /* force_migration */ true);

    if (rc < 0)
        return rc;
    rc = jobq__sqlite_migrate(store);
    if (rc == 0 && !is_automatic && !store->in_memory)
        rc = jobq__sqlite_check_writable(store);
    return jobq__sqlite_leave(store, rc);
}

int jobq__sqlite_schema_version(void *store, int64_t *version_out)
{
    const int rc = jobq__sqlite_enter(store);

    return rc < 0 ? rc : jobq__sqlite_leave(store, jobq__sqlite_read_version(store, version_out));
}

int jobq__sqlite_now(void *store, int64_t *now_ms_out)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    /* Read from the database, because ping uses this operation to check the store. */
    rc = jobq__sqlite_execute(store, SQL_PING, NO_ARGS);
    if (rc == 0)
        *now_ms_out = jobq__sqlite_clock_ms(store);
    return jobq__sqlite_leave(store, rc);
}

/* Returns whether the connection may stay open between web requests. Frameworks reset their
 * database by truncating the file (Laravel's migrate:fresh). That fails if an idle connection keeps
 * the WAL open. The connection therefore stays open only if the file has none of the application's
 * tables. */
bool jobq__sqlite_can_persist(void *handle)
{
    sqlite_store *store = handle;
    char count[16] = ""; /* as text; stays empty without a connection or after an error */

    lock_store(store, /* for_fork */ false);
    if (store->db)
        jobq__sqlite_select_once(store, SQL_COUNT_APPLICATION_TABLES, count, sizeof(count));
    unlock_store(store);
    return strcmp(count, "0") == 0;
}
