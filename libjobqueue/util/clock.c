/* SPDX-License-Identifier: MIT
 *
 * Reads the system clocks and applies the offsets that tests can set.
 */
#include "util/clock.h"

#include <string.h>
#include <time.h>

#include "util/os/platform.h"

static int64_t shift_wall_ms, shift_mono_ms;
enum { WALL, MONOTONIC, BOOT, CLOCKS };
static const clockid_t clock_ids[CLOCKS] = {CLOCK_REALTIME, CLOCK_MONOTONIC, JOBQ__CLOCK_BOOT};
static struct timespec frozen_at[CLOCKS];
static bool is_frozen;

static int64_t read_us(int which)
{
    struct timespec ts = frozen_at[which];

    if (!is_frozen)
        clock_gettime(clock_ids[which], &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

int64_t jobq__clock_wall_ms(void)
{
    return read_us(WALL) / 1000 + shift_wall_ms;
}

int64_t jobq__clock_mono_ms(void)
{
    return read_us(MONOTONIC) / 1000 + shift_mono_ms;
}

int64_t jobq__clock_boot_ms(void)
{
    return read_us(BOOT) / 1000 + shift_mono_ms;
}

int64_t jobq__clock_mono_us(void)
{
    return read_us(MONOTONIC) + shift_mono_ms * 1000;
}

void jobq__clock_boot_id(char out[37])
{
    jobq__os_boot_id(out);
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
    for (int i = 0; freeze && i < CLOCKS; i++)
        clock_gettime(clock_ids[i], &frozen_at[i]);
    is_frozen = freeze;
}
