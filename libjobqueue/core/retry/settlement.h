/* SPDX-License-Identifier: MIT
 *
 * Builds the settlement that ends a delivery. It applies a disposition and stores the result, the
 * error and the history entry.
 */
#ifndef JOBQ_CORE_RETRY_SETTLEMENT_H
#define JOBQ_CORE_RETRY_SETTLEMENT_H

#include "core/record/job_error.h"
#include "core/retry/retry.h"
#include "core/retry/start_check.h"

/* A delivery that has ended. Times are on the store's clock. */
typedef struct {
    /* The job, and the id of the worker that has reserved it. */
    jobq_lease_token token;
    jobq_slice id, queue, name, worker;
    jobq_slice header;
    int32_t version;

    /* What has happened in the attempt. */
    jobq_outcome outcome;
    int64_t started_at_ms, ended_at_ms;
    int64_t now_ms;                     /* the time of the settlement, which can be later */
    jobq_slice error, result, progress; /* encoded; each may be empty */
    jobq_slice revision;                /* encoded (revision.h), or empty */
    jobq_usage usage;
    jobq__job_log log;
    bool started;             /* the job was passed to the application */
    bool had_concurrent_jobs; /* other jobs were running in the process that crashed */

    /* What to store. */
    bool failure_hook; /* if the job becomes dead, push its failure hook */
    bool class_only;   /* store the error's class, but not its message or stack trace */
} jobq__ended_delivery;

/* Builds the settlement with its result, error, history entry and failure hook. It points into
 * the arguments; `scratch` is overwritten. Details are omitted if memory runs out. */
void jobq__settlement_build(const jobq__ended_delivery *ended, const jobq__disposition *disposition,
                            jobq__arena *arena, jobq__buf *scratch, jobq_settlement *out);
/* Returns a settlement that requeues a reserved job without using a try. */
jobq_settlement jobq__settlement_requeue(const jobq_record *record);
/* Encodes `message` as the reason why a job has no result. The slice points into `out`. */
jobq_slice jobq__result_error_encode(jobq__buf *out, const char *message);

#endif
