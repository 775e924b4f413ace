/* SPDX-License-Identifier: MIT
 *
 * A growable byte buffer and an arena allocator. After an allocation failure a buffer ignores
 * further writes, so callers only need to check `failed` at the end.
 */
#ifndef JOBQ_UTIL_BUF_H
#define JOBQ_UTIL_BUF_H

#include <jobqueue/statement.h>

/* GCC and Clang announce AddressSanitizer differently. */
#if defined(__SANITIZE_ADDRESS__)
#define JOBQ__HAS_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define JOBQ__HAS_ASAN 1
#endif
#endif

typedef struct {
    char *p;
    size_t n, cap;
    bool failed; /* an allocation failed, so the contents are incomplete */
} jobq__buf;     /* zero-initialise */

bool jobq__buf_reserve(jobq__buf *b, size_t more); /* returns false if out of memory */
void jobq__buf_add(jobq__buf *b, const void *p, size_t n);
void jobq__buf_addc(jobq__buf *b, char c);
void jobq__buf_adds(jobq__buf *b, const char *s);
void jobq__buf_addf(jobq__buf *b, const char *fmt, ...) JOBQ_PRINTF(2, 3);
const char *jobq__buf_text(jobq__buf *b); /* NUL-terminated, "" when empty or failed */
void jobq__buf_reset(jobq__buf *b);       /* keeps the memory */
void jobq__buf_free(jobq__buf *b);

typedef struct jobq__arena_chunk jobq__arena_chunk;
typedef struct {
    jobq__arena_chunk *chunks;
} jobq__arena; /* zero-initialise */

void *jobq__arena_alloc(jobq__arena *a, size_t n); /* 16-byte aligned, zeroed; NULL: no memory */
/* Makes room for one more element in an array of `count` elements that this function has built.
 * Returns the array, which may have moved, or NULL if out of memory. */
void *jobq__arena_grow(jobq__arena *a, void *array, size_t count, size_t size);
void *jobq__arena_copy(jobq__arena *a, const void *p, size_t n); /* appends a NUL */
/* Like jobq__arena_copy. The slice's pointer is NULL if out of memory. */
jobq_slice jobq__arena_slice(jobq__arena *a, const void *p, size_t n);
void jobq__arena_reset(jobq__arena *a); /* keeps one chunk for reuse */
void jobq__arena_free(jobq__arena *a);

/* Reads a big-endian integer of up to 8 bytes. It is signed unless it has only one byte. */
static inline int64_t jobq__read_int_be(const unsigned char *bytes, size_t size)
{
    uint64_t value = size > 1 && (bytes[0] & 0x80) ? UINT64_MAX : 0;

    for (size_t i = 0; i < size; i++)
        value = value << 8 | bytes[i];
    return (int64_t)value;
}

#endif
