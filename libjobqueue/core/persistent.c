/* SPDX-License-Identifier: MIT
 *
 * Lets the queue handles of a PHP process share connections, also from one request to the next.
 *
 * Only the jobq__store is shared. A handle keeps its own options, counters, listener and
 * reservations. The cache is one of the store's owners, so it can drop an entry that is in use.
 */
#include <jobqueue/sys/persistent.h>

#include <jobqueue/sys/array.h>
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/platform.h"

enum {
    MAX_CONNECTIONS = 8,
    MAX_IDLE_MS = 60000,      /* NAT gateways and firewalls drop idle connections silently */
    MAX_LIFETIME_MS = 300000, /* a new connection picks up changed DNS records and certificates */
};

struct jobq_connection_cache {
    jobq__store *entries[MAX_CONNECTIONS]; /* least recently used first */
    size_t count;
};

/* ---- the key --------------------------------------------------------------------------------- */

static void add_string(jobq__buf *key, const char *string)
{
    jobq__buf_adds(key, string ? string : "");
    jobq__buf_addc(key, '\0');
}

/* Builds the store's cache key from everything that affects its connection. Returns false if out of
 * memory. */
static bool set_cache_key(jobq__store *store, bool is_persistent)
{
    const jobq_driver_config *config = &store->config;
    const char *const strings[] = {config->synchronous, config->prefix, config->schema,
                                   config->ca,          config->cert,   config->key};
    const int64_t numbers[] = {is_persistent,           store->is_default,         config->migrate,
                               config->verify,          config->verify_explicit,   config->listen,
                               config->read_timeout_ms, config->connect_timeout_ms};
    jobq__buf key = {0};

    add_string(&key, store->dsn);
    add_string(&key, store->file); /* a relative path depends on the working directory */
    add_string(&key, store->connection);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        add_string(&key, strings[i]);
    jobq__buf_add(&key, numbers, sizeof(numbers));
    /* libpq completes the DSN from PGHOST, PGDATABASE and others, which a request can set. */
    if (strcmp(store->driver->name, "postgresql") == 0)
        for (char **variable = environ; variable && *variable; variable++)
            if (strncmp(*variable, "PG", 2) == 0)
                add_string(&key, *variable);
    if (!key.failed)
        store->cache.key = jobq__arena_slice(&store->arena, key.p, key.n);
    jobq__buf_free(&key);
    return store->cache.key.p != NULL;
}

/* ---- entries --------------------------------------------------------------------------------- */

static jobq__store *remove_entry(jobq_connection_cache *cache, size_t i)
{
    jobq__store *entry = cache->entries[i];

    cache->count--;
    memmove(cache->entries + i, cache->entries + i + 1, (cache->count - i) * sizeof(jobq__store *));
    return entry;
}

static void drop_entry(jobq_connection_cache *cache, size_t i)
{
    jobq__store_free(remove_entry(cache, i));
}

static bool has_expired(const jobq__store *store, int64_t now_ms)
{
    return now_ms - store->cache.opened_ms >= MAX_LIFETIME_MS ||
           now_ms - store->cache.idle_since_ms >= MAX_IDLE_MS;
}

/* Closes the expired connections that no handle uses. A closed store stays for as long as it has
 * the dashboard's counts or its database's id (for views), which take a connection to find out. */
static void close_expired(jobq_connection_cache *cache, int64_t now_ms)
{
    for (size_t i = cache->count; i-- > 0;) {
        jobq__store *store = cache->entries[i];

        if (store->extra_owners > 0)
            continue;
        if (!jobq__store_is_open(store) /* also if inherited */ || has_expired(store, now_ms))
            jobq__store_disconnect(store);
        if (!jobq__store_is_open(store) && !store->attachment.data && !store->database.id[0])
            drop_entry(cache, i);
    }
}

/* Returns cache->count if no entry has the key. */
static size_t find_entry(const jobq_connection_cache *cache, jobq_slice key)
{
    size_t i = 0;

    while (i < cache->count && !jobq__slice_equal(cache->entries[i]->cache.key, key))
        i++;
    return i;
}

/* Whether the cache is the only other owner of the handle's store. */
static bool is_last_handle(const jobq_connection_cache *cache, const jobq_queue *queue)
{
    for (size_t i = 0; i < cache->count; i++)
        if (cache->entries[i] == queue->store)
            return queue->store->extra_owners == 1;
    return false;
}

static bool can_persist(const jobq_queue *queue)
{
    const jobq__store *store = queue->store;

    if (!queue->conf->s.persistent || !jobq__store_is_open(store) || store->cache.has_subscribed)
        return false;
    return !store->driver->can_persist || store->driver->can_persist(store->handle);
}

/* ---- public functions ------------------------------------------------------------------------ */

jobq_connection_cache *jobq_connection_cache_new(void)
{
    return jobq__zalloc(sizeof(jobq_connection_cache));
}

void jobq_connection_cache_clear(jobq_connection_cache *cache)
{
    while (cache && cache->count > 0)
        drop_entry(cache, 0);
}

void jobq_connection_cache_free(jobq_connection_cache *cache)
{
    jobq_connection_cache_clear(cache);
    jobq__free(cache);
}

void jobq_connection_cache_acquire(jobq_connection_cache *cache, jobq_queue *queue)
{
    const int64_t now_ms = jobq__clock_mono_ms();
    jobq__store *store;
    size_t i;

    if (!cache || !queue)
        return;
    if (!(queue->store->driver->features & JOBQ_FEATURE_SHARED)) /* the in-memory store */
        return;
    if (!set_cache_key(queue->store, queue->conf->s.persistent))
        return;

    close_expired(cache, now_ms);
    i = find_entry(cache, queue->store->cache.key);
    if (i < cache->count) {
        jobq__store_free(queue->store);
        queue->store = remove_entry(cache, i);
    } else if (cache->count == MAX_CONNECTIONS) {
        drop_entry(cache, 0);
    }
    store = queue->store;
    store->extra_owners++;
    cache->entries[cache->count++] = store;

    /* A new handle must not inherit a stale connection from one that is still alive either. The
     * last use is not recorded, but it came after the previous acquisition. */
    if (!store->cache.idle_since_ms)
        store->cache.idle_since_ms = store->cache.acquired_ms;
    store->cache.acquired_ms = now_ms;
}

void jobq_connection_cache_release(jobq_connection_cache *cache, jobq_queue *queue)
{
    jobq__store *store;

    if (!cache || !queue || !is_last_handle(cache, queue)) {
        jobq_queue_free(queue);
        return;
    }
    store = queue->store;
    if (!can_persist(queue))
        jobq_queue_disconnect(queue);
    jobq_queue_free(queue);          /* may use the connection */
    if (!store->cache.idle_since_ms) /* still set if no handle has used the connection */
        store->cache.idle_since_ms = jobq__clock_mono_ms();
}

void jobq_queue_attach(jobq_queue *queue, void *data, void (*destroy)(void *data))
{
    queue->store->attachment.data = data;
    queue->store->attachment.destroy = destroy;
}

void *jobq_queue_attachment(const jobq_queue *queue)
{
    return queue->store->attachment.data;
}
