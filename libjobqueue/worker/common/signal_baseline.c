/* SPDX-License-Identifier: MIT */
#include <jobqueue/sys/array.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/time.h>

#include "worker/common/signals.h"

static const int timers[] = {ITIMER_REAL, ITIMER_VIRTUAL, ITIMER_PROF};
enum { TIMER_COUNT = JOBQ_ARRAY_LENGTH(timers) };

/* The signals whose handlers are restored between jobs. Faults and real-time signals are left out,
 * because a runtime that a job loads, such as a JVM, installs handlers for them once and depends on
 * them. */
static const int restored_signals[] = {
    SIGHUP,  SIGINT,  SIGQUIT, SIGUSR1, SIGUSR2, SIGPIPE, SIGALRM, SIGTERM, SIGCHLD,   SIGCONT,
    SIGTSTP, SIGTTIN, SIGTTOU, SIGURG,  SIGXCPU, SIGXFSZ, SIGPROF, SIGIO,   SIGVTALRM, SIGWINCH};
enum { SIGNAL_COUNT = JOBQ_ARRAY_LENGTH(restored_signals) };

static struct {
    bool saved;
    bool timer_running[TIMER_COUNT]; /* such a timer is not a job's, and is left running */
    struct sigaction actions[SIGNAL_COUNT];
    sigset_t mask;
} baseline;

void jobq__signals_forget_baseline(void)
{
    baseline.saved = false;
}

static void save_baseline(void)
{
    struct itimerval timer;

    /* The application's startup code may have replaced the worker's own handlers. */
    jobq__signals_reinstall();

    for (size_t i = 0; i < TIMER_COUNT; i++)
        baseline.timer_running[i] =
            getitimer(timers[i], &timer) == 0 && (timer.it_value.tv_sec || timer.it_value.tv_usec);
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        sigaction(restored_signals[i], NULL, &baseline.actions[i]);
    sigemptyset(&baseline.mask);
    pthread_sigmask(SIG_SETMASK, NULL, &baseline.mask);
    baseline.saved = true;
}

/* Discards the signals that are pending only because a job has blocked them. A SIGALRM, for
 * example, would kill the process as soon as it is unblocked. The worker's own signals are kept, so
 * that a worker without child processes still sees a SIGTERM. */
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

static bool has_baseline_mask(void)
{
    /* The kernel fills only a part of a sigset_t. Starting from a copy makes the rest equal. */
    sigset_t current = baseline.mask;

    pthread_sigmask(SIG_SETMASK, NULL, &current);
    return memcmp(&current, &baseline.mask, sizeof(current)) == 0;
}

void jobq__signals_reset_timers_and_mask(void)
{
    static const struct itimerval stopped;

    if (!baseline.saved) {
        save_baseline();
        return;
    }
    for (size_t i = 0; i < TIMER_COUNT; i++)
        if (!baseline.timer_running[i])
            setitimer(timers[i], &stopped, NULL);
    if (has_baseline_mask())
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

void jobq__signals_reset_handlers(bool all)
{
    for (size_t i = 0; baseline.saved && i < SIGNAL_COUNT; i++) {
        const bool keeps_handler = !all && restored_signals[i] == SIGCHLD && has_sigchld_handler();

        if (!keeps_handler)
            sigaction(restored_signals[i], &baseline.actions[i], NULL);
    }
}
