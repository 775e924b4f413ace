/* SPDX-License-Identifier: MIT
 *
 * A hash table with linear probing, which is at most about half full.
 */
#include "util/hash_table.h"

#include <string.h>

#include "util/hash.h"

enum { FIRST_CAPACITY = 17 };

static jobq_slice get_key(const void *entry)
{
    return *(const jobq_slice *)entry;
}

static bool has_key(const void *entry, jobq_slice key)
{
    const jobq_slice own = get_key(entry);

    return own.n == key.n && (key.n == 0 || memcmp(own.p, key.p, key.n) == 0);
}

/* Returns the slot of the key's entry, or the free slot where it belongs. */
static void **find_slot(const jobq__hash_table *table, jobq_slice key)
{
    size_t i = jobq__hash32(key.p, key.n) % table->capacity;

    while (table->slots[i] && !has_key(table->slots[i], key))
        i = (i + 1) % table->capacity;
    return &table->slots[i];
}

static bool grow(jobq__hash_table *table, jobq__arena *arena)
{
    jobq__hash_table grown = {.capacity = table->capacity * 2 + FIRST_CAPACITY,
                              .count = table->count};

    grown.slots = jobq__arena_alloc(arena, grown.capacity * sizeof(void *));
    if (!grown.slots)
        return false;
    for (size_t i = 0; i < table->capacity; i++)
        if (table->slots[i])
            *find_slot(&grown, get_key(table->slots[i])) = table->slots[i];
    *table = grown;
    return true;
}

void *jobq__hash_table_find(const jobq__hash_table *table, jobq_slice key)
{
    return table->capacity > 0 ? *find_slot(table, key) : NULL;
}

void *jobq__hash_table_find_or_add(jobq__hash_table *table, jobq__arena *arena, jobq_slice key,
                                   size_t entry_size)
{
    jobq_slice *entry;
    void **slot;

    if (table->count * 2 >= table->capacity && !grow(table, arena))
        return NULL;
    slot = find_slot(table, key);
    if (*slot != NULL)
        return *slot;

    entry = jobq__arena_alloc(arena, entry_size);
    if (!entry)
        return NULL;
    *entry = jobq__arena_slice(arena, key.p, key.n);
    if (!entry->p)
        return NULL;
    table->count++;
    *slot = entry;
    return entry;
}
