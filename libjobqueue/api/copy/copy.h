/* SPDX-License-Identifier: MIT
 *
 * Copies all jobs and related data from one store to another, for example from Redis to PostgreSQL
 * (doc/operations/moving.md).
 */
#ifndef JOBQ_API_COPY_COPY_H
#define JOBQ_API_COPY_COPY_H

#include "api/copy/copy_jobs.h"
#include "core/queue.h"
#include "driver/driver.h"

/* The number of jobs in a store by state. `records` counts everything else: key-value records,
 * journal entries and failure hooks. */
typedef struct {
    int64_t waiting, dead, cancelled, done, records;
} jobq__contents;

/* Copies everything but metrics and worker records, and only reads `source`. The target must be
 * empty, or hold an interrupted copy, which is deleted first. It stays paused until the copy is
 * complete.
 *
 * Returns 0, JOBQ_EINVAL if either store is unsuitable, JOBQ_ECONF if either has a newer schema,
 * JOBQ_EBUSY if either has a live worker or was changed during the copy, or an error of a store. */
int jobq__copy(jobq__store *source, jobq__store *target, jobq__copy_progress *progress,
               void *user_data, jobq__contents *contents_out);
/* Call after a copy, so that a worker which still uses the source repeats no job. Returns 0 or an
 * error code, as for a read-only store. */
int jobq__copy_pause_source(jobq_queue *source);
/* If the store is an unfinished copy, sets *at_ms_out to when that began, and otherwise to 0. */
int jobq__copy_read_marker(jobq__store *store, int64_t *at_ms_out);

#endif
