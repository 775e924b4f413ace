/* SPDX-License-Identifier: MIT
 *
 * The memory driver's operation table, its clock, and the operations that open and close a store.
 */
#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

static int open_store(const jobq_driver_config *config, void **store_out)
{
    mem_store *store;

    if (config->path.n || config->host.n)
        return jobq__error_config("memory: the DSN must not have a host or a path");
    store = jobq__zalloc(sizeof(*store));
    if (!store)
        return jobq__error_nomem();
    *store_out = store;
    return 0;
}

static void close_store(void *handle)
{
    mem_store *store = handle;

    if (!store)
        return;
    while (store->first)
        jobq__memory_remove(store, store->first);
    while (store->workers) {
        store->workers->lease_expires_at_boot_ms = 0;
        jobq__memory_deregister(store, store->workers->id);
    }
    jobq__memory_drop_pauses(store);
    jobq__memory_purge_metrics(store, INT64_MAX);
    jobq__memory_free_activity(store);
    while (store->queues) {
        mem_queue *queue = store->queues;

        store->queues = queue->next;
        jobq__memory_free_queue(queue);
    }
    jobq__free(store);
}

static int migrate_schema(void *handle)
{
    (void)handle;
    return 0;
}

int64_t jobq__memory_now_ms(const mem_store *store)
{
    return jobq__clock_wall_ms() + store->clock_offset_ms;
}

static int read_now(void *handle, int64_t *now_ms_out)
{
    *now_ms_out = jobq__memory_now_ms(handle);
    return 0;
}

/* Moves the store's clock forward, for tests. Workers schedule maintenance by the real clock and
 * would not notice the jump, so maintenance runs here to make the jobs that are now due ready. */
static int advance_time(void *handle, int64_t ms)
{
    mem_store *store = handle;
    jobq_maintenance maintenance = {.limit = SIZE_MAX};

    store->clock_offset_ms += ms;
    return jobq__memory_maintain(store, &maintenance);
}

const jobq_driver jobq__memory_driver = {
    .name = "memory",
    .schemes = "memory",
    .features = JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_DUE_ORDER | JOBQ_FEATURE_HOST_CLOCK,
    .max_batch = 4096,
    .max_body = (size_t)64 << 20,
    .options = "",
    .open = open_store,
    .close = close_store,
    .after_fork = close_store, /* nothing is shared with the parent */
    .schema = migrate_schema,
    .push = jobq__memory_push,
    .exchange = jobq__memory_exchange,
    .renew = jobq__memory_renew,
    .deregister = jobq__memory_deregister,
    .list_reserved = jobq__memory_list_reserved,
    .workers = jobq__memory_workers,
    .wait = jobq__memory_wait,
    .maintain = jobq__memory_maintain,
    .find = jobq__memory_find,
    .audit = jobq__memory_audit,
    .diagnose = jobq__memory_diagnose,
    .list = jobq__memory_list,
    .counts = jobq__memory_counts,
    .queues = jobq__memory_queues,
    .update_dead = jobq__memory_update_dead,
    .control = jobq__memory_control,
    .cancel = jobq__memory_cancel,
    .clear = jobq__memory_clear,
    .capacity = jobq__memory_capacity,
    .add_metrics = jobq__memory_add_metrics,
    .read_metrics = jobq__memory_read_metrics,
    .add_activity = jobq__memory_add_activity,
    .read_activity = jobq__memory_read_activity,
    .trim_activity = jobq__memory_trim_activity,
    .now = read_now,
    .kv_read = jobq__memory_kv_read,
    .kv_commit = jobq__memory_kv_commit,
    .attachments = jobq__memory_attachments,
    .advance_time = advance_time,
};
