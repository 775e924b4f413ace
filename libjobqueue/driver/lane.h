/* SPDX-License-Identifier: MIT
 *
 * Splits the name of a lane, which is what the store keeps in a job's `group` field. It consists of
 * the job's group and an optional suffix (orchestration/limits/selectors.h).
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
