/* SPDX-License-Identifier: MIT
 *
 * Remembers which batches a framework has cancelled, so that every client refuses to retry their
 * jobs. Laravel, for example, keeps its batches in a table of its own, which other clients cannot
 * read. A job names its batch with the tag "batch:ID".
 */
#ifndef JOBQ_API_ACTIONS_CANCELLED_BATCHES_H
#define JOBQ_API_ACTIONS_CANCELLED_BATCHES_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* The batch that was read last, because its jobs usually follow each other. Initially zero. */
typedef struct {
    char id[JOBQ_ID_SIZE];
    char refusal[256]; /* empty if the batch is not cancelled */
} jobq__cancelled_batch_cache;

/* Marks a batch as cancelled. `refusal` is the error message for a retry, and names the reason and
 * the remedy. NULL removes the mark. Returns 0 or an error code. */
int jobq__cancelled_batch_set(jobq__store *store, const char *id, const char *refusal);
/* Fails with JOBQ_EINVAL and the refusal if the job's batch is cancelled. Otherwise returns 0 or
 * another error code. A job that is in no batch costs no store call. */
int jobq__cancelled_batch_check(jobq__store *store, jobq__cancelled_batch_cache *cache,
                                const jobq_info *job);

#endif
