/* SPDX-License-Identifier: MIT
 *
 * The master and an inline worker write each signal as a byte to a self-pipe. Signals that are
 * pending together arrive in any order.
 *
 * The dispatcher ignores the master's signals with SIG_IGN. A child has no-op handlers instead,
 * because the programs that a job executes would inherit SIG_IGN.
 */
#include "worker/process/signals.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include <jobqueue/sys/array.h>

#include "util/error.h"
#include "util/os/fd.h"

/* How this process uses the self-pipe. It has NO_PIPE while no worker runs, and if it is a child or
 * the dispatcher. */
enum { NO_PIPE = 0, INLINE = 1, MASTER = 2 };

/* The signals that a worker takes over, and the modes in which it does. */
static const struct {
    int signal_number;
    int modes;         /* a bit mask of INLINE and MASTER */
    bool keep_ignored; /* preserve an inherited SIG_IGN, as set by nohup */
} watched[] = {
    {SIGTERM, INLINE | MASTER, false}, {SIGINT, INLINE | MASTER, false},
    {SIGQUIT, INLINE | MASTER, false}, {SIGHUP, INLINE | MASTER, true},
    {SIGUSR1, INLINE | MASTER, false}, {SIGUSR2, INLINE | MASTER, false},
    {SIGCONT, INLINE | MASTER, false}, {SIGCHLD, MASTER, false},
    {SIGPIPE, MASTER, false},
};
enum { WATCHED_COUNT = JOBQ_ARRAY_LENGTH(watched) };

/* What jobq__signals_install has set up, and the previous state that it replaced. */
static struct {
    int mode; /* NO_PIPE, INLINE or MASTER */
    int pipe[2];
    pid_t pid; /* a signal handler that sees another pid is in a process forked by a job */
    struct sigaction old[WATCHED_COUNT], old_sigurg;
    bool has_sigurg; /* an inline worker has installed its SIGURG handler */
    sigset_t old_mask;
} installed = {.pipe = {-1, -1}};

/* Set while a wakeup byte is in the pipe, so that repeated wakeups cannot fill it. */
static atomic_bool wakeup_pending;

/* The language binding's callback that makes the running job check for a timeout or a stop. */
static void (*interrupt_hook)(void *user_data);
static void *interrupt_user_data;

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

/* ---- signal handlers ------------------------------------------------------------------------- */

/* A process that a job forks inherits our handlers, but SIGTERM, for example, should still end it.
 * The handlers therefore call this function in such a process. */
static void run_default_action(int signal_number)
{
    struct sigaction sa = {.sa_handler = SIG_DFL};
    sigset_t one;

    sigemptyset(&one);
    sigaddset(&one, signal_number);
    sigaction(signal_number, &sa, NULL);
    raise(signal_number);
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
}

static void queue_signal(int signal_number)
{
    const int saved_errno = errno;
    const char byte = (char)signal_number;
    ssize_t n = 0;

    if (getpid() != installed.pid)
        run_default_action(signal_number);
    else
        n = write(installed.pipe[1], &byte, 1);
    (void)n; /* the signal is dropped if the pipe is full */
    /* An inline worker's loop does not run during a job, but the signal may have to stop that
     * job. */
    if (interrupt_hook && installed.mode == INLINE)
        interrupt_hook(interrupt_user_data);
    errno = saved_errno;
}

static void ignore_unless_forked(int signal_number)
{
    const int saved_errno = errno;

    if (getpid() != installed.pid)
        run_default_action(signal_number);
    errno = saved_errno;
}

static void on_interrupt(int signal_number)
{
    const int saved_errno = errno;

    (void)signal_number;
    if (interrupt_hook)
        interrupt_hook(interrupt_user_data);
    errno = saved_errno;
}

/* ---- installing the handlers ----------------------------------------------------------------- */

static void set_handler(int signal_number, void (*handler)(int), int flags, struct sigaction *old)
{
    struct sigaction sa = {.sa_handler = handler, .sa_flags = flags};

    sigemptyset(&sa.sa_mask);
    sigaction(signal_number, &sa, old);
}

