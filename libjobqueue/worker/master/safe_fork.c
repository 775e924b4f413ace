/* SPDX-License-Identifier: MIT
 *
 * Forks the master. The new process must not inherit a lock that another thread holds, or buffered
 * output that it would write again.
 */
#include "worker/master/safe_fork.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/os/platform.h"
#include "util/os/process.h"

enum { THREAD_WAIT_MS = 250 };

static int is_other_running_thread(void *user_data, int thread)
{
    const char state = thread == jobq__os_thread_id() ? '\0' : jobq__process_state(thread);

    (void)user_data;
    return state == 'R' || state == 'D'; /* running, or in uninterruptible I/O */
}

/* A running thread may hold a lock of the C library (the DNS resolver's, for example), which would
 * stay locked in a child. The wait is effective if the caller holds an interpreter lock such as
 * Python's GIL, because the other threads block as soon as they need that lock. */
void jobq__wait_for_threads(void)
{
    const int64_t deadline_ms = jobq__clock_mono_ms() + THREAD_WAIT_MS;
    const struct timespec pause = {.tv_nsec = 200000};
    int idle_passes = 0;

    /* Two passes, because a thread can wake one that the first pass has already visited. */
    while (idle_passes < 2 && jobq__clock_mono_ms() < deadline_ms) {
        idle_passes++;
        if (jobq__process_each_thread(is_other_running_thread, NULL)) {
            idle_passes = 0;
            nanosleep(&pause, NULL);
        }
    }
}

/* Blocks signals across the fork, so that the master's handlers never run in the new process. */
pid_t jobq__safe_fork(jobq_worker *worker)
{
    const jobq_worker_hooks *hooks = &worker->callbacks;
    sigset_t all, before;
    pid_t pid;
    int saved_errno;

    if (hooks->before_fork) {
        hooks->before_fork(hooks->user_data);
        jobq__wait_for_threads();
    }
    fflush(stdout);
    fflush(stderr);
    /* Flushing every stream would block while another thread reads from one, such as stdin. */
    worker->stdio_flushed = jobq__process_thread_count() <= 1 && fflush(NULL) == 0;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = fork();
    saved_errno = errno;
    if (pid != 0) {
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (hooks->after_fork_parent)
            hooks->after_fork_parent(hooks->user_data);
    }
    errno = saved_errno;
    return pid;
}
