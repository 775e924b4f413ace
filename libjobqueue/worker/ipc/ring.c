/* SPDX-License-Identifier: MIT
 *
 * Each message has an eight-byte header with its length. If a message does not fit before the end
 * of the buffer, a header with the value WRAP sends the reader back to the start.
 *
 * A cursor, such as `head` (the writer's) or `tail` (the reader's), counts bytes and never wraps.
 * The size is a power of two, so `cursor & (size - 1)` is its position in the buffer. With a size
 * of 64, a tail of 56 and a head of 80, 24 bytes are in use and the next write is at position 16.
 */
#include "worker/ipc/ring.h"

enum { HEADER_SIZE = 8 };
#define WRAP UINT32_MAX /* too large for an enum */

static uint64_t padded_size(size_t n)
{
    return HEADER_SIZE + (((uint64_t)n + 7) & ~(uint64_t)7);
}

static char *data_at(const jobq__ring *ring, char *base, uint64_t cursor)
{
    return base + ring->offset + (cursor & (ring->size - 1));
}

/* Returns the bytes to leave unused at the end of the buffer, so that `need` bytes are
 * contiguous. */
static uint64_t skip_for(const jobq__ring *ring, uint64_t head, uint64_t need)
{
    uint64_t remaining = ring->size - (head & (ring->size - 1));

    return remaining < need ? remaining : 0;
}

void *jobq__ring_reserve(jobq__ring *ring, char *base, size_t n)
{
    const uint64_t head = atomic_load_explicit(&ring->head, memory_order_relaxed);
    const uint64_t tail = atomic_load_explicit(&ring->tail, memory_order_acquire);
    const uint64_t skip = skip_for(ring, head, padded_size(n));

    if (n > ring->size || ring->size - (head - tail) < skip + padded_size(n))
        return NULL;
    if (skip)
        *(uint32_t *)(void *)data_at(ring, base, head) = WRAP;
    *(uint32_t *)(void *)data_at(ring, base, head + skip) = (uint32_t)n;
    return data_at(ring, base, head + skip) + HEADER_SIZE;
}

void jobq__ring_publish(jobq__ring *ring, size_t n)
{
    uint64_t head = atomic_load_explicit(&ring->head, memory_order_relaxed), need = padded_size(n);

    atomic_store_explicit(&ring->head, head + skip_for(ring, head, need) + need,
                          memory_order_release);
}

const void *jobq__ring_peek(const jobq__ring *ring, const char *base, uint64_t *cursor,
                            size_t *n_out)
{
    uint64_t head = atomic_load_explicit(&ring->head, memory_order_acquire);
    uint64_t start = *cursor;
    uint64_t position = start & (ring->size - 1);
    const char *data = base + ring->offset;
    uint32_t n;

    if (start == head || head - start > ring->size)
        return NULL; /* there is no message, or the cursors are corrupt */
    n = *(const uint32_t *)(const void *)(data + position);
    if (n == WRAP) {
        start += ring->size - position;
        position = 0;
        n = *(const uint32_t *)(const void *)data;
    }

    /* A faulty job handler may have overwritten the ring. An invalid header counts as the end. */
    if (head - start > ring->size)
        return NULL; /* WRAP has led past the head */
    if (padded_size(n) > ring->size - position || padded_size(n) > head - start)
        return NULL; /* the message would extend past the buffer or the head */

    *cursor = start + padded_size(n);
    *n_out = n;
    return data + position + HEADER_SIZE;
}

void jobq__ring_release(jobq__ring *ring, uint64_t cursor)
{
    atomic_store_explicit(&ring->tail, cursor, memory_order_release);
}

bool jobq__ring_is_empty(const jobq__ring *ring)
{
    return atomic_load_explicit(&ring->head, memory_order_acquire) ==
           atomic_load_explicit(&ring->tail, memory_order_relaxed);
}
