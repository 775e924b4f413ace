/* SPDX-License-Identifier: MIT
 *
 * Tracks private memory. Measuring it is slow, so page faults are used to estimate its growth.
 */
#include "worker/common/memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/platform.h"

enum { CHECK_INTERVAL_US = 100, MEASUREMENT_MAX_AGE_US = 250000, SMALL_MAX_AGE_US = 5000000 };

static int64_t pages_to_kb(int64_t pages)
{
    return pages * (sysconf(_SC_PAGESIZE) / 1024);
}

/* Private memory is a part of the resident size, except for hugetlbfs pages. Those are why even a
 * small process is measured now and then. macOS reports bytes, so no process is small there. */
static bool is_small(const struct rusage *usage, int64_t limit_kb)
{
    return usage->ru_maxrss > 0 && usage->ru_maxrss < limit_kb / 2;
}

/* Returns an upper bound for the growth of private memory since the last measurement. It adds two
 * figures, because each misses one kind of growth:
 * - Page faults cover copy-on-write, which adds a private page but not to the resident size.
 * - The resident size covers huge pages, where a single fault maps many pages. */
static int64_t max_growth_kb(const jobq__memory_gauge *gauge, int64_t faults)
{
    const int64_t mapped_kb = jobq__os_resident_kb() - gauge->resident_kb;

    return pages_to_kb(faults - gauge->page_faults) + (mapped_kb > 0 ? mapped_kb : 0);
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

    if (now_us - gauge->checked_us < CHECK_INTERVAL_US)
        return gauge->growth_kb;
    getrusage(RUSAGE_SELF, &usage);
    faults = usage.ru_minflt + usage.ru_majflt;
    if (!gauge->checked_us) /* the zeroed figures are a valid basis for max_growth_kb */
        gauge->measured_us = now_us;
    if (is_small(&usage, limit_kb) && now_us - gauge->measured_us < SMALL_MAX_AGE_US) {
        gauge->checked_us = now_us;
        return gauge->growth_kb;
    }
    if (!gauge->checked_us || now_us - gauge->measured_us >= MEASUREMENT_MAX_AGE_US ||
        (faults != gauge->checked_faults &&
         gauge->growth_kb + max_growth_kb(gauge, faults) > limit_kb)) {
        gauge->measured_us = now_us;
        gauge->page_faults = faults;
        gauge->resident_kb = jobq__os_resident_kb();
        gauge->growth_kb = jobq__os_private_kb() - gauge->initial_kb;
    }
    gauge->checked_faults = faults;
    gauge->checked_us = jobq__clock_mono_us();
    return gauge->growth_kb;
}
