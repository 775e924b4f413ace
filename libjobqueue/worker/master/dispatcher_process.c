/* SPDX-License-Identifier: MIT */
#include "worker/master/dispatcher_process.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "util/error.h"
#include "util/os/fork.h"
#include "worker/dispatcher/dispatcher.h"
#include "worker/master/safe_fork.h"
#include "worker/process/readiness.h"
#include "worker/process/signals.h"

enum {
    FIRST_WATCHDOG_MS = 10000, /* time for a new dispatcher to show that it is alive */
    RESUME_GRACE_MS = 10000,   /* how long the watchdog is off after the master was suspended */
    EARLY_EXIT_MS = 1000,      /* a dispatcher that dies sooner is restarted with a backoff */
    BACKOFF_FIRST_MS = 50,
    FORK_RETRY_MS = 1000,
    MAX_FAILED_STARTS = 5
};

int jobq__dispatcher_fork(jobq__dispatcher_process *dispatcher, int64_t now_ms)
{
    const bool restarted = atomic_fetch_add(&dispatcher->control_block->dispatcher_starts, 1) > 0;
    jobq__pipes pipes;
    pid_t pid;
    int saved_errno;

    dispatcher->forked_ms = now_ms;
    dispatcher->killed = false;
    atomic_store(&dispatcher->control_block->watchdog_deadline_ms, now_ms + FIRST_WATCHDOG_MS);
    jobq__capture_open(dispatcher->capture, &pipes);
    pid = jobq__safe_fork(dispatcher->worker);
    if (pid == 0) {
        dispatcher->worker->fork_generation = jobq__fork_generation();
        jobq__signals_dispatcher();
        jobq__dispatcher_main(dispatcher->worker, restarted, pipes.ends);
    }
    saved_errno = errno;
    jobq__capture_register(dispatcher->capture, &pipes, pid, JOBQ__CAPTURE_DISPATCHER);
    if (pid < 0)
        return jobq__error_set(JOBQ_EIO, "cannot fork the dispatcher: %s", strerror(saved_errno));
    dispatcher->pid = pid;
    return 0;
}

/* Sets when a dead dispatcher is forked again, or returns false if it keeps dying at startup. A
 * working dispatcher keeps extending its watchdog deadline, so an unchanged deadline means that it
 * never got that far. */
static bool schedule_restart(jobq__dispatcher_process *dispatcher, int status, int64_t now_ms)
{
    const bool made_progress = atomic_load(&dispatcher->control_block->watchdog_deadline_ms) !=
                               dispatcher->forked_ms + FIRST_WATCHDOG_MS;
    const bool exited_early = now_ms - dispatcher->forked_ms < EARLY_EXIT_MS;
    char cause[128];

    jobq__wait_status_describe(status, cause, sizeof(cause));
    dispatcher->failed_starts = made_progress ? 0 : dispatcher->failed_starts + 1;
    if (dispatcher->failed_starts >= MAX_FAILED_STARTS) {
        jobq__logger_error(dispatcher->logger, "the dispatcher keeps failing at startup: %s",
                           cause);
        return false;
    }
    if (!dispatcher->killed)
        jobq__logger_error(dispatcher->logger, "the dispatcher died (%s); restarting it", cause);
    dispatcher->restart_at_ms =
        now_ms + (exited_early ? BACKOFF_FIRST_MS << dispatcher->failed_starts : 0);
    return true;
}

bool jobq__dispatcher_reap(jobq__dispatcher_process *dispatcher, int64_t now_ms)
{
    int status = 0;
    pid_t pid = dispatcher->pid ? waitpid(dispatcher->pid, &status, WNOHANG) : 0;

    if (!dispatcher->pid || pid == 0 || (pid < 0 && errno == EINTR))
        return true;
    jobq__capture_process_exited(dispatcher->capture, dispatcher->pid);
    dispatcher->pid = 0;
    jobq__ready_set(dispatcher->worker, false);
    atomic_store(&dispatcher->control_block->dispatcher_sleeping, 0);
    if (atomic_load(&dispatcher->control_block->dispatcher_done))
        return true;
    return schedule_restart(dispatcher, status, now_ms);
}

void jobq__dispatcher_restart_if_due(jobq__dispatcher_process *dispatcher, int64_t now_ms)
{
    if (now_ms < dispatcher->restart_at_ms)
        return;
    if (jobq__dispatcher_fork(dispatcher, now_ms) < 0) {
        jobq__logger_error(dispatcher->logger, "%s", jobq_error_message(jobq_error_last()));
        dispatcher->restart_at_ms = now_ms + FORK_RETRY_MS;
    }
}

void jobq__dispatcher_kill(jobq__dispatcher_process *dispatcher)
{
    if (!dispatcher->pid || dispatcher->killed)
        return;
    dispatcher->killed = true;
    kill(dispatcher->pid, SIGKILL);
}

void jobq__dispatcher_kill_if_hung(jobq__dispatcher_process *dispatcher, int64_t now_ms)
{
    if (!dispatcher->pid || dispatcher->killed || now_ms < dispatcher->watchdog_resumes_ms ||
        now_ms <= atomic_load(&dispatcher->control_block->watchdog_deadline_ms))
        return;
    if (!atomic_load(&dispatcher->control_block->dispatcher_done))
        jobq__logger_error(dispatcher->logger, "the dispatcher is not responding; restarting it");
    jobq__dispatcher_kill(dispatcher);
}

void jobq__dispatcher_suspend_watchdog(jobq__dispatcher_process *dispatcher, int64_t now_ms)
{
    dispatcher->watchdog_resumes_ms = now_ms + RESUME_GRACE_MS;
}
