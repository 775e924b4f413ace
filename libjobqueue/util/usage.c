/* SPDX-License-Identifier: MIT
 *
 * Measures the CPU time and peak memory of each attempt of a job, by calling getrusage before and
 * after it. The kernel keeps only one peak resident size per process, so each reading resets it.
 *
 * To keep very short jobs cheap, the kernel is asked at most once per millisecond.
 */
#include "util/usage.h"

#include <fcntl.h>
#include <unistd.h>

enum { READ_INTERVAL_US = 1000 };

static int64_t sum_cpu_us(const struct rusage *usage)
{
    return ((int64_t)usage->ru_utime.tv_sec + usage->ru_stime.tv_sec) * 1000000 +
           usage->ru_utime.tv_usec + usage->ru_stime.tv_usec;
}

/* Writing "5" resets the peak to the current size; see proc(5). Returns false except on Linux. */
static bool reset_peak(void)
{
    const int fd = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    const bool ok = fd >= 0 && write(fd, "5", 1) == 1;

    if (fd >= 0)
        close(fd);
    return ok;
}

/* Returns the total CPU time, and the peak since the last reading. Shortly after a reading, the
 * process is assumed to have been busy and not to have grown. */
static jobq_usage read_meter(jobq__usage_meter *meter, int64_t now_us)
{
    struct rusage own, subprocesses, after_reset = {0};

    if (now_us - meter->read_us < READ_INTERVAL_US)
        return (jobq_usage){meter->cpu_us + now_us - meter->read_us, meter->resident_kb};
    getrusage(RUSAGE_SELF, &own);
    getrusage(RUSAGE_CHILDREN, &subprocesses);
    if (reset_peak())
        getrusage(RUSAGE_SELF, &after_reset);
    meter->read_us = now_us;
    meter->cpu_us = sum_cpu_us(&own) + sum_cpu_us(&subprocesses);
    meter->resident_kb = after_reset.ru_maxrss;
    meter->subprocess_peak_kb = subprocesses.ru_maxrss;
    return (jobq_usage){meter->cpu_us, meter->resident_kb ? own.ru_maxrss : 0};
}

/* The result is at least 1, because 0 means unknown. */
static jobq_usage subtract_start(const jobq__usage_meter *meter, jobq_usage total)
{
    total.cpu_us = total.cpu_us > meter->start_cpu_us ? total.cpu_us - meter->start_cpu_us : 1;
    return total;
}

void jobq__usage_begin(jobq__usage_meter *meter, int64_t now_us)
{
    meter->start_cpu_us = read_meter(meter, now_us).cpu_us;
}

jobq_usage jobq__usage_end(jobq__usage_meter *meter, int64_t now_us)
{
    return subtract_start(meter, read_meter(meter, now_us));
}

jobq_usage jobq__usage_at_exit(const jobq__usage_meter *meter, const struct rusage *total)
{
    /* wait4 reports the peak of an earlier job's subprocess if that was greater. */
    const bool has_peak = meter->resident_kb && total->ru_maxrss > meter->subprocess_peak_kb;

    return subtract_start(meter, (jobq_usage){sum_cpu_us(total), has_peak ? total->ru_maxrss : 0});
}
