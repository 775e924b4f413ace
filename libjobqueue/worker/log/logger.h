/* SPDX-License-Identifier: MIT
 *
 * The worker's log. Writing a message never blocks. The functions that log accept a NULL logger.
 *
 * The dispatcher is the process that fetches jobs and logs their results. The master is its parent,
 * and writes the output of all processes. A `delivery` describes one reserved job.
 */
#ifndef JOBQ_WORKER_LOG_LOGGER_H
#define JOBQ_WORKER_LOG_LOGGER_H

#include "worker/common/worker_state.h"

typedef struct jobq__logger jobq__logger;

/* Indexes into the descriptors of the two pipes that carry a process's output to the master. */
enum {
    JOBQ__STDOUT_READ,
    JOBQ__STDOUT_WRITE,
    JOBQ__STDERR_READ,
    JOBQ__STDERR_WRITE,
    JOBQ__PIPE_ENDS
};

/* Without a worker, the logger writes only errors, warnings and notes. */
int jobq__logger_new(const jobq_worker *worker, jobq__logger **out);
/* Declares that other workers write to the same outputs. The logger must not be NULL. */
void jobq__logger_share(jobq__logger *logger);
void jobq__logger_free(jobq__logger *logger);
/* Call this regularly. It logs the summary of each second and writes the buffered lines. */
void jobq__logger_tick(jobq__logger *logger, int64_t mono_ms);
void jobq__logger_starting(jobq__logger *logger); /* "Worker ID watching ..." */
void jobq__logger_processing(jobq__logger *logger, const jobq__delivery *delivery);
/* Warns about queues from the command line that the store does not list. Connects to the store. */
void jobq__logger_check_queues(jobq__logger *logger);
/* Logs a finished attempt. `disposition` is what the retry policy decided, and `status` is 0 if the
 * store recorded it or else an error code. duration_ms is -1 if the handler never ran, and
 * `job_error` may be NULL. */
void jobq__logger_ended(jobq__logger *logger, const jobq__delivery *delivery, jobq_outcome outcome,
                        const jobq__disposition *disposition, int64_t duration_ms,
                        const jobq__job_error *job_error, int status);
/* In the dispatcher process: routes the log through the master process, or stops doing so after the
 * master died. */
void jobq__logger_relay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS]);
void jobq__logger_unrelay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS]);
/* Logs that a queue was paused or resumed. */
void jobq__logger_paused(jobq__logger *logger, bool paused, jobq_slice queue);
/* stderr: "error: ..." */
void jobq__logger_error(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Like jobq__logger_error, followed by the class, message and stack trace of `job_error`. */
void jobq__logger_exception(jobq__logger *logger, const jobq__job_error *job_error, const char *fmt,
                            ...) JOBQ_PRINTF(3, 4);
/* stderr: "warning: ..." */
void jobq__logger_warning(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* stderr: "note: ..." */
void jobq__logger_note(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Writes to the log itself, not to stderr. */
void jobq__logger_info(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Logs "Waiting for N running jobs" after the first stop signal, unless `running` is 0. */
void jobq__logger_draining(jobq__logger *logger, uint32_t running);
void jobq__logger_stopping(jobq__logger *logger, const char *reason, int64_t jobs_run, int code);

/* Whether the children's stdout is wrapped in JSON objects. */
bool jobq__logger_is_json(const jobq__logger *logger);

#endif
