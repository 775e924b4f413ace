/* SPDX-License-Identifier: MIT */
#include "worker/process/memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/os/platform.h"

enum {
    MIN_CHECK_INTERVAL_US = 100,         /* a check this soon after another repeats its result */
    MEASUREMENT_MAX_AGE_US = 250000,     /* how long a measurement may be reused */
    FAR_BELOW_LIMIT_MAX_AGE_US = 5000000 /* likewise, if is_far_below_limit() */
};

static int64_t pages_to_kb(int64_t pages)
{
    return pages * (sysconf(_SC_PAGESIZE) / 1024);
}

/* Whether the peak resident size, an upper bound for private memory, is below half of the limit.
 * That size omits hugetlbfs pages, so the caller still measures now and then.
 *
 * macOS reports the size in bytes instead of KB. The result there is in practice false, which only
 * leads to more measurements. */
static bool is_far_below_limit(const struct rusage *usage, int64_t limit_kb)
{
    return usage->ru_maxrss > 0 && usage->ru_maxrss < limit_kb / 2;
}

/* Returns an upper bound for the growth of private memory since the last measurement. It adds two
 * figures, because each misses one kind of growth:
 * - Page faults cover copy-on-write, which adds a private page but not to the resident size.
 * - The resident size covers huge pages, where a single fault maps many pages. */
static int64_t growth_upper_bound_kb(const jobq__memory_gauge *gauge, int64_t faults)
{
    const int64_t mapped_kb = jobq__os_resident_kb() - gauge->resident_kb;

    return pages_to_kb(faults - gauge->measured_faults) + (mapped_kb > 0 ? mapped_kb : 0);
}

/* Whether the last measurement is too old, or the process may have passed the limit since. The
 * first check, at which checked_us is still 0, has no measurement to reuse. */
static bool needs_measurement(const jobq__memory_gauge *gauge, int64_t now_us, int64_t faults,
                              int64_t limit_kb)
{
    if (!gauge->checked_us || now_us - gauge->measured_us >= MEASUREMENT_MAX_AGE_US)
        return true;
    if (faults == gauge->checked_faults)
        return false; /* memory does not grow without page faults */
    return gauge->growth_kb + growth_upper_bound_kb(gauge, faults) > limit_kb;
}

void jobq__memory_start(jobq__memory_gauge *gauge, int64_t limit_kb)
{
    if (!limit_kb || gauge->measured_us)
        return;
    gauge->measured_us = jobq__clock_mono_us();
    gauge->initial_kb = jobq__os_private_kb();
}

int64_t jobq__memory_check(jobq__memory_gauge *gauge, int64_t limit_kb)
{
    const int64_t now_us = jobq__clock_mono_us();
    struct rusage usage = {0};
    int64_t faults;

    if (now_us - gauge->checked_us < MIN_CHECK_INTERVAL_US)
        return gauge->growth_kb;

    getrusage(RUSAGE_SELF, &usage);
    faults = usage.ru_minflt + usage.ru_majflt;

    /* The first check restarts the age of the measurement. A small process that has waited long for
     * its first job thus still takes the shortcut below. */
    if (!gauge->checked_us)
        gauge->measured_us = now_us;
    if (is_far_below_limit(&usage, limit_kb) &&
        now_us - gauge->measured_us < FAR_BELOW_LIMIT_MAX_AGE_US) {
        gauge->checked_us = now_us;
        return gauge->growth_kb;
    }

    if (needs_measurement(gauge, now_us, faults, limit_kb)) {
        gauge->measured_us = now_us;
        gauge->measured_faults = faults;
        gauge->resident_kb = jobq__os_resident_kb();
        gauge->growth_kb = jobq__os_private_kb() - gauge->initial_kb;
    }
    gauge->checked_faults = faults;
    gauge->checked_us = jobq__clock_mono_us();
    return gauge->growth_kb;
}
