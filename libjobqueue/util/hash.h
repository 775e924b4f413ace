/* SPDX-License-Identifier: MIT
 *
 * The FNV-1a hash. Stored checksums and lock keys depend on its values.
 */
#ifndef JOBQ_UTIL_HASH_H
#define JOBQ_UTIL_HASH_H

#include <stddef.h>
#include <stdint.h>

static inline uint32_t jobq__hash32(const void *p, size_t n)
{
    uint32_t hash = UINT32_C(2166136261);

    for (size_t i = 0; i < n; i++)
        hash = (hash ^ ((const unsigned char *)p)[i]) * UINT32_C(16777619);
    return hash;
}

#define JOBQ__HASH64_START UINT64_C(14695981039346656037)

/* Adds bytes to `hash`, which is JOBQ__HASH64_START or the result of an earlier call. */
static inline uint64_t jobq__hash64(uint64_t hash, const void *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        hash = (hash ^ ((const unsigned char *)p)[i]) * UINT64_C(1099511628211);
    return hash;
}

#endif
