/* SPDX-License-Identifier: MIT
 *
 * Signal handling for each kind of worker process.
 *
 * Only the master or inline worker acts on signals such as SIGTERM. Its signal handlers write them
 * to a pipe, which its main loop reads. SIGURG is used to interrupt a running job, for example at
 * its timeout.
 */
#ifndef JOBQ_WORKER_PROCESS_SIGNALS_H
#define JOBQ_WORKER_PROCESS_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* The master sends this to a child that it must kill, so that the child saves its stack trace and
 * then kills itself. SIGSYS is used because applications do not handle it, whereas some handle
 * SIGABRT. */
enum { JOBQ__TRACE_SIGNAL = SIGSYS };

/* ---- the master and the inline worker -------------------------------------------------------- */

/* Creates the pipe and installs the signal handlers. `pool` is true in a master, and false in an
 * inline worker. Returns 0 or an error code. */
int jobq__signals_install(bool pool);
/* Puts the application's handlers and signal mask back, and closes the pipe. */
void jobq__signals_restore(void);
/* Makes signals reach an inline worker during a job, when its loop cannot read the pipe. The signal
 * handlers, including one for SIGURG, then call `interrupt`, which makes the job check for a
 * timeout or a stop. Call jobq__signals_install first. */
void jobq__signals_inline(void (*interrupt)(void *user_data), void *user_data);
/* Returns the read end of the pipe, for the main loop to wait on. */
int jobq__signals_fd(void);
/* Returns the next signal from the pipe, or 0 if there is none. */
int jobq__signals_next(void);
/* Wakes an inline worker's loop without a signal, by making the pipe readable. Thread-safe. */
void jobq__signals_wake(void);

/* ---- forked processes ------------------------------------------------------------------------ */

/* Sets up a child: SIGURG calls `interrupt`, and the signals meant for the master do nothing. The
 * latter matters because systemd, for example, may send SIGTERM to every process. */
void jobq__signals_child(void (*interrupt)(void *user_data), void *user_data);
/* Sets up the dispatcher, which ignores the signals meant for the master. */
void jobq__signals_dispatcher(void);
/* Installs the `handler` that saves a stack trace at JOBQ__TRACE_SIGNAL or at a crash, such as
 * SIGSEGV. It runs once, with all signals blocked. */
void jobq__signals_handle_fatal(void (*handler)(int));
/* Call this between fork and exec, so that the new program starts with the default actions and no
 * blocked signals. A SIGHUP that is ignored, as under nohup, stays ignored. */
void jobq__signals_reset_for_exec(void);

/* ---- between jobs ---------------------------------------------------------------------------- */

/* A job may leave an alarm, a signal handler or a blocked signal behind, which must not affect the
 * next job. The state before the first job is therefore saved as the "baseline". */

/* The first call after jobq__signals_install saves the baseline. Each later call cancels the timers
 * that jobs have started and restores the signal mask, usually in four system calls. */
void jobq__signals_reset_timers_and_mask(void);
/* Restores the baseline's handlers, in about twenty system calls. Unless `all` is set, a SIGCHLD
 * handler stays, because an event loop such as libuv installs it only once and then relies on
 * it. */
void jobq__signals_reset_handlers(bool all);

#endif
