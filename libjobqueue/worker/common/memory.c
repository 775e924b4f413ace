/* SPDX-License-Identifier: MIT
 *
 * Private memory, from /proc/self/smaps_rollup.
 */
#include "worker/common/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/fd.h"

enum { CHECK_INTERVAL_US = 100, MEASUREMENT_MAX_AGE_US = 250000 };

/* Returns the number that follows `key`, or 0 if the key is absent. */
static int64_t find_number(const char *text, const char *key)
{
    const char *p = strstr(text, key);

    return p ? strtoll(p + strlen(key), NULL, 10) : 0;
}

/* The kernel walks the page tables for this, which takes milliseconds in a large process. */
static int64_t private_kb(void)
{
    static const char *const keys[] = {
        "\nPrivate_Clean:", "\nPrivate_Dirty:", "\nPrivate_Hugetlb:"};
    char text[4096];
    int64_t sum = 0;

    jobq__read_file("/proc/self/smaps_rollup", text, sizeof(text));
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        sum += find_number(text, keys[i]);
    return sum;
}

static int64_t pages_to_kb(int64_t pages)
{
    return pages * (sysconf(_SC_PAGESIZE) / 1024);
}

static int64_t resident_kb(void)
{
    char text[128];

    jobq__read_file("/proc/self/statm", text, sizeof(text));
    return pages_to_kb(find_number(text, " ")); /* the second field */
}

static int64_t page_faults(void)
{
    struct rusage usage = {0};

    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_minflt + usage.ru_majflt;
}

/* Overestimates the growth since the last measurement. A copy-on-write fault adds one private page
 * without changing the resident size; a huge page shows in the resident size only. */
static int64_t max_growth_kb(const jobq__memory_gauge *gauge, int64_t faults)
{
    const int64_t mapped_kb = resident_kb() - gauge->resident_kb;

    return pages_to_kb(faults - gauge->page_faults) + (mapped_kb > 0 ? mapped_kb : 0);
}

int64_t jobq__memory_check(jobq__memory_gauge *gauge, int64_t limit_kb)
{
    const int64_t now_us = jobq__clock_mono_us();
    int64_t faults;

    if (now_us - gauge->checked_us < CHECK_INTERVAL_US)
        return gauge->private_kb;
    faults = page_faults();
    if (now_us - gauge->measured_us >= MEASUREMENT_MAX_AGE_US ||
        (faults != gauge->checked_faults &&
         gauge->private_kb + max_growth_kb(gauge, faults) > limit_kb)) {
        gauge->measured_us = now_us;
        gauge->page_faults = faults;
        gauge->resident_kb = resident_kb();
        gauge->private_kb = private_kb();
    }
    gauge->checked_faults = faults;
    gauge->checked_us = jobq__clock_mono_us();
    return gauge->private_kb;
}
