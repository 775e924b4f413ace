/* SPDX-License-Identifier: MIT
 *
 * Random bytes, read from the kernel in blocks of 256 so that most ids need no system call.
 */
#include "util/rng.h"

#include <string.h>

#include "util/os/fork.h"
#include "util/os/platform.h"

static _Thread_local struct {
    unsigned char bytes[256];
    size_t left;
    int64_t fork_generation; /* detects a fork, as a child must not repeat its parent's bytes */
    uint64_t seed;           /* if not 0, tests get a deterministic stream with this state */
} pool;

/* splitmix64 (Steele, Lea, Flood 2014), which generates the deterministic stream for tests. */
static uint64_t mix(uint64_t *state)
{
    uint64_t z = (*state += 0x9e3779b97f4a7c15u);

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static void refill(void)
{
    size_t filled = 0;

    while (filled < sizeof(pool.bytes)) {
        ssize_t n = jobq__os_random(pool.bytes + filled, sizeof(pool.bytes) - filled);

        if (n > 0)
            filled += (size_t)n;
    }
    pool.left = sizeof(pool.bytes);
    pool.fork_generation = jobq__fork_generation();
}

void jobq__rng_bytes(void *p, size_t n)
{
    unsigned char *out = p;

    if (pool.seed) {
        for (size_t i = 0; i < n; i++)
            out[i] = (unsigned char)mix(&pool.seed);
        return;
    }
    while (n > 0) {
        size_t part;

        if (pool.left == 0 || pool.fork_generation != jobq__fork_generation())
            refill();
        part = n < pool.left ? n : pool.left;
        memcpy(out, pool.bytes + sizeof(pool.bytes) - pool.left, part);
        pool.left -= part;
        out += part;
        n -= part;
    }
}

uint64_t jobq__rng_u64(void)
{
    uint64_t value;

    jobq__rng_bytes(&value, sizeof(value));
    return value;
}

double jobq__rng_unit(void)
{
    return (double)(jobq__rng_u64() >> 11) / 9007199254740992.0; /* 53 bits over 2^53 */
}

void jobq__rng_seed(uint64_t seed)
{
    pool.seed = seed;
}
