/* SPDX-License-Identifier: MIT
 *
 * Calls getrusage before and after each attempt. The kernel keeps only one peak resident size per
 * process, so each reading resets it.
 *
 * To keep very short jobs cheap, the kernel is asked at most once per millisecond. The meter holds
 * the last reading. In a result, which is {CPU time, peak memory}, 0 means unknown.
 */
#include "util/os/usage.h"

#include <fcntl.h>
#include <unistd.h>

enum { READ_INTERVAL_US = 1000 };

static int64_t sum_cpu_us(const struct rusage *usage)
{
    return ((int64_t)usage->ru_utime.tv_sec + usage->ru_stime.tv_sec) * 1000000 +
           usage->ru_utime.tv_usec + usage->ru_stime.tv_usec;
}

/* Resets the peak resident size to the current size; see "5" under clear_refs in proc(5). Returns
 * whether that worked, which it does only on Linux. */
static bool reset_peak(void)
{
    const int fd = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    const bool ok = fd >= 0 && write(fd, "5", 1) == 1;

    if (fd >= 0)
        close(fd);
    return ok;
}

/* Returns the process's total CPU time, and its peak memory since the last reading. If the peak
 * cannot be reset, meter->resident_kb is 0 and the peak is reported as unknown. */
static jobq_usage read_and_reset_peak(jobq__usage_meter *meter, int64_t now_us)
{
    struct rusage own, subprocesses, after_reset = {0};

    /* Shortly after a reading, estimate: assume that the process was busy and has not grown. */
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

/* Converts the process's total CPU time to that of the current attempt. It is at least 1
 * microsecond, because 0 means unknown. */
static jobq_usage subtract_start(const jobq__usage_meter *meter, jobq_usage total)
{
    total.cpu_us = total.cpu_us > meter->start_cpu_us ? total.cpu_us - meter->start_cpu_us : 1;
    return total;
}

void jobq__usage_begin(jobq__usage_meter *meter, int64_t now_us)
{
    meter->start_cpu_us = read_and_reset_peak(meter, now_us).cpu_us;
}

jobq_usage jobq__usage_end(jobq__usage_meter *meter, int64_t now_us)
{
    return subtract_start(meter, read_and_reset_peak(meter, now_us));
}

jobq_usage jobq__usage_at_exit(const jobq__usage_meter *meter, const struct rusage *total)
{
    /* wait4 reports the greatest peak among the process and all its past subprocesses. That belongs
     * to this attempt only if it exceeds the peak of the subprocesses of earlier jobs. */
    const bool has_peak = meter->resident_kb && total->ru_maxrss > meter->subprocess_peak_kb;

    return subtract_start(meter, (jobq_usage){sum_cpu_us(total), has_peak ? total->ru_maxrss : 0});
}
