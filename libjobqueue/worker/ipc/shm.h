/* SPDX-License-Identifier: MIT
 *
 * The memory that a worker's processes share, and the pipes by which they wake each other. There
 * are four mappings. For 4 children that each run one job at a time, they hold:
 *
 *     control_block    the control block, followed by 8 slots
 *     body_buffers     8 overflow buffers, one per slot, for a body that is too large for the ring
 *     result_buffers   the same for a result
 *     deliveries       the delivery table, with 4096 entries
 *
 * An inline worker has only the control block. The buffers occupy only address space until they are
 * used.
 */
#ifndef JOBQ_WORKER_IPC_SHM_H
#define JOBQ_WORKER_IPC_SHM_H

#include "util/os/fd.h"
#include "worker/ipc/control_block.h"
#include "worker/ipc/delivery.h"
#include "worker/ipc/messages.h"
#include "worker/ipc/slot.h"

/* One process's pointers into the shared memory, and the pipes that wake the other processes. */
typedef struct {
    jobq__control_block *control_block; /* start of the mapping */
    char *slots;                        /* slot i at slots + i * slot_size */
    size_t slot_size, size;             /* in bytes, of one slot and of the mapping */
    char *body_buffers;                 /* one overflow buffer per slot (MAP_NORESERVE) */
    size_t body_buffer_size;
    char *result_buffers; /* likewise, for large results */
    size_t result_buffer_size;
    jobq__delivery *deliveries; /* NULL in children */
    size_t delivery_count;
    int dispatcher_wakeup[2], master_wakeup[2]; /* pipes: [0] read, [1] write */
    uint32_t concurrency;                       /* maximum jobs per child */
    int (*slot_wakeups)[2]; /* a pipe per slot if concurrency > 1, otherwise NULL */
} jobq__shared;

/* Maps the memory and creates the pipes. `processes` is the largest size that the pool can have, or
 * 0 for a worker without children. Returns 0 or an error code. */
int jobq__shared_new(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                     size_t max_body, size_t max_result);
void jobq__shared_free(jobq__shared *shared);
/* In a child: unmaps the delivery table and the other slots, and closes their pipes. */
void jobq__shared_restrict_to_slot(jobq__shared *shared, uint32_t slot);

static inline void jobq__wake_master(const jobq__shared *shared)
{
    jobq__fd_wake(shared->master_wakeup[1]);
}
static inline void jobq__wake_dispatcher(const jobq__shared *shared)
{
    jobq__fd_wake(shared->dispatcher_wakeup[1]);
}

static inline jobq__slot *jobq__slot_at(const jobq__shared *shared, uint32_t i)
{
    return (jobq__slot *)(void *)(shared->slots + (size_t)i * shared->slot_size);
}
static inline char *jobq__slot_body_buffer(const jobq__shared *shared, size_t i)
{
    return shared->body_buffers + i * shared->body_buffer_size;
}
static inline char *jobq__slot_result_buffer(const jobq__shared *shared, size_t i)
{
    return shared->result_buffers + i * shared->result_buffer_size;
}

#endif
