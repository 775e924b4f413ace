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
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/os/fd.h"
#include "util/os/platform.h"

enum { STATE_MASK = (1 << JOBQ__STATE_BITS) - 1, MARK_BITS = 3, MARK_MASK = (1 << MARK_BITS) - 1 };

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
static jobq__progress_report *locate_progress(const jobq__slot *slot, uint32_t i)
{
    return (jobq__progress_report *)(void *)jobq__slot_run(slot, slot->concurrency) + i;
}

/* Likewise, the logs begin where progress report N would be. */
jobq__log_ring *jobq__slot_log(const jobq__slot *slot, uint32_t i)
{
    return (jobq__log_ring *)(void *)locate_progress(slot, slot->concurrency) + i;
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

/* ---- the states of deliveries ---------------------------------------------------------------- */

static bool change_state(jobq__slot *slot, uint64_t number, unsigned from, unsigned to)
{
    uint64_t before = jobq__packed_state(number, from);

    return atomic_compare_exchange_strong(&slot->states[number % JOBQ__SLOT_CAPACITY], &before,
                                          jobq__packed_state(number, to));
}

bool jobq__slot_begin(jobq__slot *slot, uint64_t number)
{
    return change_state(slot, number, JOBQ__ASSIGNED, JOBQ__RUNNING);
}

bool jobq__slot_revoke(jobq__slot *slot, uint64_t number)
{
    return change_state(slot, number, JOBQ__ASSIGNED, JOBQ__REVOKED);
}

/* Uses compare-and-swap, because the dispatcher may already have read the result and reused the
 * entry. */
void jobq__slot_end(jobq__slot *slot, uint64_t number)
{
    change_state(slot, number, JOBQ__RUNNING, JOBQ__ENDED);
}

/* A delivery whose entry has been reused has ended. */
unsigned jobq__slot_delivery_state(const jobq__slot *slot, uint64_t number)
{
    uint64_t value = atomic_load(&slot->states[number % JOBQ__SLOT_CAPACITY]);

    return value >> JOBQ__STATE_BITS == number ? (unsigned)(value & STATE_MASK) : JOBQ__ENDED;
}

bool jobq__slot_has_delivery(const jobq__slot *slot, uint64_t number)
{
    return atomic_load(&slot->states[number % JOBQ__SLOT_CAPACITY]) >> JOBQ__STATE_BITS == number;
}

void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark)
{
    jobq__atomic_u64 *entry = &slot->marks[number % JOBQ__SLOT_CAPACITY];
    const uint64_t before = atomic_load(entry);
    const uint64_t earlier_marks = before >> MARK_BITS == number ? before & MARK_MASK : 0;

    atomic_store(entry, number << MARK_BITS | earlier_marks | mark);
}

bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark)
{
    const uint64_t value = atomic_load(&slot->marks[number % JOBQ__SLOT_CAPACITY]);

    return value >> MARK_BITS == number && value & mark;
}

/* ---- progress and steps ---------------------------------------------------------------------- */

/* Either process may be killed at any time, so progress and steps use a seqlock instead of a mutex:
 * a sequence number that is odd during a write, and that the reader checks before and after it
 * copies. */

/* `| 1` tolerates an odd sequence left by a dead child. The memory barrier orders the odd sequence
 * before the data, and the final atomic write orders the data before the even sequence. A reader
 * that copied partly written data therefore sees a changed sequence and discards the copy. */
void jobq__slot_write_progress(jobq__slot *slot, uint32_t i, uint64_t number, const void *p,
                               size_t n)
{
    jobq__progress_report *progress = locate_progress(slot, i);
    const uint64_t sequence = atomic_load(&progress->sequence) | 1;

    atomic_store(&progress->sequence, sequence);
    atomic_thread_fence(memory_order_release);
    atomic_store(&progress->delivery_number, number);
    atomic_store(&progress->n, (uint32_t)n);
    memcpy(progress->bytes, p, n);
    atomic_store(&progress->sequence, sequence + 1);
    atomic_fetch_add(&slot->progress_updates, 1);
}

size_t jobq__slot_read_progress(const jobq__slot *slot, uint32_t i, uint64_t *number_out, void *out)
{
    const jobq__progress_report *progress = locate_progress(slot, i);
    const uint64_t sequence = atomic_load(&progress->sequence);
    const size_t n = atomic_load(&progress->n);

    if (sequence % 2 || n > sizeof(progress->bytes))
        return 0;
    *number_out = atomic_load(&progress->delivery_number);
    memcpy(out, progress->bytes, n);
    atomic_thread_fence(memory_order_acquire);
    return atomic_load(&progress->sequence) == sequence ? n : 0;
}

void jobq__slot_write_step(jobq__run *run, jobq_running_step step)
{
    jobq__step_report *report = &run->step_report;
    const uint64_t sequence = atomic_load(&run->step_report_sequence) | 1;

    atomic_store(&run->step_report_sequence, sequence);
    atomic_thread_fence(memory_order_release);
    report->occurrence = step.occurrence;
    report->started_at_ms = step.started_at_ms;
    snprintf(report->name, sizeof(report->name), "%s", step.name ? step.name : "");
    atomic_store(&run->step_report_sequence, sequence + 1);
}

jobq_running_step jobq__slot_read_step(const jobq__run *run, uint64_t number,
                                       jobq__step_report *copy)
{
    const uint64_t sequence = atomic_load(&run->step_report_sequence);

    if (sequence % 2 || atomic_load(&run->step_delivery) != number)
        return (jobq_running_step){0};
    *copy = run->step_report;
    copy->name[sizeof(copy->name) - 1] = '\0';
    atomic_thread_fence(memory_order_acquire);
    if (atomic_load(&run->step_report_sequence) != sequence || !*copy->name)
        return (jobq_running_step){0};
    return (jobq_running_step){copy->name, copy->occurrence, copy->started_at_ms};
}
