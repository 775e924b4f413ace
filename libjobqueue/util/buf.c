/* SPDX-License-Identifier: MIT
 *
 * Growable byte buffers, and arenas that consist of a list of chunks.
 */
#include "util/buf.h"

#include <stdarg.h>
#include <string.h>

#include "util/alloc.h"
#include "util/str.h"

/* AddressSanitizer sees a chunk as one allocation. All bytes that the arena has not handed out are
 * therefore poisoned, including a red zone after each allocation. */
#ifdef JOBQ__HAS_ASAN
#include <sanitizer/asan_interface.h>
enum { ARENA_RED_ZONE = 16 };
#else
#define ASAN_POISON_MEMORY_REGION(p, n) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(p, n) ((void)0)
enum { ARENA_RED_ZONE = 0 };
#endif

/* Chunks grow from the first size to the full size. Only a single larger allocation gets a larger
 * one. The first is small because every job has its own arena. */
enum { FIRST_CHUNK_SIZE = 512, FULL_CHUNK_SIZE = 16 * 1024 };
enum { ARENA_ALIGNMENT = 16 };

bool jobq__buf_reserve(jobq__buf *b, size_t more)
{
    size_t cap = b->cap ? b->cap : 128;
    char *p;

    if (b->failed)
        return false;
    if (b->cap - b->n >= more)
        return true;
    while (cap - b->n < more)
        cap *= 2;
    p = jobq__realloc(b->p, cap);
    if (!p) {
        b->failed = true;
        return false;
    }
    b->p = p;
    b->cap = cap;
    return true;
}

void jobq__buf_add(jobq__buf *b, const void *p, size_t n)
{
    if (n == 0 || b->failed || (n > b->cap - b->n && !jobq__buf_reserve(b, n)))
        return;
    b->n += n;
    memcpy(b->p + b->n - n, p, n);
}

void jobq__buf_addc(jobq__buf *b, char c)
{
    if (!b->failed && (b->n < b->cap || jobq__buf_reserve(b, 1)))
        b->p[b->n++] = c;
}

void jobq__buf_adds(jobq__buf *b, const char *s)
{
    jobq__buf_add(b, s, strlen(s));
}

void jobq__buf_addf(jobq__buf *b, const char *fmt, ...)
{
    va_list ap;
    int n;

    va_start(ap, fmt);
    n = jobq__vformat(NULL, 0, fmt, ap);
    va_end(ap);
    if (n < 0 || !jobq__buf_reserve(b, (size_t)n + 1))
        return;
    va_start(ap, fmt);
    jobq__vformat(b->p + b->n, (size_t)n + 1, fmt, ap);
    va_end(ap);
    b->n += (size_t)n;
}

const char *jobq__buf_text(jobq__buf *b)
{
    if (!jobq__buf_reserve(b, 1))
        return "";
    b->p[b->n] = '\0';
    return b->p;
}

void jobq__buf_reset(jobq__buf *b)
{
    b->n = 0;
    b->failed = false;
}

void jobq__buf_free(jobq__buf *b)
{
    jobq__free(b->p);
    memset(b, 0, sizeof(*b));
}

struct jobq__arena_chunk {
    jobq__arena_chunk *next;
    size_t used, size;
    _Alignas(ARENA_ALIGNMENT) char bytes[];
};

/* Adds a chunk of at least `n` bytes. Allocations come only from the newest chunk. */
static jobq__arena_chunk *add_chunk(jobq__arena *a, size_t n)
{
    size_t size = a->chunks ? a->chunks->size * 4 : FIRST_CHUNK_SIZE;
    jobq__arena_chunk *chunk;

    size = size > FULL_CHUNK_SIZE ? FULL_CHUNK_SIZE : size;
    size = size < n ? n : size;
    chunk = jobq__alloc(sizeof(*chunk) + size);
    if (!chunk)
        return NULL;
    chunk->used = 0;
    chunk->size = size;
    chunk->next = a->chunks;
    a->chunks = chunk;
    ASAN_POISON_MEMORY_REGION(chunk->bytes, size);
    return chunk;
}

static inline void *take_uninitialized(jobq__arena *a, size_t n)
{
    size_t rounded = (n + ARENA_RED_ZONE + ARENA_ALIGNMENT - 1) & ~(size_t)(ARENA_ALIGNMENT - 1);
    jobq__arena_chunk *chunk = a->chunks;
    void *p;

    if (rounded < n) /* overflow */
        return NULL;
    if (!chunk || chunk->size - chunk->used < rounded)
        chunk = add_chunk(a, rounded);
    if (!chunk)
        return NULL;
    p = chunk->bytes + chunk->used;
    chunk->used += rounded;
    ASAN_UNPOISON_MEMORY_REGION(p, n);
    return p;
}

void *jobq__arena_alloc(jobq__arena *a, size_t n)
{
    void *p = take_uninitialized(a, n);

    return p ? memset(p, 0, n) : NULL;
}

/* The capacity is not stored: it doubles from 1, so the array is full exactly when `count` is 0 or
 * a power of two. */
void *jobq__arena_grow(jobq__arena *a, void *array, size_t count, size_t size)
{
    void *grown;

    if (count & (count - 1))
        return array;
    grown = jobq__arena_alloc(a, (count ? 2 * count : 1) * size);
    return grown && count ? memcpy(grown, array, count * size) : grown;
}

void *jobq__arena_copy(jobq__arena *a, const void *p, size_t n)
{
    char *copy = take_uninitialized(a, n + 1);

    if (!copy)
        return NULL;
    copy[n] = '\0';
    return n ? memcpy(copy, p, n) : copy;
}

jobq_slice jobq__arena_slice(jobq__arena *a, const void *p, size_t n)
{
    const void *copy = jobq__arena_copy(a, p, n);

    return (jobq_slice){copy, copy ? n : 0};
}

/* Frees all chunks but one, which is kept for reuse: the largest of at most FULL_CHUNK_SIZE. */
void jobq__arena_reset(jobq__arena *a)
{
    jobq__arena_chunk *keep = NULL, *next;

    for (jobq__arena_chunk *chunk = a->chunks; chunk; chunk = next) {
        jobq__arena_chunk *drop = chunk;

        next = chunk->next;
        if (chunk->size <= FULL_CHUNK_SIZE && (!keep || chunk->size > keep->size)) {
            drop = keep;
            keep = chunk;
        }
        jobq__free(drop);
    }
    if (keep) {
        keep->next = NULL;
        keep->used = 0;
        ASAN_POISON_MEMORY_REGION(keep->bytes, keep->size);
    }
    a->chunks = keep;
}

void jobq__arena_free(jobq__arena *a)
{
    while (a->chunks) {
        jobq__arena_chunk *chunk = a->chunks;

        a->chunks = chunk->next;
        jobq__free(chunk);
    }
}
