/* SPDX-License-Identifier: MIT
 *
 * The worker's log: a line for each job and for events such as a pause, as text or JSON. It goes to
 * stdout, a file or a callback, while errors, warnings and notes go to stderr. See
 * jobq_worker_use_framework_log for a callback that receives both.
 *
 * Writing a message never blocks. The functions that log accept a NULL logger.
 */
#ifndef JOBQ_WORKER_LOG_LOGGER_H
#define JOBQ_WORKER_LOG_LOGGER_H

#include "worker/application/worker_state.h"
#include "worker/log/output.h"

typedef struct jobq__logger jobq__logger;

/* ---- life cycle ------------------------------------------------------------------------------ */

/* Opens the log that the worker's options select. If `worker` is NULL, the logger writes only
 * errors, warnings and notes. Returns 0 or an error code. */
int jobq__logger_new(const jobq_worker *worker, jobq__logger **out);
void jobq__logger_free(jobq__logger *logger);
/* Call this regularly. It writes the buffered lines. When jobs are summarized instead of getting a
 * line each, it also logs that summary once per second. */
void jobq__logger_tick(jobq__logger *logger, int64_t mono_ms);
/* Whether the log is in JSON. What handlers print to stdout must then be wrapped in JSON too. */
bool jobq__logger_is_json(const jobq__logger *logger);

/* ---- a slow reader (rule G18) ---------------------------------------------------------------- */

enum { JOBQ__LOG_RETRY_MS = 10 }; /* between attempts to write, unless the caller polls */

/* Whether buffered lines wait for a reader that has not stalled. */
bool jobq__logger_awaits_reader(const jobq__logger *logger, int64_t mono_ms);
/* Whether the reader is so far behind that no job may start. */
bool jobq__logger_is_backed_up(const jobq__logger *logger, int64_t mono_ms);
/* Logs the last summary and writes what it can. Returns false if the caller must wait for the
 * reader and call again, which a hard stop does not. */
bool jobq__logger_finish(jobq__logger *logger);

/* ---- lines about jobs ------------------------------------------------------------------------ */

/* Logs that a job has started. */
void jobq__logger_processing(jobq__logger *logger, const jobq__delivery *delivery);
/* Logs a finished attempt. `status` is 0 if the store recorded it or else an error code.
 * duration_ms is -1 if the handler never ran, and `job_error` may be NULL. `step_detail` is from
 * jobq_job_step_detail, or empty. With output=quiet, only a job that is stopped or crashes while
 * the worker exits is logged, to stderr. */
void jobq__logger_ended(jobq__logger *logger, const jobq__delivery *delivery, jobq_outcome outcome,
                        const jobq__disposition *disposition, int64_t duration_ms,
                        const jobq__job_error *job_error, jobq_slice step_detail, int status);

/* ---- lines about the worker ------------------------------------------------------------------ */

/* Logs "Worker ID watching ...". */
void jobq__logger_starting(jobq__logger *logger);
/* Points out queues from the command line that the store does not list, as they may be typos.
 * Connects to the store. */
void jobq__logger_check_queues(jobq__logger *logger);
void jobq__logger_paused(jobq__logger *logger, bool paused, jobq_slice queue);
/* Logs "Waiting for N running jobs" after the first stop signal, unless `running` is 0. */
void jobq__logger_draining(jobq__logger *logger, uint32_t running);
/* Logs why the worker exits. `code` is its exit code. */
void jobq__logger_stopping(jobq__logger *logger, const char *reason, int64_t jobs_run, int code);
void jobq__logger_info(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Like jobq__logger_info, but with output=quiet the line goes to stderr. */
void jobq__logger_important(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);

/* ---- messages on stderr ---------------------------------------------------------------------- */

/* These start the line with "error: ", "warning: " and "note: ". */
void jobq__logger_error(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
void jobq__logger_warning(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
void jobq__logger_note(jobq__logger *logger, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Like jobq__logger_error, followed by the class, message and stack trace of `job_error`. */
void jobq__logger_exception(jobq__logger *logger, const jobq__job_error *job_error, const char *fmt,
                            ...) JOBQ_PRINTF(3, 4);

/* ---- logging from several processes ---------------------------------------------------------- */

/* Makes the dispatcher's logger write to its pipes to the master. */
void jobq__logger_relay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS]);
/* Makes it write directly again, after the master has died. */
void jobq__logger_unrelay(jobq__logger *logger, const int log_pipes[JOBQ__PIPE_ENDS]);
/* Call this if other workers write to the same outputs. The logger then locks a pipe or terminal
 * while it writes, so that their lines do not mix. The logger must not be NULL. */
void jobq__logger_share(jobq__logger *logger);

#endif
