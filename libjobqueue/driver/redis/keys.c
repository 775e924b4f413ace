/* SPDX-License-Identifier: MIT
 *
 * Key names. A queue's keys start with "{prefix:queue}" and store-wide keys with "{prefix}"; the
 * braces are the Cluster hash tag. '%', braces and colons in names are percent-encoded to prevent
 * collisions. An internal queue shares the hash tag of its parent: "{prefix:queue}:hooks".
 */
#include <string.h>

#include "driver/redis/redis.h"

static void add_encoded(jobq__buf *out, jobq_slice name)
{
    static const char hex[] = "0123456789ABCDEF";
    const unsigned char *p = name.p;

    for (size_t i = 0; i < name.n; i++) {
        if (!memchr("%{}:", p[i], 4)) {
            jobq__buf_addc(out, (char)p[i]);
            continue;
        }
        jobq__buf_addc(out, '%');
        jobq__buf_addc(out, hex[p[i] >> 4]);
        jobq__buf_addc(out, hex[p[i] & 15]);
    }
}

void jobq__redis_add_base(const rds_store *store, jobq__buf *out, jobq_slice queue)
{
    const bool internal = queue.n > 0 && *(const char *)queue.p == '\x01';

    if (!store->base.n) { /* the prefix itself */
        jobq__buf_addc(out, '{');
        add_encoded(out, queue);
        jobq__buf_addc(out, '}');
        return;
    }
    jobq__buf_add(out, store->base.p, store->base.n - 1);
    jobq__buf_addc(out, ':');
    add_encoded(out, jobq__slice((const char *)queue.p + internal, queue.n - internal));
    jobq__buf_addc(out, '}');
    if (internal)
        jobq__buf_adds(out, ":hooks");
}

uint32_t jobq__redis_hash(jobq_slice queue)
{
    uint32_t hash = 2166136261u;

    for (size_t i = 0; i < queue.n; i++)
        hash = (hash ^ ((const unsigned char *)queue.p)[i]) * 16777619u;
    return hash;
}
