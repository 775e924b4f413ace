/* SPDX-License-Identifier: MIT
 *
 * Connection handling and the operation table. A connection is never open across a fork, because
 * the child would inherit SQLite's in-memory lock state without the locks.
 */
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "driver/sqlite/sqlite.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/lock_fd.h"
#include "util/rng.h"

enum { MIN_LIBRARY = 3035000, MAX_BATCH = 4096, CHECKPOINT_FRAMES = 2000 };
#define MAX_BODY ((size_t)64 << 20)

static const char pragmas[] = "PRAGMA cache_size=-4000;"
                              "PRAGMA temp_store=MEMORY;"
                              "PRAGMA secure_delete=OFF;"
                              "PRAGMA journal_size_limit=67108864;";

/* ---- forks ----------------------------------------------------------------------------------- */

static pthread_mutex_t stores_lock = PTHREAD_MUTEX_INITIALIZER;
static sqlite_store *stores;
static pthread_once_t fork_once = PTHREAD_ONCE_INIT;
static bool forking; /* atomic; gives a fork priority over threads that start new calls */

/* Takes exclusive use of the store. Only a call and a fork in another thread compete for it. */
static void claim(sqlite_store *store, bool for_fork)
{
    const struct timespec pause = {0, 100000};

    while ((!for_fork && __atomic_load_n(&forking, __ATOMIC_RELAXED)) ||
           __atomic_exchange_n(&store->busy, 1, __ATOMIC_ACQUIRE))
        nanosleep(&pause, NULL);
}

static void release(sqlite_store *store)
{
    __atomic_store_n(&store->busy, 0, __ATOMIC_RELEASE);
}

void jobq__sqlite_finalize_statements(sqlite_store *store)
{
    for (size_t i = 0; i < ST_COUNT; i++) {
        sqlite3_finalize(store->statements[i]);
        store->statements[i] = NULL;
    }
}

static void close_database(sqlite_store *store)
{
    jobq__sqlite_finalize_statements(store);
    sqlite3_close(store->db);
    store->schema_cookie = 0;
    store->db = NULL;
    store->broken = false;
    store->queue_count = 0;
}

/* SQLite records its file locks in process memory, so a child that inherited an open connection
 * would see locks that are never released. This waits for calls in other threads (each is bounded
 * by read_timeout) and closes every connection. Both processes reconnect on their next call. */
