/* SPDX-License-Identifier: MIT
 *
 * Keeps a job's changes to signal handlers, timers and the signal mask from affecting the next job
 * in the same process. A forgotten alarm(), for example, would kill that job.
 *
 * Their state before the first job is saved as the "baseline", and is restored between jobs.
 */
#include <jobqueue/sys/array.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/time.h>

#include "worker/common/signals.h"

static const int timers[] = {ITIMER_REAL, ITIMER_VIRTUAL, ITIMER_PROF};
enum { TIMERS = JOBQ_ARRAY_LENGTH(timers) };

/* The signals whose handlers are restored between jobs. Faults and real-time signals are left out,
 * because a runtime that a job loads, such as a JVM, installs handlers for them once and depends on
 * them. */
static const int restored[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGUSR1, SIGUSR2,   SIGPIPE, SIGALRM,
                               SIGTERM, SIGCHLD, SIGCONT, SIGTSTP, SIGTTIN,   SIGTTOU, SIGURG,
                               SIGXCPU, SIGXFSZ, SIGPROF, SIGIO,   SIGVTALRM, SIGWINCH};
enum { RESTORED = JOBQ_ARRAY_LENGTH(restored) };

static struct {
    bool saved;
    bool timer_running[TIMERS];
    struct sigaction actions[RESTORED];
    sigset_t mask;
} baseline;

void jobq__signals_forget_baseline(void)
{
    baseline.saved = false;
}

static void save_baseline(void)
{
    struct itimerval timer;

    jobq__signals_reinstall();
    for (size_t i = 0; i < TIMERS; i++)
        baseline.timer_running[i] =
            getitimer(timers[i], &timer) == 0 && (timer.it_value.tv_sec || timer.it_value.tv_usec);
    for (size_t i = 0; i < RESTORED; i++)
        sigaction(restored[i], NULL, &baseline.actions[i]);
    sigemptyset(&baseline.mask);
    pthread_sigmask(SIG_SETMASK, NULL, &baseline.mask);
    baseline.saved = true;
}

/* Discards the signals that are pending only because a job has blocked them. A SIGALRM, for
 * example, would kill the process as soon as it is unblocked. The worker's own signals are kept, so
 * that an inline worker still sees a SIGTERM. */
static void discard_signals_blocked_by_job(void)
{
    sigset_t pending;
    struct sigaction old, ignore = {.sa_handler = SIG_IGN};

    sigemptyset(&ignore.sa_mask);
    sigpending(&pending);
    for (int signal_number = 1; signal_number < NSIG; signal_number++) {
        const bool was_blocked_by_job = sigismember(&pending, signal_number) == 1 &&
                                        !sigismember(&baseline.mask, signal_number);

        if (was_blocked_by_job && !jobq__signals_is_own(signal_number)) {
            sigaction(signal_number, &ignore, &old); /* ignoring a signal discards it */
            sigaction(signal_number, &old, NULL);
        }
    }
}

/* The first call saves the baseline. Later calls return the timers and the mask to it. */
void jobq__signals_reset_timers_and_mask(void)
{
    static const struct itimerval stopped;
    sigset_t mask;

    if (!baseline.saved) {
        save_baseline();
        return;
    }
    for (size_t i = 0; i < TIMERS; i++)
        if (!baseline.timer_running[i])
            setitimer(timers[i], &stopped, NULL);
    mask = baseline.mask; /* for memcmp, because the next call fills only a part of the set */
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    if (memcmp(&mask, &baseline.mask, sizeof(mask)) == 0)
        return;

    discard_signals_blocked_by_job();
    /* The signals that are still pending must reach the worker's handlers, not the job's. */
    jobq__signals_reset_handlers(/* all */ false);
    pthread_sigmask(SIG_SETMASK, &baseline.mask, NULL);
}

static bool has_sigchld_handler(void)
{
    struct sigaction current;

    return sigaction(SIGCHLD, NULL, &current) == 0 && current.sa_handler != SIG_DFL &&
           current.sa_handler != SIG_IGN;
}

/* Restores the baseline's handlers. Unless `all` is set, a SIGCHLD handler stays, because an event
 * loop such as libuv installs it only once, for its first subprocess. */
void jobq__signals_reset_handlers(bool all)
{
    for (size_t i = 0; baseline.saved && i < RESTORED; i++) {
        const bool keeps_handler = !all && restored[i] == SIGCHLD && has_sigchld_handler();

        if (!keeps_handler)
            sigaction(restored[i], &baseline.actions[i], NULL);
    }
}
