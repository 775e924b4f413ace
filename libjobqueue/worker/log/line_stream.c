/* SPDX-License-Identifier: MIT */
#include "worker/log/line_stream.h"

#include <string.h>
#include <unistd.h>

static void forward_lines(void *user_data, const char *lines, size_t n)
{
    const jobq__stream *stream = user_data;

    if (stream->is_stderr || jobq__stream_is_dispatcher(stream) ||
        !jobq__logger_is_json(stream->logger)) {
        jobq__output_forward(jobq__stream_output(stream), lines, n);
        return;
    }
    while (n > 0) {
        const char *end = memchr(lines, '\n', n);

        if (!end)
            break;
        jobq__json_output(stream->logger, stream->pid, stream->job_id, lines,
                          (size_t)(end - lines));
        n -= (size_t)(end + 1 - lines);
        lines = end + 1;
    }
}

void jobq__stream_forward(jobq__stream *stream, const char *p, size_t n)
{
    jobq__lines_add(&stream->lines, p, n, forward_lines, stream);
    stream->partial_line_job = jobq__stream_oldest_job(stream);
}

void jobq__stream_end_line(jobq__stream *stream)
{
    jobq__lines_end(&stream->lines, forward_lines, stream);
}

static bool has_writer_finished(const jobq__stream *stream, uint64_t oldest_job)
{
    if (jobq__stream_is_dispatcher(stream))
        return false;
    if (oldest_job != 0 && oldest_job <= stream->partial_line_job)
        return false;
    /* A child that is still starting runs no job, but its startup code may complete the line. */
    return atomic_load(&stream->slot->started);
}

/* Call this when the pipe is empty. `oldest_job` must have been read before it was found empty. */
void jobq__stream_end_abandoned_line(jobq__stream *stream, uint64_t oldest_job)
{
    if (stream->lines.partial.n == 0)
        return;
    if (stream->exited || has_writer_finished(stream, oldest_job))
        jobq__stream_end_line(stream);
}

/* Notes which job wrote the data in a child's stdout pipe, for the "id" field of the JSON log, and
 * ends a partial line of the previous job.
 *
 * After a job, the child leaves the job's id in its slot until the pipe is empty. Call this before
 * reading the pipe, because afterwards the slot may already have the id of the next job. */
void jobq__stream_update_job_id(jobq__stream *stream)
{
    const jobq__slot *slot = stream->slot;
    /* If the child has exited, its slot may belong to a new child. */
    const char *id = atomic_load(&slot->pid) == stream->pid ? slot->output_job_id : "";

    if (strncmp(id, stream->job_id, JOBQ_ID_SIZE) != 0)
        jobq__stream_end_line(stream);
    *stpncpy(stream->job_id, id, JOBQ_ID_SIZE - 1) = '\0';
}

void jobq__stream_close(jobq__stream *stream)
{
    close(stream->fd);
    stream->fd = -1;
    stream->backlog = 0;
    jobq__lines_free(&stream->lines);
    jobq__buf_free(&stream->deferred);
}
