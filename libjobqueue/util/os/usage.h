/* SPDX-License-Identifier: MIT
 *
 * Measures the CPU time and peak memory of the attempts that this process runs one at a time.
 */
#ifndef JOBQ_UTIL_USAGE_H
#define JOBQ_UTIL_USAGE_H

#include <jobqueue/inspect.h>
#include <sys/resource.h>

typedef struct {
    int64_t read_us;            /* when the next three were read, on the monotonic clock */
    int64_t cpu_us;             /* the total CPU time, including finished subprocesses */
    int64_t resident_kb;        /* 0 if peak memory cannot be measured */
    int64_t subprocess_peak_kb; /* the greatest peak of any finished subprocess */
    int64_t start_cpu_us;       /* the total CPU time at the start of the current attempt */
} jobq__usage_meter;            /* zero-initialise */

/* Call these before and after an attempt. They ask the system at most once per millisecond, so the
 * CPU time is only that precise. `now_us` is on the monotonic clock. */
void jobq__usage_begin(jobq__usage_meter *meter, int64_t now_us);
jobq_usage jobq__usage_end(jobq__usage_meter *meter, int64_t now_us);
/* Returns the usage of the attempt during which the meter's process died. `total` is from wait4. */
jobq_usage jobq__usage_at_exit(const jobq__usage_meter *meter, const struct rusage *total);

#endif
