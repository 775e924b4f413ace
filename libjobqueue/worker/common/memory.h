/* SPDX-License-Identifier: MIT
 *
 * Measures the private memory of this process.
 */
#ifndef JOBQ_WORKER_COMMON_MEMORY_H
#define JOBQ_WORKER_COMMON_MEMORY_H

#include <stdint.h>

/* A check is a call of jobq__memory_check. Only some checks make a measurement, which is slow. */
typedef struct {
    int64_t initial_kb; /* the private memory of the loaded application */
    int64_t measured_us, growth_kb, resident_kb, page_faults; /* at the last measurement */
    int64_t checked_us, checked_faults; /* at the last check; 0 before the first */
} jobq__memory_gauge;

/* Call once the application has loaded. Does nothing if `limit_kb` is 0, or on a repeated call. The
 * gauge must be zero-initialised. */
void jobq__memory_start(jobq__memory_gauge *gauge, int64_t limit_kb);

/* Returns the growth of this process's private memory since jobq__memory_start in KB, or 0 if the
 * system does not report it. Pages still shared with the parent process do not count.
 *
 * Cheap enough to call after every job: a measurement is reused for up to 250 ms while the process
 * cannot have grown past `limit_kb`. While its peak resident size is below half of the limit, it is
 * measured only every 5 seconds, and the result is 0 until then. Calls within 0.1 ms of the last
 * check make no system call. */
int64_t jobq__memory_check(jobq__memory_gauge *gauge, int64_t limit_kb);

#endif
