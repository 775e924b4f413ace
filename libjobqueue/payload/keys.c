/* SPDX-License-Identifier: MIT
 *
 * The key stack, and open-addressing hash tables with SipHash-1-3. Memory grows with the keys
 * actually read, not with a declared count.
 */
#include "payload/keys.h"

#include <string.h>

#include "payload/json_text.h"
#include "util/alloc.h"
#include "util/rng.h"

/* The low TAG_BITS of a jobq__key's tag hold one of the types below. The other bits are a hash, so
 * that most different keys are told apart without reading their text. It is a SipHash in a map with
 * a hash table, and otherwise only a few of the string's bytes. */
enum {
    TAG_INPUT = JOBQ__KEY_INPUT,     /* 0: a string in the input */
    TAG_DECODED = JOBQ__KEY_DECODED, /* 1: a string in the buffer of unescaped JSON keys */
    TAG_INT = 2,
    TAG_UINT = 3
};
enum {
    TAG_BITS = 2,
    TAG_TYPE_MASK = (1 << TAG_BITS) - 1,
    TAG_INTEGER_BIT = 2, /* set in both integer types */
    TAG_BASE_BIT = 1     /* selects a string's buffer */
};

enum { KEEP_BYTES = 64 * 1024 }; /* larger buffers are freed on reset */

void jobq__keys_init(jobq__keys *keys)
{
    keys->keys = keys->inline_keys;
    keys->cap = JOBQ__KEYS_INLINE;
    keys->count = 0;
    keys->slots = (jobq__buf){0};
    keys->seeded = false;
}

void jobq__keys_free(jobq__keys *keys)
{
    if (keys->keys != keys->inline_keys)
        jobq__free(keys->keys);
    jobq__buf_free(&keys->slots);
    jobq__keys_init(keys);
}

void jobq__keys_reset(jobq__keys *keys)
{
    if (keys->cap * sizeof(jobq__key) > KEEP_BYTES || keys->slots.cap > KEEP_BYTES ||
        keys->slots.failed)
        jobq__keys_free(keys);
    keys->count = keys->slots.n = 0;
}

/* ---- key normalization ----------------------------------------------------------------------- */

/* Converts a string to an integer token if it is that integer's canonical decimal form. */
static bool parse_integer_key(const char *p, size_t n, jobq_token *out)
{
    bool is_integer, truncated;

    if (n == 0 || (p[0] != '-' && (p[0] < '0' || p[0] > '9')))
        return false; /* a shortcut for most keys */
    if (jobq__json_number_length(p, n, &is_integer, &truncated) != n || !is_integer)
        return false;
    if (p[0] == '-' && p[1] == '0') /* "-0" is valid JSON, but not canonical */
        return false;
    return jobq__json_integer(p, n, out);
}

static uint32_t sample_bytes(const char *text, size_t n)
{
    const unsigned char *p = (const unsigned char *)text;

    return n == 0 ? 0 : (uint32_t)(p[0] << 16 | p[(n - 1) / 2] << 8 | p[n - 1]);
}

static jobq__key make_key(const jobq_token *token, int base, size_t offset)
{
    jobq_token parsed;

    if (token->kind == JOBQ_STR && parse_integer_key(token->as.text.p, token->as.text.n, &parsed))
        token = &parsed;
    if (token->kind == JOBQ_INT)
        return (jobq__key){.value = (uint64_t)token->as.integer, .tag = TAG_INT};
    if (token->kind == JOBQ_UINT)
        return (jobq__key){.value = token->as.unsigned_integer, .tag = TAG_UINT};
    return (jobq__key){offset, (uint32_t)token->as.text.n,
                       sample_bytes(token->as.text.p, token->as.text.n) << TAG_BITS |
                           (uint32_t)base};
}

static bool is_string(jobq__key key)
{
    return !(key.tag & TAG_INTEGER_BIT);
}

static const char *key_string(const jobq__keys *keys, jobq__key key)
{
    return keys->bases[key.tag & TAG_BASE_BIT] + key.value;
}

static inline bool same_key(const jobq__keys *keys, const jobq__key *a, jobq__key b)
{
    if (!is_string(b))
        return a->value == b.value && a->tag == b.tag;
    return (a->tag | TAG_BASE_BIT) == (b.tag | TAG_BASE_BIT) && a->length == b.length &&
           !memcmp(key_string(keys, *a), key_string(keys, b), b.length);
}

/* ---- SipHash-1-3, which also protects Python's dictionaries ---------------------------------- */

static uint64_t rotate(uint64_t x, int by)
{
    return x << by | x >> (64 - by);
}

static inline void sip_round(uint64_t v[4])
{
    v[0] += v[1];
    v[1] = rotate(v[1], 13) ^ v[0];
    v[0] = rotate(v[0], 32);
    v[2] += v[3];
    v[3] = rotate(v[3], 16) ^ v[2];
    v[0] += v[3];
    v[3] = rotate(v[3], 21) ^ v[0];
    v[2] += v[1];
    v[1] = rotate(v[1], 17) ^ v[2];
    v[2] = rotate(v[2], 32);
}

