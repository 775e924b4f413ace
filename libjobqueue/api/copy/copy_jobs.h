/* SPDX-License-Identifier: MIT
 *
 * Copies jobs from one store to another, queue by queue, for "jobqueue copy" (copy.c).
 */
#ifndef JOBQ_API_COPY_COPY_JOBS_H
#define JOBQ_API_COPY_COPY_JOBS_H

#include "api/copy/store_walk.h"

/* Receives the number of jobs copied so far, and their total. */
typedef void jobq__copy_progress(void *user_data, int64_t copied, int64_t total);

/* Set the fields up to `total`, and zero the rest. */
typedef struct {
    jobq__store *source, *target;
    jobq__copy_progress *progress;
    void *user_data;
    int64_t total; /* the number of jobs in the source, for `progress` */

    int64_t copied;
    int64_t started_at_ms; /* on the source's clock */
    jobq_batch abandoned;  /* the jobs that the source's expired workers have reserved */
} jobq__job_copier;

/* Call this once before the first queue. The source must have no live worker. */
int jobq__job_copier_start(jobq__job_copier *copier);
/* Copies the queue's jobs, with their attachments, and reports the progress. */
int jobq__job_copier_copy_queue(jobq__job_copier *copier, jobq__stored_queue source);
/* Safe to call even if the copier has not been started. */
void jobq__job_copier_free(jobq__job_copier *copier);

#endif
