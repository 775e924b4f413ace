/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/cache.h"

#include <stdlib.h>
#include <string.h>

#include "driver/driver.h"

typedef struct {
    jobq_slice key;
    jobq_slice value;   /* a NULL slice if the attachment was deleted */
    size_t stored_size; /* differs from value.n after jobq__step_cache_put_size */
} cache_entry;

typedef struct {
    jobq_slice key;
    jobq__name_counters counters;
} name_entry;

/* ---- attachments ----------------------------------------------------------------------------- */

static char type_of_key(jobq_slice key)
{
    return *(const char *)key.p;
}

bool jobq__step_cache_has(const jobq__step_cache *cache, jobq_slice key)
{
    return jobq__hash_table_find(&cache->attachments, key) != NULL;
}

jobq_slice jobq__step_cache_get(const jobq__step_cache *cache, jobq_slice key)
{
    const cache_entry *item = jobq__hash_table_find(&cache->attachments, key);

    return item ? item->value : jobq__slice(NULL, 0);
}

jobq_kv *jobq__step_cache_list(const jobq__step_cache *cache, size_t *count_out)
{
    const jobq__hash_table *table = &cache->attachments;
    jobq_kv *items = jobq__arena_alloc(cache->arena, table->count * sizeof(*items));
    size_t count = 0;

    for (size_t i = 0; items && i < table->capacity; i++) {
        const cache_entry *item = table->slots[i];

        if (item && item->value.p)
            items[count++] = (jobq_kv){item->key, item->value};
    }
    if (count > 0)
        qsort(items, count, sizeof(*items), jobq__compare_kv_keys);
    *count_out = count;
    return items;
}

size_t jobq__step_cache_counted_size(const jobq__step_cache *cache, jobq_slice key)
{
    const cache_entry *item;

    if (!key.p || type_of_key(key) == JOBQ__KEY_SIGNAL)
        return 0;
    item = jobq__hash_table_find(&cache->attachments, key);
    return item ? item->stored_size : 0;
}

static void set_stored_size(jobq__step_cache *cache, cache_entry *item, size_t size)
{
    const char key_type = type_of_key(item->key);

    if (key_type == JOBQ__KEY_STEP && item->stored_size == 0) /* a new step */
        cache->stored_steps++;
    if (key_type != JOBQ__KEY_SIGNAL)
        cache->stored_bytes = cache->stored_bytes - item->stored_size + size;
    item->stored_size = size;
}

const jobq_slice *jobq__step_cache_put(jobq__step_cache *cache, jobq_kv attachment)
{
    cache_entry *item = jobq__hash_table_find_or_add(&cache->attachments, cache->arena,
                                                     attachment.key, sizeof(*item));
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

/* A running step may save its progress millions of times, and never reads it back. Each copy would
 * stay in the arena until the run ends. */
bool jobq__step_cache_put_size(jobq__step_cache *cache, jobq_slice key, size_t size)
{
    cache_entry *item =
        jobq__hash_table_find_or_add(&cache->attachments, cache->arena, key, sizeof(*item));

    if (item)
        set_stored_size(cache, item, size);
    return item != NULL;
}

/* ---- counting the uses of a name ------------------------------------------------------------- */

jobq__name_counters *jobq__step_cache_counters(jobq__step_cache *cache, const char *name)
{
    name_entry *item = jobq__hash_table_find_or_add(&cache->names, cache->arena,
                                                    jobq__slice_text(name), sizeof(*item));

    if (!item)
        return NULL;
    item->counters.name = item->key.p; /* the arena's copy ends in a NUL */
    return &item->counters;
}

int64_t jobq__step_cache_occurrences(const jobq__step_cache *cache, const char *name)
{
    const name_entry *item = jobq__hash_table_find(&cache->names, jobq__slice_text(name));

    return item ? item->counters.occurrences : 0;
}
