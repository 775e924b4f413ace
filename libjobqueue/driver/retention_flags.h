/* SPDX-License-Identifier: MIT
 *
 * Retention flags: a job's deduplication window (how long a repeated push of its id is detected)
 * and whether it is tracked (its state and result are kept after it ends). They must survive when
 * another push replaces the job. Because the store performs the replacement, the flags have a fixed
 * position in the header of every job with a unique key:
 *
 *     bytes 3-5     a1 69 d3    marker
 *     bytes 6-13                deduplication window in ms, big-endian
 *     bytes 14-15   a1 6b       MessagePack key of the next byte
 *     byte 16       c2 or c3    not tracked or tracked
 *
 * If both headers have the marker, the new one inherits bytes 3 to 15, since the job keeps its old
 * id. The job is tracked if either push was.
 */
#ifndef JOBQ_DRIVER_RETENTION_FLAGS_H
#define JOBQ_DRIVER_RETENTION_FLAGS_H

#include "driver/driver.h"

/* Merges the flags of `old` into the header that replaces it. */
void jobq__retention_merge(jobq_slice old, void *header, size_t n);

#endif
