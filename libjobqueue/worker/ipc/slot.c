/* SPDX-License-Identifier: MIT
 *
 * The layout of a slot for a child that can run N jobs at once:
 *
 *     jobq__slot               the child's state (slot.h), including run entry 0
 *     job ring                 a ring buffer from the dispatcher to the child
 *     result ring              a ring buffer from the child to the dispatcher
 *     run entries 1 to N - 1
 *     N progress reports       one for each run entry
 *     N job logs               likewise
 */
#include "worker/ipc/slot.h"

#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/os/fd.h"
#include "util/os/platform.h"
#include "worker/ipc/job_progress.h"

static void reset_ring(jobq__ring *ring, uint32_t size, uint32_t offset)
{
    atomic_store_explicit(&ring->head, 0, memory_order_relaxed);
    atomic_store_explicit(&ring->tail, 0, memory_order_relaxed);
    ring->size = size;
    ring->offset = offset;
}

void jobq__slot_clear(jobq__slot *slot)
{
    const uint32_t rings_offset =
        (sizeof(jobq__slot) + JOBQ__CACHE_LINE - 1) / JOBQ__CACHE_LINE * JOBQ__CACHE_LINE;
    const size_t preserved = offsetof(jobq__slot, started);

    memset((char *)slot + preserved, 0, sizeof(*slot) - preserved);
    slot->trace.location[0] = '\0'; /* marks the stack trace as empty */
    reset_ring(&slot->jobs, JOBQ__JOB_RING_SIZE, rings_offset);
    reset_ring(&slot->results, JOBQ__RESULT_RING_SIZE, rings_offset + JOBQ__JOB_RING_SIZE);
    for (uint32_t i = 1; i < slot->concurrency; i++)
        memset(jobq__slot_run(slot, i), 0, sizeof(jobq__run));
    atomic_store(&slot->state, JOBQ__SLOT_FREE);
}

jobq__run *jobq__slot_run(const jobq__slot *slot, uint32_t i)
{
    jobq__slot *writable = (jobq__slot *)slot;
    char *after_rings = jobq__slot_base(writable) + slot->results.offset + JOBQ__RESULT_RING_SIZE;

    return i == 0 ? &writable->run : (jobq__run *)(void *)after_rings + (i - 1);
}

/* The reports begin where run entry N would be. */
jobq__progress_report *jobq__slot_progress(const jobq__slot *slot, uint32_t i)
{
    return (jobq__progress_report *)(void *)jobq__slot_run(slot, slot->concurrency) + i;
}

/* Likewise, the logs begin where progress report N would be. */
jobq__log_ring *jobq__slot_log(const jobq__slot *slot, uint32_t i)
{
    return (jobq__log_ring *)(void *)jobq__slot_progress(slot, slot->concurrency) + i;
}

static uint32_t used_runs(const jobq__slot *slot)
{
    const uint32_t used = atomic_load_explicit(&slot->runs_used, memory_order_acquire);

    return used < slot->concurrency ? used : slot->concurrency;
}

jobq__run *jobq__slot_find(const jobq__slot *slot, uint64_t number)
{
    for (uint32_t i = 0; i < used_runs(slot); i++)
        if (atomic_load(&jobq__slot_run(slot, i)->delivery_number) == number)
            return jobq__slot_run(slot, i);
    return NULL;
}

uint32_t jobq__slot_running(const jobq__slot *slot)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < used_runs(slot); i++)
        n += atomic_load(&jobq__slot_run(slot, i)->delivery_number) != 0;
    return n;
}

uint64_t jobq__slot_oldest(const jobq__slot *slot)
{
    uint64_t oldest = 0;

    for (uint32_t i = 0; i < used_runs(slot); i++) {
        const uint64_t number = atomic_load(&jobq__slot_run(slot, i)->delivery_number);

        if (number && (!oldest || number < oldest))
            oldest = number;
    }
    return oldest;
}

/* Of several callers, only the one that resets `sleeping` writes to the pipe. */
void jobq__slot_wake(jobq__slot *slot)
{
    uint32_t expected = JOBQ__ASLEEP_ON_FD;

    atomic_fetch_add(&slot->wakeup, 1);
    if (atomic_load(&slot->sleeping) == JOBQ__ASLEEP_ON_FD &&
        atomic_compare_exchange_strong(&slot->sleeping, &expected, JOBQ__AWAKE))
        jobq__fd_wake(slot->wakeup_fd);
    else if (atomic_load(&slot->sleeping))
        jobq__os_word_wake(&slot->wakeup);
}

void jobq__slot_sleep(jobq__slot *slot, uint32_t seen, int64_t timeout_ms)
{
    atomic_store(&slot->sleeping, JOBQ__ASLEEP);
    /* The wait compares the value again atomically, so no wakeup is lost. */
    if (atomic_load(&slot->wakeup) == seen)
        jobq__os_word_wait(&slot->wakeup, seen, timeout_ms);
    atomic_store(&slot->sleeping, JOBQ__AWAKE);
}

void jobq__slot_release_body(jobq__slot *slot, char *overflow)
{
    const int64_t used = atomic_load(&slot->overflow_used);

    if (used > 0)
        madvise(overflow, (size_t)used, MADV_REMOVE);
    atomic_store(&slot->overflow_used, 0);
}

void jobq__slot_release_result(jobq__slot *slot, char *overflow)
{
    const int64_t used = atomic_load(&slot->large_result_n);

    if (used > 0)
        madvise(overflow, (size_t)used, MADV_REMOVE);
    atomic_store(&slot->large_result_n, 0);
    atomic_store(&slot->large_result_owner, 0);
}