static bool is_handled_in_mode(size_t i)
{
    return watched[i].modes & installed.mode;
}

static bool stays_ignored(size_t i)
{
    return watched[i].keep_ignored && installed.old[i].sa_handler == SIG_IGN;
}

static bool is_taken_over(size_t i)
{
    return is_handled_in_mode(i) && !stays_ignored(i);
}

static void forget_baseline(void)
{
    baseline.saved = false;
}

int jobq__signals_install(bool pool)
{
    sigset_t unblock;

    if (installed.mode != NO_PIPE)
        return jobq__error_set(JOBQ_EINVAL, "another worker is running in this process");
    if (jobq__fd_pipe(installed.pipe) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create the signal pipe: %s", strerror(errno));
    installed.mode = pool ? MASTER : INLINE;
    forget_baseline();
    atomic_store(&wakeup_pending, false);
    installed.pid = getpid();

    sigemptyset(&unblock);
    for (size_t i = 0; i < WATCHED_COUNT; i++) {
        const int signal_number = watched[i].signal_number;

        if (!is_handled_in_mode(i))
            continue;
        set_handler(signal_number, signal_number == SIGPIPE ? SIG_IGN : queue_signal, SA_RESTART,
                    &installed.old[i]);
        if (stays_ignored(i)) /* known only now, from the action that was replaced */
            sigaction(signal_number, &installed.old[i], NULL);
        sigaddset(&unblock, signal_number);
    }
    pthread_sigmask(SIG_UNBLOCK, &unblock, &installed.old_mask);
    return 0;
}

void jobq__signals_inline(void (*interrupt)(void *user_data), void *user_data)
{
    if (installed.mode == NO_PIPE || installed.has_sigurg)
        return;
    interrupt_hook = interrupt;
    interrupt_user_data = user_data;
    set_handler(SIGURG, on_interrupt, 0, &installed.old_sigurg);
    installed.has_sigurg = true;
}

/* Installs the handlers of a process that runs jobs again, in case they were replaced. */
static void reinstall_handlers(void)
{
    const bool is_child = installed.mode == NO_PIPE;
    sigset_t unblock;

    sigemptyset(&unblock);
    if (is_child || installed.has_sigurg) {
        set_handler(SIGURG, on_interrupt, 0, NULL);
        sigaddset(&unblock, SIGURG);
    }
    for (size_t i = 0; i < WATCHED_COUNT; i++) {
        if ((watched[i].modes & INLINE) && is_taken_over(i)) {
            set_handler(watched[i].signal_number, queue_signal, SA_RESTART, NULL);
            sigaddset(&unblock, watched[i].signal_number);
        }
    }
    pthread_sigmask(SIG_UNBLOCK, &unblock, NULL);
}

/* Whether jobq__signals_install handles this signal in this process. */
static bool is_own_signal(int signal_number)
{
    for (size_t i = 0; i < WATCHED_COUNT; i++)
        if (watched[i].signal_number == signal_number)
            return is_handled_in_mode(i);
    return false;
}

static void close_pipe(void)
{
    for (int i = 0; i < 2; i++)
        if (installed.pipe[i] >= 0)
            close(installed.pipe[i]);
    installed.pipe[0] = installed.pipe[1] = -1;
}

void jobq__signals_restore(void)
{
    if (installed.mode == NO_PIPE || installed.pid != getpid())
        return;
    for (size_t i = 0; i < WATCHED_COUNT; i++)
        if (is_handled_in_mode(i))
            sigaction(watched[i].signal_number, &installed.old[i], NULL);
    if (installed.has_sigurg)
        sigaction(SIGURG, &installed.old_sigurg, NULL);
    installed.has_sigurg = false;
    interrupt_hook = NULL;
    pthread_sigmask(SIG_SETMASK, &installed.old_mask, NULL);
    installed.mode = NO_PIPE;
    close_pipe();
}

/* ---- forked processes ------------------------------------------------------------------------ */

typedef enum { CHILD, DISPATCHER } forked_role;

/* Replaces the master's signal handlers in a process that it has forked, and closes the pipe. The
 * caller unblocks the signals afterwards. */
static void reset_after_fork(forked_role role)
{
    for (size_t i = 0; i < WATCHED_COUNT; i++) {
        const struct sigaction *application_action = &installed.old[i];

        if (!is_taken_over(i))
            continue;
        switch (watched[i].signal_number) {
        case SIGCHLD:
            sigaction(SIGCHLD, application_action, NULL);
            break;
        case SIGPIPE: /* the dispatcher keeps ignoring it, like the master */
            if (role == CHILD)
                sigaction(SIGPIPE, application_action, NULL);
            break;
        default:
            set_handler(watched[i].signal_number, role == CHILD ? ignore_unless_forked : SIG_IGN,
                        SA_RESTART, NULL);
        }
    }
    close_pipe();
    installed.mode = NO_PIPE;
}

void jobq__signals_child(void (*interrupt)(void *user_data), void *user_data)
{
    sigset_t mask;

    installed.pid = getpid();
    reset_after_fork(CHILD);
    interrupt_hook = interrupt;
    interrupt_user_data = user_data;
    /* No SA_RESTART, because the signal must interrupt blocking calls. */
    set_handler(SIGURG, on_interrupt, 0, NULL);
    /* A signal blocked by the worker's parent would stay blocked in every subprocess of a job. */
    sigemptyset(&mask);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
}

void jobq__signals_dispatcher(void)
{
    reset_after_fork(DISPATCHER);
    pthread_sigmask(SIG_SETMASK, &installed.old_mask, NULL);
}

void jobq__signals_reset_for_exec(void)
{
    struct sigaction hangup;
    sigset_t none;

    sigaction(SIGHUP, NULL, &hangup);
    for (int signal_number = 1; signal_number < NSIG; signal_number++)
        if (signal_number != SIGHUP || hangup.sa_handler != SIG_IGN)
            set_handler(signal_number, SIG_DFL, 0, NULL);
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
}

void jobq__signals_handle_fatal(void (*handler)(int))
{
    static const int signals[] = {JOBQ__TRACE_SIGNAL, SIGSEGV, SIGBUS, SIGABRT, SIGFPE, SIGILL};
    static char stack[128 * 1024]; /* the ordinary one may have overflowed */
    struct sigaction old,
        action = {.sa_handler = handler, .sa_flags = (int)(SA_ONSTACK | SA_RESETHAND)};

    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
    sigfillset(&action.sa_mask);
    /* An existing handler of faults stays, because a runtime such as a JVM recovers from them. */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(signals); i++)
        if (signals[i] == JOBQ__TRACE_SIGNAL ||
            (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL))
            sigaction(signals[i], &action, NULL);
}

/* ---- the self-pipe --------------------------------------------------------------------------- */

int jobq__signals_fd(void)
{
    return installed.pipe[0];
}

/* Skips the zero bytes that jobq__signals_wake writes. */
int jobq__signals_next(void)
{
    char byte;

    while (installed.pipe[0] >= 0 && read(installed.pipe[0], &byte, 1) == 1)
        if (byte)
            return byte;
    /* The caller checks its state next, so no wakeup is lost. */
    atomic_store(&wakeup_pending, false);
    return 0;
}

void jobq__signals_wake(void)
{
    if (installed.mode == INLINE && installed.pid == getpid() &&
        !atomic_exchange(&wakeup_pending, true))
        jobq__fd_wake(installed.pipe[1]);
}

/* ---- between jobs ---------------------------------------------------------------------------- */

static void save_baseline(void)
{
    struct itimerval timer;

    /* The application's startup code may have replaced the worker's own handlers. */
    reinstall_handlers();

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

        if (was_blocked_by_job && !is_own_signal(signal_number)) {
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
