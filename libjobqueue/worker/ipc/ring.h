/* SPDX-License-Identifier: MIT
 *
 * A lock-free ring buffer in shared memory. Processes may map it at different addresses, so it
 * holds no pointer: the functions take `base`, the start of the slot.
 */
#ifndef JOBQ_WORKER_IPC_RING_H
#define JOBQ_WORKER_IPC_RING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef _Atomic uint32_t jobq__atomic_u32;
typedef _Atomic int64_t jobq__atomic_i64;
typedef _Atomic uint64_t jobq__atomic_u64;

/* Ring buffer with one producer and one consumer. Messages are contiguous, and head and tail
 * only increase:
 *
 *   | len | bytes, padded to 8 | len | ... | WRAP |     (WRAP: continue at the start)
 *   ^ tail (consumer)                      ^ head (producer)
 *
 * The producer publishes a message by advancing head, and the consumer frees it by advancing tail.
 * The consumer can read ahead with its own cursor, so a result stays in the ring until it has been
 * written to the database. */
typedef struct {
    jobq__atomic_u64 head, tail;
    uint32_t size;   /* size of the data area in bytes, a power of two */
    uint32_t offset; /* the data area starts at base + offset */
} jobq__ring;

/* Returns n contiguous bytes, or NULL if the ring is full. Publish with the same n. */
void *jobq__ring_reserve(jobq__ring *ring, char *base, size_t n);
void jobq__ring_publish(jobq__ring *ring, size_t n);
/* Returns the message at *cursor (initially tail) and advances the cursor, or returns NULL. */
const void *jobq__ring_peek(const jobq__ring *ring, const char *base, uint64_t *cursor,
                            size_t *n_out);
/* Frees all messages before the cursor. */
void jobq__ring_release(jobq__ring *ring, uint64_t cursor);
bool jobq__ring_is_empty(const jobq__ring *ring);

#endif
