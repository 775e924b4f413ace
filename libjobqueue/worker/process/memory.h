/* SPDX-License-Identifier: MIT
 *
 * Tracks how much a process that runs handlers has grown, so that it can be replaced at its memory
 * limit. Only private memory counts, not the pages that it shares with its parent.
 *
 * The limit is checked after every job, but measuring private memory is slow. Most checks therefore
 * reuse the last measurement, if two cheaper figures (the resident size and the number of page
 * faults) show that the limit cannot have been passed.
 */
#ifndef JOBQ_WORKER_PROCESS_MEMORY_H
#define JOBQ_WORKER_PROCESS_MEMORY_H

#include <stdint.h>

typedef struct {
    int64_t initial_kb; /* the private memory of the loaded application */

    /* The last measurement: its time, its result, and the two cheaper figures at that time. */
    int64_t measured_us, growth_kb, resident_kb, measured_faults;

    /* The time and the page fault count at the last check; 0 before the first. */
    int64_t checked_us, checked_faults;
} jobq__memory_gauge;

/* Measures the initial size. Call it with a zeroed gauge when the application has loaded. Does
 * nothing on a repeated call, or if there is no limit (`limit_kb` is 0). */
void jobq__memory_start(jobq__memory_gauge *gauge, int64_t limit_kb);

/* Returns the growth since jobq__memory_start in KB, for the caller to compare with `limit_kb`.
 * The value may be 250 ms old, or 5 seconds if the process is far below the limit. It is 0 before
 * the growth is first measured, and on systems that do not report private memory. */
int64_t jobq__memory_check(jobq__memory_gauge *gauge, int64_t limit_kb);

#endif
