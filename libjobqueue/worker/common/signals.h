/* SPDX-License-Identifier: MIT
 *
 * Signal handling for every process of a worker: the master (supervisor), the dispatcher (fetches
 * jobs), the children (run handlers) and an inline worker (does all of this in one process).
 *
 * The master and an inline worker queue signals in a pipe, and read them with jobq__signals_next.
 * The baseline is the state of the handlers, timers and mask before the first job. It is restored
 * between jobs.
 */
#ifndef JOBQ_WORKER_COMMON_SIGNALS_H
#define JOBQ_WORKER_COMMON_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* Makes a child save its stack trace and kill itself. SIGSYS is used because applications do not
 * handle it, whereas some handle SIGABRT. */
enum { JOBQ__TRACE_SIGNAL = SIGSYS };

/* Installs the handlers of a master (`pool`) or of an inline worker, until jobq__signals_restore.
 * Returns 0 or an error code. */
int jobq__signals_install(bool pool);
void jobq__signals_restore(void);
/* In a child: installs no-op handlers, and calls `interrupt` on SIGURG. */
void jobq__signals_child(void (*interrupt)(void *user_data), void *user_data);
/* Calls `handler` once, with all signals blocked, for JOBQ__TRACE_SIGNAL or a crash. */
void jobq__signals_handle_fatal(void (*handler)(int));
/* Inline, after install: calls `interrupt` on SIGURG and on stop signals. */
void jobq__signals_inline(void (*interrupt)(void *user_data), void *user_data);
/* Cancels the interval timers that were started since the baseline, and restores its mask. The
 * first call after jobq__signals_install saves the baseline instead. Takes four system calls. */
void jobq__signals_reset_timers_and_mask(void);
/* Restores the baseline's handlers. Without `all`, a function that handles SIGCHLD stays. Takes
 * about twenty system calls. */
void jobq__signals_reset_handlers(bool all);
void jobq__signals_dispatcher(void); /* ignores the signals that the master handles */
/* After a fork: restores the default actions, except for an ignored SIGHUP, and unblocks all. */
void jobq__signals_reset_for_exec(void);
int jobq__signals_fd(void); /* readable when a signal is pending */
/* Returns the next pending signal, or 0. */
int jobq__signals_next(void);
/* Inline: makes the signal descriptor readable. Thread-safe. */
void jobq__signals_wake(void);

#endif
