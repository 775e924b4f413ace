/* SPDX-License-Identifier: MIT
 *
 * System clocks. Tests can shift and freeze them instead of sleeping.
 */
#ifndef JOBQ_UTIL_CLOCK_H
#define JOBQ_UTIL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

int64_t jobq__clock_wall_ms(void); /* Unix time */
int64_t jobq__clock_mono_ms(void); /* monotonic, excludes system suspend */
int64_t jobq__clock_boot_ms(void); /* monotonic since boot, includes system suspend */
int64_t jobq__clock_mono_us(void);
/* Gets the kernel's boot id as a UUID string, or the nil UUID if it is unavailable. */
void jobq__clock_boot_id(char out[37]);

/* For tests: adds an offset to the clocks of this process and its future children. */
void jobq__clock_shift(int64_t wall_ms, int64_t mono_ms);
/* For tests: while frozen, the clocks only advance through jobq__clock_shift. */
void jobq__clock_freeze(bool freeze);

#endif
