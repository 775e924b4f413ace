/* SPDX-License-Identifier: MIT
 *
 * A running job's in-memory copy of its attachments, the key-value pairs in which the store keeps
 * the outcomes of the job's steps and the signals sent to it. The cache also adds up their sizes,
 * and counts how often the handler has used each name of a step or signal.
 *
 * It is a hash table with linear probing, at most half full. Its arena returns zeroed memory, and
 * is freed with the job.
 */
#include "orchestration/steps/cache.h"

#include <stdlib.h>
#include <string.h>

#include "driver/driver.h"
#include "util/hash.h"

enum { FIRST_CAPACITY = 16 };

/* An entry is either an attachment or the counters of a name. */
typedef struct jobq__step_cache_entry {
    jobq_slice key;
    jobq_slice value;
    size_t stored_size; /* differs from value.n after jobq__step_cache_put_size */
    jobq__name_counters counters;
} cache_entry;

/* Returns what kind of attachment the key names (JOBQ__KEY_*). */
static char type_of_key(jobq_slice key)
{
    return *(const char *)key.p;
}

static cache_entry **find_slot(cache_entry **table, size_t capacity, jobq_slice key)
{
    size_t i = jobq__hash32(key.p, key.n) % capacity;

    while (table[i] && !jobq__slice_equal(table[i]->key, key))
        i = (i + 1) % capacity;
    return &table[i];
}

static cache_entry *find_entry(const jobq__step_cache *cache, jobq_slice key)
{
    return cache->table ? *find_slot(cache->table, cache->table_capacity, key) : NULL;
}

static bool grow_table(jobq__step_cache *cache)
{
    const size_t capacity = cache->table_capacity * 2 + FIRST_CAPACITY + 1;
    cache_entry **table = jobq__arena_alloc(cache->arena, capacity * sizeof(cache_entry *));

    if (!table)
        return false;
    for (size_t i = 0; i < cache->table_capacity; i++)
        if (cache->table[i])
            *find_slot(table, capacity, cache->table[i]->key) = cache->table[i];
    cache->table = table;
    cache->table_capacity = capacity;
    return true;
}

/* Returns NULL if out of memory. */
static cache_entry *find_or_add_entry(jobq__step_cache *cache, jobq_slice key)
{
    cache_entry *item = find_entry(cache, key);

    if (item)
        return item;
    if (cache->entry_count * 2 >= cache->table_capacity && !grow_table(cache))
        return NULL;

    item = jobq__arena_alloc(cache->arena, sizeof(*item));
    if (!item)
        return NULL;
    item->key = jobq__arena_slice(cache->arena, key.p, key.n);
    if (!item->key.p)
        return NULL;
    cache->entry_count++;
    *find_slot(cache->table, cache->table_capacity, key) = item;
    return item;
}

bool jobq__step_cache_has(const jobq__step_cache *cache, jobq_slice key)
{
    return find_entry(cache, key) != NULL;
}

jobq_slice jobq__step_cache_get(const jobq__step_cache *cache, jobq_slice key)
{
    const cache_entry *item = find_entry(cache, key);

    return item ? item->value : jobq__slice(NULL, 0);
}

jobq_kv *jobq__step_cache_list(const jobq__step_cache *cache, size_t *count_out)
{
    jobq_kv *items = jobq__arena_alloc(cache->arena, (cache->entry_count + 1) * sizeof(*items));
    size_t count = 0;

    for (size_t i = 0; items && i < cache->table_capacity; i++)
        if (cache->table[i] && cache->table[i]->value.p)
            items[count++] = (jobq_kv){cache->table[i]->key, cache->table[i]->value};
    if (count > 0)
        qsort(items, count, sizeof(*items), jobq__compare_kv_keys);
    *count_out = count;
    return items;
}

/* Returns how many bytes an attachment now contributes to cache->stored_bytes. */
size_t jobq__step_cache_counted_size(const jobq__step_cache *cache, jobq_slice key)
{
    const cache_entry *item;

    if (!key.p || type_of_key(key) == JOBQ__KEY_SIGNAL)
        return 0;
    item = find_entry(cache, key);
    return item ? item->stored_size : 0;
}

/* Sets an attachment's size, and updates the totals to which the job's limits apply. */
static void set_stored_size(jobq__step_cache *cache, cache_entry *item, size_t size)
{
    const char key_type = type_of_key(item->key);

    if (key_type == JOBQ__KEY_STEP && item->stored_size == 0)
        cache->stored_steps++;
    if (key_type != JOBQ__KEY_SIGNAL)
        cache->stored_bytes = cache->stored_bytes - item->stored_size + size;
    item->stored_size = size;
}

const jobq_slice *jobq__step_cache_put(jobq__step_cache *cache, jobq_kv attachment)
{
    cache_entry *item = find_or_add_entry(cache, attachment.key);
    jobq_slice value = attachment.value;

    if (!item)
        return NULL;
    if (value.p) {
        value = jobq__arena_slice(cache->arena, value.p, value.n);
        if (!value.p)
            return NULL;
    }
    item->value = value;
    set_stored_size(cache, item, value.n);
    return &item->value;
}

bool jobq__step_cache_put_size(jobq__step_cache *cache, jobq_slice key, size_t size)
{
    cache_entry *item = find_or_add_entry(cache, key);

    if (item)
        set_stored_size(cache, item, size);
    return item != NULL;
}

/* Returns the cache key of a name's counters. Including the NUL makes it differ from the key of
 * every attachment. */
static jobq_slice key_of_name(const char *name)
{
    return jobq__slice(name, strlen(name) + 1);
}

jobq__name_counters *jobq__step_cache_counters(jobq__step_cache *cache, const char *name)
{
    cache_entry *item = find_or_add_entry(cache, key_of_name(name));

    if (!item)
        return NULL;
    item->counters.name = item->key.p;
    return &item->counters;
}

int64_t jobq__step_cache_occurrences(const jobq__step_cache *cache, const char *name)
{
    const cache_entry *item = find_entry(cache, key_of_name(name));

    return item ? item->counters.occurrences : 0;
}
