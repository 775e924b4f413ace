/* SPDX-License-Identifier: MIT
 *
 * Builds key names. Their braces are the Cluster hash tag. '%', braces and colons in names are
 * percent-encoded to prevent collisions. The internal queue of a queue's failure hooks shares its
 * hash tag: "{prefix:queue}:hooks".
 *
 * Keys are built in the store's one scratch buffer, so each is valid only until the next is built.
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

void jobq__redis_add_stream_key(rds_store *store, jobq_slice queue, uint8_t stream)
{
    /* Every fetch may need this key, so the number is formatted without snprintf(). */
    const char digit = (char)('0' + stream % RDS_PRIORITIES);
    const char one_digit[] = {':', 'p', digit, '\0'}, two_digits[] = {':', 'p', '1', digit, '\0'};
    const char *suffix = stream < RDS_PRIORITIES ? one_digit : two_digits;

    jobq__redis_add_buf(&store->conn, jobq__redis_queue_key(store, queue, suffix));
}

/* The "w" avoids a clash with the consumers "requeued" and "rescued". */
void jobq__redis_add_consumer(rds_store *store, jobq_slice worker)
{
    jobq__buf *name = jobq__redis_scratch(store);

    jobq__buf_addc(name, 'w');
    jobq__buf_add(name, worker.p, worker.n);
    jobq__redis_add_buf(&store->conn, name);
}

void jobq__redis_add_worker_command(rds_store *store, const char *command, const char *suffix,
                                    jobq_slice worker, size_t argc)
{
    jobq__buf *key = jobq__redis_prefix_key(store, suffix);

    jobq__buf_add(key, worker.p, worker.n);
    jobq__redis_begin_command(&store->conn, command, argc);
    jobq__redis_add_buf(&store->conn, key);
}

uint32_t jobq__redis_queue_hash(jobq_slice queue)
{
    return jobq__hash32(queue.p, queue.n);
}
