/* SPDX-License-Identifier: MIT
 *
 * Keeps store connections open between the requests of a PHP process, like PDO's persistent
 * connections. A new queue handle takes a cached connection with the same DSN and options, and
 * returns it when the handle is released.
 *
 * Only the connection (jobq__store) is cached, so that a handle's counters and reservations do not
 * pass from one request to the next.
 */
#include <jobqueue/sys/persistent.h>

#include <string.h>
#include <unistd.h>

#include "config/conf_table.h"
#include "core/queue.h"
#include "driver/store.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/platform.h"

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

static void add_option(jobq__buf *key, const jobq__option *option, const jobq__settings *settings)
{
    const void *field = (const char *)settings + option->offset;

    add_string(key, option->name);
    if (option->type == JOBQ__TYPE_TEXT || option->type == JOBQ__TYPE_KEYWORD)
        add_string(key, *(const char *const *)field);
    else if (option->type == JOBQ__TYPE_BOOL)
        jobq__buf_add(key, field, sizeof(bool));
    else /* the remaining connection options are numbers */
        jobq__buf_add(key, field, option->type == JOBQ__TYPE_ENUM ? sizeof(int) : sizeof(int64_t));
}

/* Builds the store's cache key from everything that affects its connection. Returns false if out of
 * memory. */
static bool set_cache_key(jobq__store *store, const jobq_conf *conf)
{
    jobq__buf key = {0};

    add_string(&key, store->dsn);
    add_string(&key, store->file); /* a relative path depends on the working directory */
    add_string(&key, store->connection);
    for (size_t i = 0; i < jobq__option_count; i++)
        if (conf->is_set[jobq__options[i].offset])
            add_option(&key, &jobq__options[i], &conf->s);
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

static void close_entry(jobq_connection_cache *cache, size_t i)
{
    jobq__store_free(remove_entry(cache, i));
}

/* Removes the connections that are too old or have been idle too long. An entry without an open
 * connection stays for as long as it knows its database's id (see can_persist). */
static void close_expired(jobq_connection_cache *cache)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    for (size_t i = cache->count; i-- > 0;) {
        const jobq__store *store = cache->entries[i];
        const bool is_expired =
            now_ms >= store->cache.expires_ms || now_ms - store->cache.idle_since_ms >= MAX_IDLE_MS;

        if (jobq__store_is_open(store) ? is_expired : !store->database.id)
            close_entry(cache, i);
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

static bool has_entry(const jobq_connection_cache *cache, jobq_slice key)
{
    return find_entry(cache, key) < cache->count;
}

/* Whether the store is worth caching. It has no key if persistence is off. A store that only pushes
 * through the application's database connection (view.c) has no open connection. It is still
 * cached, because it remembers its database's id, which takes a connection to find out. */
static bool can_persist(const jobq__store *store)
{
    if (!store->cache.key.p)
        return false;
    if (!jobq__store_is_open(store))
        return store->database.id != 0;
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
        close_entry(cache, 0);
}

void jobq_connection_cache_free(jobq_connection_cache *cache)
{
    jobq_connection_cache_clear(cache);
    jobq__free(cache);
}

/* Replaces the store of a new handle, which has not connected yet, with a matching cached one. */
void jobq_connection_cache_acquire(jobq_connection_cache *cache, jobq_queue *queue)
{
    size_t i;

    if (!cache || !queue || !queue->conf->s.persistent)
        return;
    if (!(queue->store->driver->features & JOBQ_FEATURE_SHARED)) /* the in-memory store */
        return;
    if (!set_cache_key(queue->store, queue->conf))
        return;

    close_expired(cache);
    i = find_entry(cache, queue->store->cache.key);
    if (i == cache->count)
        return;
    jobq__store_free(queue->store);
    queue->store = remove_entry(cache, i);
}

/* Frees the handle, and caches its store if possible. The cache holds one store per key. */
void jobq_connection_cache_release(jobq_connection_cache *cache, jobq_queue *queue)
{
    jobq__store *store = queue ? queue->store : NULL;

    if (cache && store && can_persist(store) && !has_entry(cache, store->cache.key)) {
        /* These need the connection. A handle that has reserved jobs is registered as a worker. */
        jobq__queue_flush_metrics(queue);
        jobq__queue_release_spare_worker(queue);

        if (!store->cache.idle_since_ms) /* still set if the handle never used the connection */
            store->cache.idle_since_ms = jobq__clock_mono_ms();
        if (!store->cache.expires_ms)
            store->cache.expires_ms = store->cache.idle_since_ms + MAX_LIFETIME_MS;
        if (cache->count == MAX_CONNECTIONS)
            close_entry(cache, 0);
        cache->entries[cache->count++] = store;
        queue->store = NULL;
    }
    jobq_queue_free(queue);
}

/* The dashboard keeps its state on the connection, so that it too survives between requests. */
void jobq_queue_attach(jobq_queue *queue, void *data, void (*destroy)(void *data))
{
    queue->store->attachment.data = data;
    queue->store->attachment.destroy = destroy;
}

void *jobq_queue_attachment(const jobq_queue *queue)
{
    return queue->store->attachment.data;
}
