/* SPDX-License-Identifier: MIT
 *
 * Detects duplicate keys in the maps that a payload reader has entered and not yet left. An integer
 * and its decimal string count as the same key, as in PHP arrays. Small maps are searched linearly.
 * Large maps use a randomly seeded hash table to resist hash flooding. Keys are kept on a stack,
 * with the innermost map's on top.
 */
#ifndef JOBQ_PAYLOAD_KEYS_H
#define JOBQ_PAYLOAD_KEYS_H

#include <jobqueue/payload.h>

#include "util/buf.h"

/* The number of keys that fit without an allocation, and the largest map that is searched
 * linearly. */
enum { JOBQ__KEYS_INLINE = 32, JOBQ__KEYS_LINEAR = 16 };

/* A string key is not copied. It is stored as an offset into one of two buffers (jobq__keys.bases):
 * the input, or the buffer for JSON keys that had to be unescaped. A parameter named `base` is one
 * of these values. */
enum { JOBQ__KEY_INPUT = 0, JOBQ__KEY_DECODED = 1 };

typedef struct {
    uint64_t value; /* integer value or string offset */
    uint64_t tag;   /* type and string length */
} jobq__key;

/* One open map's part of the stacks. */
typedef struct {
    size_t first;      /* the position of its first key in jobq__keys.keys */
    size_t index_at;   /* the byte offset of its hash table in jobq__keys.slots */
    size_t index_size; /* the number of slots in that table; 0 during linear search */
} jobq__map_keys;

typedef struct {
    jobq__key *keys; /* inline_keys or a heap array */
    size_t count, cap;
    /* The hash tables. A slot is a uint32_t: a key's position in its map, from 1, or 0 if free. */
    jobq__buf slots;
    const char *bases[2];
    uint64_t seed[2];
    bool seeded;
    jobq__key inline_keys[JOBQ__KEYS_INLINE];
} jobq__keys;

void jobq__keys_init(jobq__keys *keys); /* must not be moved afterwards */
void jobq__keys_reset(jobq__keys *keys);
void jobq__keys_free(jobq__keys *keys);

void jobq__keys_begin(jobq__keys *keys, jobq__map_keys *map);
/* Adds a key to the innermost map. Returns 0, 1 for a duplicate, or JOBQ_ENOMEM without setting the
 * thread's error. */
int jobq__keys_add(jobq__keys *keys, jobq__map_keys *map, const jobq_token *key, int base,
                   size_t offset);
void jobq__keys_end(jobq__keys *keys, const jobq__map_keys *map);

#endif
