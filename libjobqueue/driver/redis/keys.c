/* SPDX-License-Identifier: MIT
 *
 * Key names. A queue's keys start with "{prefix:queue}" and store-wide keys with "{prefix}"; the
 * braces are the Cluster hash tag. '%', braces and colons in names are percent-encoded to prevent
 * collisions. The internal queue that holds a queue's failure-hook jobs (callbacks for dead jobs)
 * shares that queue's hash tag: "{prefix:queue}:hooks".
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/hash.h"

static void add_encoded(jobq__buf *out, jobq_slice name)
{
    static const char hex[] = "0123456789ABCDEF", reserved[] = "%{}:";
    const unsigned char *p = name.p;

    for (size_t i = 0; i < name.n; i++) {
        if (!memchr(reserved, p[i], strlen(reserved))) {
            jobq__buf_addc(out, (char)p[i]);
            continue;
        }
        jobq__buf_addc(out, '%');
        jobq__buf_addc(out, hex[p[i] >> 4]);
        jobq__buf_addc(out, hex[p[i] & 15]);
    }
}

void jobq__redis_set_prefix(rds_store *store, const char *prefix)
{
    jobq__buf_addc(&store->base, '{');
    add_encoded(&store->base, jobq__slice_text(prefix));
    jobq__buf_addc(&store->base, '}');
}

jobq__buf *jobq__redis_scratch(rds_store *store)
{
    jobq__buf_reset(&store->scratch);
    return &store->scratch;
}

jobq__buf *jobq__redis_prefix_key(rds_store *store, const char *suffix)
{
    jobq__buf *key = jobq__redis_scratch(store);

    jobq__buf_add(key, store->base.p, store->base.n);
    jobq__buf_adds(key, suffix);
    return key;
}

jobq__buf *jobq__redis_queue_key(rds_store *store, jobq_slice queue, const char *suffix)
{
    const bool internal = jobq__queue_is_internal(queue);
    const size_t skip = internal ? 1 : 0; /* the byte that marks the name of an internal queue */
    jobq__buf *key = jobq__redis_scratch(store);

    jobq__buf_add(key, store->base.p, store->base.n - 1); /* "{prefix" without "}" */
    jobq__buf_addc(key, ':');
    add_encoded(key, jobq__slice((const char *)queue.p + skip, queue.n - skip));
    jobq__buf_adds(key, internal ? "}:hooks" : "}");
    jobq__buf_adds(key, suffix);
    return key;
}

void jobq__redis_add_stream_key(rds_store *store, jobq_slice queue, uint8_t priority)
{
    const char digit = (char)('0' + priority % RDS_PRIORITIES);
    const char plain[] = {':', 'p', digit, '\0'}, admitted[] = {':', 'p', '1', digit, '\0'};
    const char *suffix = priority < RDS_PRIORITIES ? plain : admitted;

    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, suffix));
}

/* A worker's name in a stream's consumer group is "w" followed by its id. The prefix keeps it
 * distinct from the pseudo-consumers "requeued" and "rescued", which hold jobs that were delivered
 * and are ready again (see scripts/includes/streams.lua). */
void jobq__redis_add_consumer(rds_store *store, jobq_slice worker)
{
    jobq__buf *name = jobq__redis_scratch(store);

    jobq__buf_addc(name, 'w');
    jobq__buf_add(name, worker.p, worker.n);
    jobq__redis_add_buf(&store->conn, name);
}

uint32_t jobq__redis_queue_hash(jobq_slice queue)
{
    return jobq__hash32(queue.p, queue.n);
}
