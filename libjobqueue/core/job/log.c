/* SPDX-License-Identifier: MIT
 *
 * Writes and reads the ring buffer of a job's log.
 */
#include "core/job/log.h"

#include "core/job/job.h"
#include "core/job/secrets.h"
#include "util/alloc.h"

static jobq__log_ring *open_ring(jobq_job *job)
{
    if (!job || !job->ops || job->settled || !job->policy.keeps_log)
        return NULL;
    if (job->ops->open_log)
        return job->ops->open_log(job);
    if (!job->own_log)
        job->own_log = jobq__zalloc(sizeof(*job->own_log));
    return job->own_log;
}

void jobq_job_log(jobq_job *job, const char *message, size_t n)
{
    jobq__log_ring *ring = message ? open_ring(job) : NULL;
    char text[JOBQ__JOB_LOG_MESSAGE_MAX + 1];
    uint64_t end, lines = 0;
    jobq__arena arena = {0};
    jobq_slice masked;

    if (!ring)
        return;
    masked = jobq__secrets_mask(job->secrets_epoch, jobq__slice(message, n), &arena);
    n = jobq__job_error_sanitize(text, JOBQ__JOB_LOG_MESSAGE_MAX, masked);
    jobq__arena_free(&arena);
    if (n == 0 || text[n - 1] != '\n')
        text[n++] = '\n';
    end = atomic_load(&ring->byte_count);
    for (size_t i = 0; i < n; i++) {
        ring->bytes[(end + i) % sizeof(ring->bytes)] = text[i];
        lines += text[i] == '\n';
    }
    atomic_fetch_add(&ring->line_count, lines);
    atomic_store(&ring->byte_count, end + n);
}

jobq__job_log jobq__log_ring_read(const jobq__log_ring *ring, char out[JOBQ__JOB_LOG_MAX])
{
    const uint64_t end = ring ? atomic_load(&ring->byte_count) : 0;
    uint64_t at = end > JOBQ__JOB_LOG_MAX ? end - JOBQ__JOB_LOG_MAX : 0;
    uint64_t dropped = ring ? atomic_load(&ring->line_count) : 0;
    size_t n = 0;

    while (at > 0 && at < end && ring->bytes[(at - 1) % sizeof(ring->bytes)] != '\n')
        at++;
    for (; at < end; at++) {
        out[n] = ring->bytes[at % sizeof(ring->bytes)];
        dropped -= out[n++] == '\n';
    }
    atomic_thread_fence(memory_order_acquire);
    if (n < 2 || atomic_load(&ring->byte_count) - end > JOBQ__JOB_LOG_MAX / 2)
        return (jobq__job_log){0};
    return (jobq__job_log){{out, n - 1}, (int64_t)dropped};
}