static inline void sip_word(uint64_t v[4], uint64_t word)
{
    v[3] ^= word;
    sip_round(v);
    v[0] ^= word;
}

static uint64_t sip_hash(const uint64_t seed[2], const char *p, size_t n)
{
    uint64_t v[4] = {seed[0] ^ 0x736f6d6570736575u, seed[1] ^ 0x646f72616e646f6du,
                     seed[0] ^ 0x6c7967656e657261u, seed[1] ^ 0x7465646279746573u};
    uint64_t word, last = (uint64_t)n << 56;
    size_t aligned_n = n & ~(size_t)7;

    for (size_t i = 0; i < aligned_n; i += 8) {
        memcpy(&word, p + i, 8);
        sip_word(v, word);
    }
    for (size_t i = aligned_n; i < n; i++)
        last |= (uint64_t)(unsigned char)p[i] << 8 * (i - aligned_n);
    sip_word(v, last);
    v[2] ^= 0xff;
    sip_round(v);
    sip_round(v);
    sip_round(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

/* Returns the key with its SipHash in its tag. */
static jobq__key with_hash(const jobq__keys *keys, jobq__key key)
{
    const uint64_t hash = is_string(key)
                              ? sip_hash(keys->seed, key_string(keys, key), key.length)
                              : sip_hash(keys->seed, (const char *)&key.value, sizeof(key.value));

    key.tag = (uint32_t)hash << TAG_BITS | (key.tag & TAG_TYPE_MASK);
    return key;
}

/* ---- the hash table of a large map ----------------------------------------------------------- */

/* Returns the slot of the map's hash table that holds an equal key, or the free one where the key
 * belongs. */
static inline uint32_t *find_slot(jobq__keys *keys, const jobq__map_keys *map, jobq__key key)
{
    size_t mask = map->table_size - 1;
    uint32_t *slots = (void *)(keys->slots.p + map->table_offset);
    size_t i = key.tag >> TAG_BITS & mask;

    while (slots[i] && !same_key(keys, &keys->keys[map->first + slots[i] - 1], key))
        i = (i + 1) & mask;
    return &slots[i];
}

/* Creates the innermost map's hash table or enlarges it, and inserts all of the map's keys. Returns
 * false if out of memory. */
static bool grow_hash_table(jobq__keys *keys, jobq__map_keys *map)
{
    enum { SLOTS_PER_KEY = 8 };
    const size_t size = (keys->count - map->first) * SLOTS_PER_KEY; /* a power of two */
    const bool has_hashes = map->table_size > 0;

    keys->slots.n = map->table_offset;
    if (!jobq__buf_reserve(&keys->slots, size * sizeof(uint32_t)))
        return false;
    if (!keys->seeded)
        jobq__rng_bytes(keys->seed, sizeof(keys->seed));
    keys->seeded = true;
    map->table_size = size;
    keys->slots.n += size * sizeof(uint32_t);
    memset(keys->slots.p + map->table_offset, 0, size * sizeof(uint32_t));
    for (size_t i = map->first; i < keys->count; i++) {
        if (!has_hashes)
            keys->keys[i] = with_hash(keys, keys->keys[i]);
        *find_slot(keys, map, keys->keys[i]) = (uint32_t)(i - map->first + 1);
    }
    return true;
}

static bool reserve_key(jobq__keys *keys)
{
    jobq__key *grown;

    if (keys->count < keys->cap)
        return true;
    grown = jobq__realloc(keys->keys == keys->inline_keys ? NULL : keys->keys,
                          keys->cap * 2 * sizeof(*grown));
    if (!grown)
        return false;
    if (keys->keys == keys->inline_keys)
        memcpy(grown, keys->inline_keys, sizeof(keys->inline_keys));
    keys->keys = grown;
    keys->cap *= 2;
    return true;
}

static bool contains_linear(const jobq__keys *keys, const jobq__map_keys *map, jobq__key key)
{
    for (size_t i = map->first; i < keys->count; i++)
        if (same_key(keys, &keys->keys[i], key))
            return true;
    return false;
}

int jobq__keys_add(jobq__keys *keys, jobq__map_keys *map, const jobq_token *token, int base,
                   size_t offset)
{
    jobq__key key = make_key(token, base, offset);
    size_t n = keys->count - map->first;

    if (!reserve_key(keys))
        return JOBQ_ENOMEM;
    /* The hash table of a large map is kept at most half full. */
    if (n >= JOBQ__KEYS_LINEAR && n * 2 >= map->table_size && !grow_hash_table(keys, map))
        return JOBQ_ENOMEM;

    if (map->table_size) {
        uint32_t *slot;

        key = with_hash(keys, key);
        slot = find_slot(keys, map, key);
        if (*slot != 0)
            return 1;
        *slot = (uint32_t)(n + 1);
    } else if (contains_linear(keys, map, key)) {
        return 1;
    }
    keys->keys[keys->count++] = key;
    return 0;
}
