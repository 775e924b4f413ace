/* SPDX-License-Identifier: MIT
 *
 * Records the cancelled batches of a framework that keeps its batches outside the store, so that
 * every client refuses to retry their jobs (rule F4). Such a job has the tag "batch:ID". Each batch
 * is a key in the store-wide index (txn/index.h), whose value is the text of the refusal.
 */
#ifndef JOBQ_API_ADMIN_CANCELLED_BATCHES_H
#define JOBQ_API_ADMIN_CANCELLED_BATCHES_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* The batch that was read last, because its jobs usually follow each other. Initially zero. */
typedef struct {
    char id[JOBQ_ID_SIZE];
    char refusal[256]; /* empty if the batch is not cancelled */
} jobq__cancelled_batch_cache;

/* `refusal` names the reason and the remedy. NULL removes the record. Returns 0 or an error. */
int jobq__cancelled_batch_set(jobq__store *store, const char *id, const char *refusal);
/* Fails with JOBQ_EINVAL and the refusal if the job's batch is cancelled. Otherwise returns 0 or
 * another error code. A job that is in no batch costs no store call. */
int jobq__cancelled_batch_check(jobq__store *store, jobq__cancelled_batch_cache *cache,
                                const jobq_info *job);

#endif
