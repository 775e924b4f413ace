/* SPDX-License-Identifier: MIT
 *
 * The SQLite driver's operation table, and the creation of a store handle. The handle connects on
 * first use (connect.c).
 */
#include <string.h>

#include "driver/sqlite/sqlite.h"
#include "util/alloc.h"

enum {
    MIN_SQLITE_VERSION = 3035000,
    MAX_BATCH = 4096,
    MAX_BODY = 64 << 20,
    DEFAULT_TIMEOUT_MS = 5000
};

static char *join(const char *p, size_t n, const char *suffix)
{
    size_t suffix_length = strlen(suffix);
    char *joined = jobq__alloc(n + suffix_length + 1);

    if (joined) {
        memcpy(joined, p, n);
        memcpy(joined + n, suffix, suffix_length + 1);
    }
    return joined;
}

static bool set_paths(sqlite_store *store, jobq_slice path)
{
    const char *p = path.p;
    size_t directory_length = path.n;

    while (directory_length > 0 && p[directory_length - 1] != '/')
        directory_length--;
    store->path = join(p, path.n, "");
    store->wal_path = join(p, path.n, "-wal");
    store->shm_path = join(p, path.n, "-shm");
    store->reserve_path = join(p, path.n, "-reserve");
    store->directory = directory_length ? join(p, directory_length, "") : join(".", 1, "");
    return store->path && store->wal_path && store->shm_path && store->reserve_path &&
           store->directory;
}

static void free_store(sqlite_store *store)
{
    jobq__free(store->path);
    jobq__free(store->wal_path);
    jobq__free(store->shm_path);
    jobq__free(store->reserve_path);
    jobq__free(store->directory);
    jobq__free(store);
}

static int check_config(const jobq_driver_config *config)
{
    const char *sync = config->synchronous;

    if (sqlite3_libversion_number() < MIN_SQLITE_VERSION)
        return jobq__error_set_driver(JOBQ_EUNSUPPORTED, JOBQ__FATAL, "sqlite", 0,
                                      "sqlite: SQLite 3.35 or newer is required, found %s",
                                      sqlite3_libversion());
    if (sync && strcmp(sync, "full") != 0 && strcmp(sync, "normal") != 0)
        return jobq__error_set_driver(
            JOBQ_ECONF, JOBQ__FATAL, "sqlite", 0,
            "sqlite: invalid value \"%s\" for synchronous (allowed: full, normal)", sync);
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
    store->timeout_ms = config->read_timeout_ms > 0 ? config->read_timeout_ms : DEFAULT_TIMEOUT_MS;
    jobq__clock_boot_id(store->boot_id);
    if (!set_paths(store, config->path)) {
        free_store(store);
        return jobq__error_nomem();
    }
    jobq__sqlite_register(store);
    *store_out = store;
    return 0;
}

static void close_store(void *handle)
{
    sqlite_store *store = handle;

    if (!store)
        return;
    jobq__sqlite_unregister(store);
    free_store(store);
}

const jobq_driver jobq__sqlite_driver = {
    .name = "sqlite",
    .schemes = "sqlite",
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_DUE_ORDER | JOBQ_FEATURE_HOST_CLOCK |
                JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_FILE | JOBQ_FEATURE_USER_STATEMENT |
                JOBQ_FEATURE_TX_STATEMENT,
    .max_batch = MAX_BATCH,
    .max_body = MAX_BODY,
    .options = "synchronous",
    .open = open_store,
    .close = close_store,
    .after_fork = close_store, /* the fork handler has already closed the connection */
    .schema = jobq__sqlite_schema,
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
    .add_activity = jobq__sqlite_add_activity,
    .read_activity = jobq__sqlite_read_activity,
    .trim_activity = jobq__sqlite_trim_activity,
    .kv_read = jobq__sqlite_kv_read,
    .kv_commit = jobq__sqlite_kv_commit,
    .attachments = jobq__sqlite_attachments,
    .execute_fenced = jobq__sqlite_execute_fenced,
    .tx_statement = jobq__sqlite_tx_statement,
    .tx_dialect = &jobq__sqlite_tx_dialect,
    .now = jobq__sqlite_now,
    .can_persist = jobq__sqlite_can_persist,
};
