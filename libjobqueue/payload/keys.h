/* SPDX-License-Identifier: MIT
 *
 * Detects duplicate keys in the maps of a payload while it is read or written. As in PHP arrays, 1
 * and "1" are the same key.
 *
 * Maps nest, so the keys are kept on a stack. After reading {"a": 1, "b": {"c": 2, it holds a, b
 * and c. The next key is compared only with c, and the end of the inner map pops c.
 *
 * A small map is searched linearly. A large one gets a hash table, on a second stack. It is not a
 * jobq__hash_table, which copies its keys and does not resist keys that were chosen to collide.
 */
#ifndef JOBQ_PAYLOAD_KEYS_H
#define JOBQ_PAYLOAD_KEYS_H

#include <jobqueue/payload.h>

#include "util/buf.h"

/* The number of keys that fit without an allocation, and the largest map that is searched
 * linearly. */
enum { JOBQ__KEYS_INLINE = 32, JOBQ__KEYS_LINEAR = 16 };

/* A string key is not copied. It is stored as an offset into one of two buffers (jobq__keys.bases):
 * the encoded payload, or the buffer for JSON keys that had to be unescaped. A parameter named
 * `base` is one of these values. */
enum { JOBQ__KEY_INPUT = 0, JOBQ__KEY_DECODED = 1 };

typedef struct {
    uint64_t value;  /* integer value or string offset */
    uint32_t length; /* of a string */
    uint32_t tag;    /* 2 low bits for the integer type or the string's base, then a hash */
} jobq__key;

/* One open map's part of the stacks. */
typedef struct {
    size_t first;        /* the position of its first key in jobq__keys.keys */
    size_t table_offset; /* the byte offset of its hash table in jobq__keys.slots */
    size_t table_size;   /* the number of slots in that table; 0 during linear search */
} jobq__map_keys;

/* The two stacks of one reader or writer. */
typedef struct {
    jobq__key *keys; /* inline_keys or a heap array */
    size_t count, cap;
    /* The hash tables. A slot is a uint32_t: a key's position in its map, from 1, or 0 if free. */
    jobq__buf slots;
    const char *bases[2]; /* the two buffers; the owner sets them before it adds a key */
    uint64_t seed[2];     /* random, so that an attacker cannot choose colliding keys */
    bool seeded;
    jobq__key inline_keys[JOBQ__KEYS_INLINE];
} jobq__keys;

/* The struct points into itself, so it must not be moved afterwards. */
void jobq__keys_init(jobq__keys *keys);
/* Empties the stacks for the next payload. Small allocations are kept. */
void jobq__keys_reset(jobq__keys *keys);
void jobq__keys_free(jobq__keys *keys);

static inline void jobq__keys_begin(const jobq__keys *keys, jobq__map_keys *map)
{
    *map = (jobq__map_keys){.first = keys->count, .table_offset = keys->slots.n};
}

/* Adds a key to `map`, which must be the innermost one. A string key's text must be at
 * keys->bases[base] + offset. Returns 0 if it was added, 1 if it is a duplicate, or JOBQ_ENOMEM,
 * for which the caller sets the error message. */
int jobq__keys_add(jobq__keys *keys, jobq__map_keys *map, const jobq_token *key, int base,
                   size_t offset);

static inline void jobq__keys_end(jobq__keys *keys, const jobq__map_keys *map)
{
    keys->count = map->first;
    keys->slots.n = map->table_offset;
}

#endif
