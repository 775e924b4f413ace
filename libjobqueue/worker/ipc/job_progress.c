/* SPDX-License-Identifier: MIT
 *
 * Either process may be killed at any time, so progress and steps use a seqlock instead of a mutex:
 * a sequence number that is odd during a write, and that the reader checks before and after it
 * copies.
 */
#include "worker/ipc/job_progress.h"

#include <stdio.h>
#include <string.h>

/* `| 1` tolerates an odd sequence left by a dead child. The memory barrier orders the odd sequence
 * before the data, and the final atomic write orders the data before the even sequence. A reader
 * that copied partly written data therefore sees a changed sequence and discards the copy. */
void jobq__slot_write_progress(jobq__slot *slot, uint32_t i, uint64_t number, const void *p,
                               size_t n)
{
    jobq__progress_report *progress = jobq__slot_progress(slot, i);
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
    const jobq__progress_report *progress = jobq__slot_progress(slot, i);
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
