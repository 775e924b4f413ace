/* SPDX-License-Identifier: MIT
 *
 * Reads the system clocks and applies the offsets that tests can set.
 */
#include "util/clock.h"

#include <string.h>
#include <time.h>

#include "util/fd.h"

static int64_t shift_wall_ms, shift_mono_ms;
static struct timespec frozen_at[CLOCK_BOOTTIME + 1];
static bool is_frozen;

static int64_t read_us(clockid_t which)
{
    struct timespec ts = frozen_at[which];

    if (!is_frozen)
        clock_gettime(which, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

int64_t jobq__clock_wall_ms(void)
{
    return read_us(CLOCK_REALTIME) / 1000 + shift_wall_ms;
}

int64_t jobq__clock_mono_ms(void)
{
    return read_us(CLOCK_MONOTONIC) / 1000 + shift_mono_ms;
}

int64_t jobq__clock_boot_ms(void)
{
    return read_us(CLOCK_BOOTTIME) / 1000 + shift_mono_ms;
}

int64_t jobq__clock_mono_us(void)
{
    return read_us(CLOCK_MONOTONIC) + shift_mono_ms * 1000;
}

void jobq__clock_boot_id(char out[37])
{
    jobq__read_file("/proc/sys/kernel/random/boot_id", out, 37);
    if (strlen(out) != 36)
        memcpy(out, "00000000-0000-0000-0000-000000000000", 37);
}

void jobq__clock_shift(int64_t wall_ms, int64_t mono_ms)
{
    shift_wall_ms += wall_ms;
    shift_mono_ms += mono_ms;
}

void jobq__clock_freeze(bool freeze)
{
    static const clockid_t all[] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_BOOTTIME};

    for (size_t i = 0; freeze && i < sizeof(all) / sizeof(all[0]); i++)
        clock_gettime(all[i], &frozen_at[all[i]]);
    is_frozen = freeze;
}
