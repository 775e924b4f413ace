/* SPDX-License-Identifier: MIT
 *
 * Measures the private memory of this process.
 */
#ifndef JOBQ_WORKER_COMMON_MEMORY_H
#define JOBQ_WORKER_COMMON_MEMORY_H

#include <stdint.h>

/* The last measurement and the resident size and page faults at that time. Zero-initialise. */
typedef struct {
    int64_t measured_us, private_kb, resident_kb, page_faults;
    int64_t checked_us, checked_faults; /* at the last check, which may not have measured */
} jobq__memory_gauge;

/* Returns the private memory of this process in KB, or 0 if the system does not report it. Pages
 * still shared with the parent process do not count.
 *
 * Cheap enough to call after every job: a measurement is reused for up to 250 ms while the process
 * cannot have grown past `limit_kb`. While its peak resident size is below half of the limit, it is
 * measured only every 5 seconds, and the result is 0 until then. Calls within 0.1 ms of the last
 * check make no system call. */
int64_t jobq__memory_check(jobq__memory_gauge *gauge, int64_t limit_kb);

#endif