static void before_fork(void)
{
    pthread_mutex_lock(&stores_lock);
    __atomic_store_n(&forking, true, __ATOMIC_RELAXED);
    for (sqlite_store *store = stores; store; store = store->next) {
        claim(store, true);
        if (store->db)
            sqlite3_db_config(store->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
        close_database(store);
        if (!store->sleeping)
            jobq__sqlite_wait_close(store);
    }
}

static void after_fork(void)
{
    for (sqlite_store *store = stores; store; store = store->next)
        release(store);
    __atomic_store_n(&forking, false, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&stores_lock);
}

static void install_fork_handlers(void)
{
    jobq__lock_fd_init();
    jobq__fork_register(before_fork, after_fork);
}

static void register_store(sqlite_store *store)
{
    pthread_once(&fork_once, install_fork_handlers);
    pthread_mutex_lock(&stores_lock);
    store->next = stores;
    store->link = &stores;
    if (stores)
        stores->link = &store->next;
    stores = store;
    pthread_mutex_unlock(&stores_lock);
}

static void unregister_store(sqlite_store *store)
{
    pthread_mutex_lock(&stores_lock);
    *store->link = store->next;
    if (store->next)
        store->next->link = store->link;
    pthread_mutex_unlock(&stores_lock);
}

/* ---- the connection -------------------------------------------------------------------------- */

/* The busy handler. It sleeps for a random 0.3 to 1.2 ms, later up to 5 ms, until the deadline. */
static int wait_for_lock(void *payload, int count)
{
    const sqlite_store *store = payload;
    int64_t now_us = jobq__clock_mono_us(), delay_us;
    struct timespec delay = {0, 0};

    if (now_us >= store->deadline_us)
        return 0;
    delay_us = 300 + (int64_t)(jobq__rng_unit() * (count < 100 ? 900 : 4700));
    delay_us = delay_us < store->deadline_us - now_us ? delay_us : store->deadline_us - now_us;
    delay.tv_nsec = delay_us * 1000;
    nanosleep(&delay, NULL);
    return 1;
}

/* Returns 1 if the query's result equals `expected`, 0 if it differs, or -1 on an SQLite error. */
static int query_equals(sqlite_store *store, const char *pragma, const char *expected)
{
    sqlite3_stmt *stmt = NULL;
    int same = -1;

    if (sqlite3_prepare_v2(store->db, pragma, -1, &stmt, NULL) == SQLITE_OK &&
        sqlite3_step(stmt) == SQLITE_ROW)
        same = sqlite3_stricmp((const char *)sqlite3_column_text(stmt, 0), expected) == 0;
    sqlite3_finalize(stmt);
    return same;
}

/* The application may have created the file. It must be UTF-8, because strings are read as
 * bytes. */
static int check_encoding(sqlite_store *store)
{
    const int same = query_equals(store, "PRAGMA encoding", "UTF-8");

    if (same < 0)
        return jobq__sqlite_fail(store, "opening");
    return same ? 0
                : jobq__sqlite_file_error(JOBQ_ECONF, JOBQ__FATAL, 0, store,
                                          "the file's text is UTF-16 (allowed: UTF-8); "
                                          "give the queue a file of its own");
}

/* Changing the journal mode needs an exclusive lock and does not always call the busy handler. */
static int set_wal(sqlite_store *store)
{
    int count = 0;

    while (query_equals(store, "PRAGMA journal_mode=WAL", "wal") != 1) {
        int code = sqlite3_errcode(store->db) & 0xff;

        if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
            return jobq__sqlite_file_error(
                JOBQ_ECONF, JOBQ__FATAL, 0, store,
                "write-ahead logging is not possible here (is it a local disk?)");
        if ((code != SQLITE_BUSY && code != SQLITE_LOCKED) || !wait_for_lock(store, count++))
            return jobq__sqlite_fail(store, "opening");
    }
    return 0;
}

/* Replaces SQLite's automatic checkpoint. Pushes and reservations use a higher threshold, so the
 * cost normally falls on a worker's settlements. */
static int checkpoint(void *payload, sqlite3 *db, const char *name, int frames)
{
    const sqlite_store *store = payload;

    if (frames >= (store->defer_checkpoint ? 2 * CHECKPOINT_FRAMES : CHECKPOINT_FRAMES))
        sqlite3_wal_checkpoint_v2(db, name, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    return SQLITE_OK; /* the commit succeeded; a failed checkpoint is retried later */
}

static int set_up(sqlite_store *store, bool for_schema)
{
    int rc;

    sqlite3_extended_result_codes(store->db, 1);
    sqlite3_busy_handler(store->db, wait_for_lock, store);
    if (sqlite3_exec(store->db, pragmas, NULL, NULL, NULL) != SQLITE_OK)
        return jobq__sqlite_fail(store, "opening");
    rc = check_encoding(store);
    rc = rc < 0 ? rc : set_wal(store);
    if (rc < 0)
        return rc;
    sqlite3_wal_hook(store->db, checkpoint, store);
    rc = jobq__sqlite_set_sync(store, store->full_sync);
    if (rc == 0)
        rc = jobq__sqlite_remember_file(store);
    if (rc < 0)
        return rc;
    return store->migrate || for_schema ? jobq__sqlite_migrate(store)
                                        : jobq__sqlite_check_schema(store);
}

/* Creating or migrating the schema needs the write lock. The application's own open transaction may
 * be what blocks it, so the message explains how to avoid that. */
static int setup_locked_error(const sqlite_store *store)
{
    struct jobq_error cause;

    jobq__error_save(&cause);
    return jobq__error_set_driver(
        JOBQ_EBUSY, JOBQ__RETRYABLE, "sqlite", cause.native,
        "sqlite: %s: the file has to be set up first, and somebody else held it locked until the "
        "deadline; where that is a transaction of this program, migrate before it begins "
        "(`jobqueue migrate`, Queue::migrate(), Queue.migrate())",
        store->path);
}

static int connect_store(sqlite_store *store, bool for_schema)
{
    int rc = jobq__sqlite_check_file(store, store->migrate || for_schema);

    if (rc < 0)
        return rc;
    if (sqlite3_open_v2(store->path, &store->db,
                        SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE,
                        jobq__sqlite_vfs()))
        rc = jobq__sqlite_fail(store, "opening");
    else
        rc = set_up(store, for_schema);
    if (rc == JOBQ_EBUSY)
        rc = setup_locked_error(store);
    if (rc < 0)
        jobq__sqlite_disconnect(store);
    return rc;
}

void jobq__sqlite_disconnect(sqlite_store *store)
{
    close_database(store);
    jobq__sqlite_wait_close(store);
}

/* Runs before every call, because writes to a deleted file would succeed and then be lost. */
static int check_still_there(sqlite_store *store)
{
    if (!store->db || jobq__sqlite_is_same_file(store))
        return 0;
    jobq__sqlite_disconnect(store);
    return jobq__sqlite_file_error(JOBQ_EIO, JOBQ__RETRYABLE, 0, store,
                                   "the file was deleted or replaced while it was in use");
}

int jobq__sqlite_enter(sqlite_store *store, bool for_schema)
{
    int rc;

    claim(store, false);
    store->deadline_us = jobq__clock_mono_us() + store->timeout_ms * 1000;
    rc = check_still_there(store);
    if (rc == 0 && !store->db)
        rc = connect_store(store, for_schema);
    if (rc < 0)
        release(store);
    else
        jobq__sqlite_discard_statistics(store);
    return rc;
}

int jobq__sqlite_leave(sqlite_store *store, int rc)
{
    if (store->broken) {
        struct jobq_error saved;

        jobq__error_save(&saved);
        jobq__sqlite_disconnect(store);
        jobq__error_restore(&saved);
    }
    release(store);
    return rc;
}

void jobq__sqlite_sleep_begin(sqlite_store *store)
{
    store->sleeping = true;
    release(store);
}

int jobq__sqlite_sleep_end(sqlite_store *store)
{
    claim(store, false);
    store->sleeping = false;
    if (store->db)
        return 0;
    store->deadline_us = jobq__clock_mono_us() + store->timeout_ms * 1000;
    return connect_store(store, false);
}

/* Touches the -shm file, which idle workers watch. Touching the WAL instead would make its next
 * sync write the inode too, which costs a quarter of the push rate with synchronous=full. */
void jobq__sqlite_notify(const sqlite_store *store)
{
    /* a failure only delays workers by milliseconds */
    utimensat(AT_FDCWD, store->shm_path, NULL, 0);
}

/* ---- the driver's table ---------------------------------------------------------------------- */

static char *join(const char *p, size_t n, const char *suffix)
{
    size_t suffix_n = strlen(suffix);
    char *text = jobq__alloc(n + suffix_n + 1);

    if (text) {
        memcpy(text, p, n);
        memcpy(text + n, suffix, suffix_n + 1);
    }
    return text;
}

static bool set_paths(sqlite_store *store, jobq_slice path)
{
    const char *p = path.p;
    size_t directory_n = path.n;

    while (directory_n > 0 && p[directory_n - 1] != '/')
        directory_n--;
    store->path = join(p, path.n, "");
    store->wal_path = join(p, path.n, "-wal");
    store->shm_path = join(p, path.n, "-shm");
    store->directory = directory_n ? join(p, directory_n, "") : join(".", 1, "");
    return store->path && store->wal_path && store->shm_path && store->directory;
}

static void free_store(sqlite_store *store)
{
    jobq__free(store->path);
    jobq__free(store->wal_path);
    jobq__free(store->shm_path);
    jobq__free(store->directory);
    jobq__free(store);
}

static int check_config(const jobq_driver_config *config)
{
    const char *sync = config->synchronous;

    if (sqlite3_libversion_number() < MIN_LIBRARY)
        return jobq__error_set_driver(JOBQ_EUNSUPPORTED, JOBQ__FATAL, "sqlite", 0,
                                      "sqlite: the library is version %s, 3.35 or newer is needed",
                                      sqlite3_libversion());
    if (sync && strcmp(sync, "full") != 0 && strcmp(sync, "normal") != 0)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "sqlite", 0,
            "sqlite: synchronous \"%s\" is unknown (allowed: full, normal)", sync);
    return 0;
}

static int open_store(const jobq_driver_config *config, void **store_out)
{
    sqlite_store *store;
    int rc = check_config(config);

    if (rc < 0)
        return rc;
    store = jobq__zalloc(sizeof(*store));
    if (!store)
        return jobq__error_nomem();
    store->notify_fd = store->change_fd = -1;
    store->migrate = config->migrate;
    store->full_sync = !config->synchronous || strcmp(config->synchronous, "normal") != 0;
    store->timeout_ms = config->read_timeout_ms > 0 ? config->read_timeout_ms : 5000;
    jobq__clock_boot_id(store->boot);
    if (!set_paths(store, config->path)) {
        free_store(store);
        return jobq__error_nomem();
    }
    register_store(store);
    *store_out = store;
    return 0;
}

static void close_store(void *handle)
{
    sqlite_store *store = handle;

    if (!store)
        return;
    claim(store, false);
    jobq__sqlite_disconnect(store);
    release(store);
    unregister_store(store);
    free_store(store);
}

static int migrate_schema(void *handle)
{
    sqlite_store *store = handle;
    int rc = jobq__sqlite_enter(store, true);

    if (rc < 0)
        return rc;
    return jobq__sqlite_leave(store, jobq__sqlite_migrate(store));
}

static int read_now(void *handle, int64_t *now_ms_out)
{
    sqlite_store *store = handle;
    sqlite3_stmt *stmt;
    int rc = jobq__sqlite_enter(store, false);

    if (rc < 0)
        return rc;
    /* Read from the database, because ping uses this operation to check the store. */
    stmt = jobq__sqlite_prepare(store, ST_QUEUES, SQL_QUEUES);
    rc = stmt ? jobq__sqlite_row(store, stmt) : jobq__error_code();
    if (rc > 0)
        sqlite3_reset(stmt);
    if (rc >= 0)
        *now_ms_out = jobq__clock_wall_ms();
    return jobq__sqlite_leave(store, rc < 0 ? rc : 0);
}

/* Frameworks reset their database by truncating the file (Laravel's migrate:fresh). That fails if
 * an idle connection keeps the WAL open, so only a file without other tables stays open. */
static bool can_persist(void *handle)
{
    static const char count_other_tables[] =
        "SELECT count(*) FROM sqlite_master WHERE type = 'table' "
        "AND name NOT GLOB 'jobqueue_*' AND name NOT GLOB 'sqlite_*'";
    sqlite_store *store = handle;
    bool dedicated;

    claim(store, false);
    dedicated = store->db && query_equals(store, count_other_tables, "0") == 1;
    release(store);
    return dedicated;
}

const jobq_driver jobq__sqlite_driver = {
    .abi = JOBQ_DRIVER_ABI,
    .size = sizeof(jobq_driver),
    .name = "sqlite",
    .schemes = "sqlite",
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_WAKE | JOBQ_FEATURE_PRIORITY |
                JOBQ_FEATURE_DUE_ORDER | JOBQ_FEATURE_HOST_CLOCK | JOBQ_FEATURE_UNIQUE |
                JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_FILE | JOBQ_FEATURE_USER_STATEMENT |
                JOBQ_FEATURE_TX_STATEMENT,
    .max_batch = MAX_BATCH,
    .max_body = MAX_BODY,
    .options = "synchronous",
    .open = open_store,
    .close = close_store,
    .after_fork = close_store, /* before_fork has closed the connection */
    .schema = migrate_schema,
    .push = jobq__sqlite_push,
    .exchange = jobq__sqlite_exchange,
    .renew = jobq__sqlite_renew,
    .deregister = jobq__sqlite_deregister,
    .list_reserved = jobq__sqlite_list_reserved,
    .workers = jobq__sqlite_workers,
    .wait = jobq__sqlite_wait,
    .maintain = jobq__sqlite_maintain,
    .find = jobq__sqlite_find,
    .audit = jobq__sqlite_audit,
    .diagnose = jobq__sqlite_diagnose,
    .list = jobq__sqlite_list,
    .counts = jobq__sqlite_counts,
    .queues = jobq__sqlite_queues,
    .update_dead = jobq__sqlite_update_dead,
    .control = jobq__sqlite_control,
    .cancel = jobq__sqlite_cancel,
    .clear = jobq__sqlite_clear,
    .capacity = jobq__sqlite_capacity,
    .add_metrics = jobq__sqlite_add_metrics,
    .read_metrics = jobq__sqlite_read_metrics,
    .execute_fenced = jobq__sqlite_execute_fenced,
    .tx_statement = jobq__sqlite_tx_statement,
    .now = read_now,
    .can_persist = can_persist,
};
