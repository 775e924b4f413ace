/* SPDX-License-Identifier: MIT
 *
 * Lets msgpack-c append to a buffer. Unlike with a jobq_writer, values that are already encoded can
 * be appended in between. Running out of memory sets the buffer's `failed`.
 */
#ifndef JOBQ_PAYLOAD_PACKER_H
#define JOBQ_PAYLOAD_PACKER_H

#include <msgpack.h>

#include "util/buf.h"

static inline int jobq__packer_append(void *buf, const char *p, size_t n)
{
    jobq__buf_add(buf, p, n);
    return 0;
}

static inline msgpack_packer jobq__packer(jobq__buf *out)
{
    msgpack_packer packer;

    msgpack_packer_init(&packer, out, jobq__packer_append);
    return packer;
}

static inline void jobq__pack_string(jobq__buf *out, const char *p, size_t n)
{
    msgpack_packer packer = jobq__packer(out);

    msgpack_pack_str(&packer, n);
    msgpack_pack_str_body(&packer, p, n);
}

/* Builds a map whose size is not known in advance. Zero-initialise it. */
typedef struct {
    jobq__buf pairs;
    size_t count;
} jobq__map_builder;

/* The caller then appends the value to map->pairs. */
static inline void jobq__map_add_key(jobq__map_builder *map, const char *p, size_t n)
{
    jobq__pack_string(&map->pairs, p, n);
    map->count++;
}

/* Appends the map to `out`, and frees the builder. */
static inline void jobq__map_finish(jobq__map_builder *map, jobq__buf *out)
{
    msgpack_packer packer = jobq__packer(out);

    msgpack_pack_map(&packer, map->count);
    jobq__buf_add(out, map->pairs.p, map->pairs.n);
    out->failed |= map->pairs.failed;
    jobq__buf_free(&map->pairs);
}

#endif
