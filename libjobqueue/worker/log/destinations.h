/* SPDX-License-Identifier: MIT
 *
 * The three outputs of a worker.
 */
#ifndef JOBQ_WORKER_LOG_DESTINATIONS_H
#define JOBQ_WORKER_LOG_DESTINATIONS_H

#include "worker/log/output.h"

typedef struct {
    /* The worker's log, stderr, and what the children print to stdout. */
    jobq__output out, err, children;
    /* Write through these pointers, which normally point to `err` and `children`. If two
     * destinations are the same file, they must share a buffer, or their lines would be mixed.
     * After 2>&1, for example, err_writer points to `out`. */
    jobq__output *err_writer, *children_writer;

    /* While the dispatcher relays its lines to the master, `out` and `err` are pipes. The original
     * outputs are saved here, and are used again if the master dies. */
    jobq__output direct_out, direct_err;
    bool relayed;
} jobq__destinations;

/* Sets err_writer and children_writer. Call this after opening `out`, `err` and `children`. */
void jobq__destinations_assign_writers(jobq__destinations *to);
/* Writes what can be written without blocking. */
static inline void jobq__destinations_flush(jobq__destinations *to, int64_t mono_ms)
{
    jobq__output_flush(&to->out, mono_ms);
    jobq__output_flush(&to->err, mono_ms);
    jobq__output_flush(&to->children, mono_ms);
}

/* Indexes into the descriptors of the two pipes that carry a process's output to the master. */
enum {
    JOBQ__STDOUT_READ,
    JOBQ__STDOUT_WRITE,
    JOBQ__STDERR_READ,
    JOBQ__STDERR_WRITE,
    JOBQ__PIPE_ENDS
};

/* Makes `out` and `err` write to the pipes, unless these could not be created. */
void jobq__destinations_relay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS]);
/* Makes them write directly again. */
void jobq__destinations_unrelay(jobq__destinations *to, const int log_pipes[JOBQ__PIPE_ENDS]);

#endif
