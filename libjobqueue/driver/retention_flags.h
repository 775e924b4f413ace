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
 *
 * If the replacing push has a deduplication window, its own id is stored as an alias, so that a
 * repeated push of that id is detected. An alias is a done job that was never delivered. Its body
 * is the id of the replaced job, and it has that job's enqueue time.
 */
#ifndef JOBQ_DRIVER_RETENTION_FLAGS_H
#define JOBQ_DRIVER_RETENTION_FLAGS_H

#include "driver/driver.h"

/* Returns the deduplication window in a header, or 0 if there is none. */
int64_t jobq__retention_dedup_ms(jobq_slice header);
/* Merges the flags of `old` into the header that replaces it. */
void jobq__retention_merge(jobq_slice old, void *header, size_t n);

bool jobq__record_is_alias(const jobq_record *record);
/* Like jobq__store_find, but follows an alias to its job. `out` must be empty. Returns
 * JOBQ_ENOTFOUND if that job no longer exists. */
int jobq__store_resolve(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out,
                        const jobq_record **record_out);

#endif
