/* SPDX-License-Identifier: MIT
 *
 * The handler appends its log to a ring buffer, which another process of the worker may read
 * through shared memory. There is no lock, because the handler's process can be killed at any
 * moment. Instead:
 *
 *  - The writer copies a message into the ring, and only then advances byte_count. A reader
 *    therefore never sees half a message.
 *  - The reader copies the bytes before byte_count, and then loads byte_count again. If the
 *    writer has advanced so far that it may have overwritten them, the copy is discarded.
 *
 * A position counts the bytes since the start of the run, and wraps only when it indexes the ring.
 */
#include "core/job/log.h"

#include "core/job/job.h"
#include "util/alloc.h"

/* The ring is twice as large as the part that a reader copies, so the writer can add
 * JOBQ__JOB_LOG_MAX bytes before it overwrites that part. Only half of this is allowed, because the
 * writer may also be in the middle of a message that byte_count does not include yet. */
enum { MAX_ADVANCE_DURING_READ = JOBQ__JOB_LOG_MAX / 2 };

/* Returns NULL if the job keeps no log, or if memory runs out. */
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
    masked = jobq__job_mask(job, jobq__slice(message, n), &arena);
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

static char byte_at(const jobq__log_ring *ring, uint64_t position)
{
    return ring->bytes[position % sizeof(ring->bytes)];
}

/* Returns the position of the first whole line in the JOBQ__JOB_LOG_MAX bytes before `end`. */
static uint64_t find_first_line(const jobq__log_ring *ring, uint64_t end)
{
    uint64_t position;

    if (end <= JOBQ__JOB_LOG_MAX)
        return 0;
    position = end - JOBQ__JOB_LOG_MAX;
    while (position < end && byte_at(ring, position - 1) != '\n')
        position++;
    return position;
}

jobq__job_log jobq__log_ring_read(const jobq__log_ring *ring, char out[JOBQ__JOB_LOG_MAX])
{
    const jobq__job_log empty = {0};
    uint64_t end, total_lines, copied_lines = 0;
    size_t length = 0;

    if (!ring)
        return empty;

    end = atomic_load(&ring->byte_count);
    total_lines = atomic_load(&ring->line_count);
    for (uint64_t position = find_first_line(ring, end); position < end; position++) {
        const char byte = byte_at(ring, position);

        out[length++] = byte;
        if (byte == '\n')
            copied_lines++;
    }

    /* The fence ensures that the bytes have been read before byte_count is loaded again. */
    atomic_thread_fence(memory_order_acquire);
    if (atomic_load(&ring->byte_count) - end > MAX_ADVANCE_DURING_READ)
        return empty;

    /* The text leaves out the final newline. */
    if (length <= 1)
        return empty;
    return (jobq__job_log){.text = {out, length - 1},
                           .dropped = (int64_t)(total_lines - copied_lines)};
}
