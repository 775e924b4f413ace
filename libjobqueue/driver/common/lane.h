/* SPDX-License-Identifier: MIT
 *
 * Splits a lane's name into its group and its suffix (see JOBQ_LANE_SEPARATOR).
 */
#ifndef JOBQ_DRIVER_LANE_H
#define JOBQ_DRIVER_LANE_H

#include <string.h>

#include "config/validate.h"
#include "driver/driver.h"

/* Returns the group, which is not NUL-terminated. It is absent if the lane is absent. */
static inline jobq_slice jobq__lane_group(jobq_slice lane)
{
    const char *separator = lane.p ? memchr(lane.p, JOBQ_LANE_SEPARATOR, lane.n) : NULL;

    return separator ? jobq__slice(lane.p, (size_t)(separator - (const char *)lane.p)) : lane;
}

/* Returns the suffix without its separator. It is empty if there is none, and never absent. */
static inline jobq_slice jobq__lane_suffix(jobq_slice lane)
{
    const size_t start = jobq__lane_group(lane).n + 1;

    return start < lane.n ? jobq__slice((const char *)lane.p + start, lane.n - start)
                          : jobq__slice_text("");
}

#endif
