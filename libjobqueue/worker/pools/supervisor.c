/* SPDX-License-Identifier: MIT
 *
 * Starts, signals and restarts the masters of several pools (supervisor.h). A pool has at most one
 * *current* process. Those that it has replaced in a rolling restart may still be finishing jobs.
 */
#include "worker/pools/supervisor.h"

#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/common/signals.h"
#include "worker/master/release.h"
#include "worker/master/successor_process.h"

enum {
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 8000,
    STABLE_MS = 30000 /* a failure after running for so long begins a new backoff */
};

typedef struct process {
    struct process *next;
    jobq__successor child;
    struct pool *pool; /* NULL unless it is a pool's current process */
    char name[JOBQ__POOL_NAME_SIZE];
    int64_t number; /* in the order of starting */
    bool has_list;  /* `list` has been received but not yet applied */
    jobq__pool_list list;
} process;

typedef struct pool {
    char name[JOBQ__POOL_NAME_SIZE]; /* empty = unused entry */
    process *current;
    int64_t start_at_ms; /* of the next process, 0 = none */
    int64_t retry_ms;    /* the latest backoff */
    jobq_restart_mark seen;
    bool starting; /* part of the start-up, and it has not been able to run jobs yet */
} pool;

typedef struct {
    pool pools[JOBQ__POOLS_MAX];
    process *processes;
    jobq__release release;
    jobq__logger *logger;
    jobq__notifier notifier;
    int64_t now_ms;
    int64_t started, list_number; /* process numbers: the latest, and the source of `pools` */
    bool rolling;                 /* a pool has reported the option rolling_restart */
    bool paused, stopping, signalled;
    int code;
} supervisor;

/* ---- reports --------------------------------------------------------------------------------- */

/* Makes the pool start a new process, and leaves the current one to finish. */
static void replace(pool *p, int64_t at_ms)
{
    if (p->current)
        p->current->pool = NULL;
    p->current = NULL;
    p->start_at_ms = at_ms;
}

static void read_reports(supervisor *s, process *proc)
{
    const int64_t rolled = JOBQ__REPORT_REPLACED | JOBQ__REPORT_ROLLING;
    const int64_t working = JOBQ__REPORT_REGISTERED | JOBQ__REPORT_HAD_CHILD;
    const int fd = proc->child.fd;
    jobq__report report;

    while (recv(fd, &report, sizeof(report), MSG_DONTWAIT) == (ssize_t)sizeof(report)) {
        if (report.flags == JOBQ__REPORT_POOLS) {
            proc->has_list = recv(fd, &proc->list, sizeof(proc->list), MSG_DONTWAIT) ==
                             (ssize_t)sizeof(proc->list);
            continue;
        }
        proc->child.flags = report.flags;
        proc->child.heard_ms = s->now_ms;
        s->rolling |= (report.flags & JOBQ__REPORT_ROLLING) != 0;
        if (!proc->pool)
            continue;
        proc->pool->seen = report.seen;
        if ((report.flags & working) == working)
            proc->pool->starting = false;
        if ((report.flags & rolled) == rolled)
            replace(proc->pool, s->now_ms);
    }
}

/* ---- signals --------------------------------------------------------------------------------- */

static bool is_stop_signal(int signal_number)
{
    return signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT;
}

static void signal_process(supervisor *s, process *proc, int signal_number)
{
    jobq__successor_send(&proc->child, signal_number);
    read_reports(s, proc);
    jobq__successor_wake_or_kill(&proc->child,
                                 signal_number == SIGHUP || is_stop_signal(signal_number));
}

static void signal_all(supervisor *s, int signal_number)
{
    for (process *proc = s->processes; proc; proc = proc->next)
        signal_process(s, proc, signal_number);
}

static void restart_all(supervisor *s)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        if (p->current)
            signal_process(s, p->current, SIGHUP);
        else if (p->start_at_ms)
            p->start_at_ms = s->now_ms;
    }
}

/* After a failed start-up the pools have already been told to stop. The first stop signal is then
 * not passed on, because they would take it for a second one and interrupt their jobs. */
static void stop_all(supervisor *s, int signal_number)
{
    if (!s->stopping || s->signalled)
        signal_all(s, signal_number);
    s->stopping = s->signalled = true;
}

static void handle_signal(supervisor *s, int signal_number)
{
    if (is_stop_signal(signal_number)) {
        stop_all(s, signal_number);
    } else if (signal_number == SIGHUP && !s->stopping) {
        if (s->rolling)
            restart_all(s);
        else
            stop_all(s, SIGTERM);
    } else if (signal_number == SIGUSR2 || signal_number == SIGCONT) {
        s->paused = signal_number == SIGUSR2;
        signal_all(s, signal_number);
    } else if (signal_number == SIGUSR1) {
        signal_all(s, signal_number);
    }
}

/* ---- the set of pools ------------------------------------------------------------------------ */

static pool *find_pool(supervisor *s, const char *name)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++)
        if (strncmp(p->name, name, sizeof(p->name) - 1) == 0)
            return p;
    return NULL;
}

static bool is_listed(const jobq__pool_list *list, const char *name)
{
    for (size_t i = 0; i < JOBQ__POOLS_MAX; i++)
        if (strncmp(list->names[i], name, sizeof(list->names[i])) == 0)
            return true;
    return false;
}

static void remove_pools(supervisor *s, const jobq__pool_list *list)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        if (!p->name[0] || is_listed(list, p->name))
            continue;
        jobq__logger_note(s->logger, "stopping pool \"%s\", which is no longer configured",
                          p->name);
        if (p->current)
            signal_process(s, p->current, SIGHUP);
        replace(p, 0);
        *p = (pool){0};
    }
}

static void add_pools(supervisor *s, const jobq__pool_list *list)
{
    for (size_t i = 0; i < JOBQ__POOLS_MAX && list->names[i][0]; i++) {
        pool *p = find_pool(s, list->names[i]) ? NULL : find_pool(s, "");

        if (!p)
            continue;
        *p = (pool){.start_at_ms = s->now_ms,
                    .seen = {JOBQ__RESTART_MARK_UNKNOWN, JOBQ__RESTART_MARK_UNKNOWN},
                    .starting = s->started == 0};
        memcpy(p->name, list->names[i], sizeof(p->name) - 1);
    }
}

/* A process that started earlier may have read an older configuration, so its list is ignored. */
static void watch_process(supervisor *s, process *proc)
{
    read_reports(s, proc);
    if (proc->has_list && proc->number > s->list_number && !s->stopping) {
        s->list_number = proc->number;
        remove_pools(s, &proc->list);
        add_pools(s, &proc->list);
    }
    proc->has_list = false;
}

/* ---- starting and reaping -------------------------------------------------------------------- */

static void handle_failure(supervisor *s, pool *p, const char *cause, int code)
{
    const int64_t doubled_ms = p->retry_ms ? 2 * p->retry_ms : RETRY_FIRST_MS;

    if (p->starting) {
        jobq__logger_error(s->logger, "pool \"%s\" cannot start: %s; stopping all pools", p->name,
                           cause);
        s->code = code;
        s->stopping = true;
        signal_all(s, SIGTERM);
        return;
    }
    p->retry_ms = doubled_ms < RETRY_MAX_MS ? doubled_ms : RETRY_MAX_MS;
    p->start_at_ms = s->now_ms + p->retry_ms;
    jobq__logger_error(s->logger, "pool \"%s\": %s; starting it again in %d s", p->name, cause,
                       (int)(p->retry_ms / 1000));
}

static void start_process(supervisor *s, pool *p)
{
    const jobq__successor_params params = {.directory = s->release.path,
                                           .pool = p->name,
                                           .seen = p->seen,
                                           .paused = s->paused,
                                           .now_ms = s->now_ms};
    process *proc = jobq__zalloc(sizeof(*proc));
    const int rc = proc ? jobq__successor_spawn(&proc->child, &params) : jobq__error_nomem();

    p->start_at_ms = 0;
    if (!proc || rc < 0) {
        jobq__free(proc);
        handle_failure(s, p, jobq_error_message(jobq_error_last()), 1);
        return;
    }
    memcpy(proc->name, p->name, sizeof(proc->name));
    proc->number = ++s->started;
    proc->pool = p;
    proc->next = s->processes;
    s->processes = p->current = proc;
    if (p->starting)
        return;
    jobq__logger_note(s->logger, "starting pool \"%s\" as process %d, in %s", p->name,
                      (int)proc->child.pid, s->release.path);
    jobq__release_warn(&s->release, s->logger);
}

/* Decides whether and when a pool whose current process has exited starts again. */
static void plan_restart(supervisor *s, pool *p, const jobq__successor *child, int code)
{
    char cause[96];

    jobq__format(cause, sizeof(cause), "process %d exited with code %d%s", (int)child->pid, code,
                 child->flags ? "" : " before its worker started");
    replace(p, 0);
    if (child->flags && (code == 0 || s->now_ms - child->spawned_ms >= STABLE_MS))
        p->retry_ms = 0;
    if (child->killed || (child->flags & JOBQ__REPORT_REPLACED)) {
        p->start_at_ms = s->now_ms;
    } else if (!child->flags || (code != 0 && p->starting)) {
        handle_failure(s, p, cause, code ? code : 1);
    } else if (child->flags & JOBQ__REPORT_FINITE) {
        s->code = s->code ? s->code : code;
        p->starting = false;
        if (code != 0)
            jobq__logger_error(s->logger, "pool \"%s\": %s", p->name, cause);
    } else if (code != 0) {
        handle_failure(s, p, cause, code);
    } else {
        p->start_at_ms = child->spawned_ms + RETRY_FIRST_MS;
    }
}

static void handle_exit(supervisor *s, process *proc, int code)
{
    if (proc->pool && !s->stopping) {
        plan_restart(s, proc->pool, &proc->child, code);
        return;
    }
    if (proc->pool)
        replace(proc->pool, 0);
    if (code == 0 || !proc->child.flags)
        return;
    if (s->stopping)
        s->code = s->code ? s->code : code;
    else
        jobq__logger_error(s->logger, "pool \"%s\": the old process %d exited with code %d",
                           proc->name, (int)proc->child.pid, code);
}

/* A service manager may signal every process. A pool can then stop at this process's request before
 * its own signal arrives. That signal kills it, because only a running worker handles signals. */
static int exit_code(const supervisor *s, int status)
{
    if (s->stopping && WIFSIGNALED(status) && is_stop_signal(WTERMSIG(status)))
        return 0;
    return jobq__successor_exit_code(status);
}

/* Reaps every child, because as PID 1 this process also inherits the orphans of a container. */
static void reap(supervisor *s)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        process **link = &s->processes, *proc;

        while (*link && (*link)->child.pid != pid)
            link = &(*link)->next;
        if (!(proc = *link))
            continue;
        *link = proc->next;
        watch_process(s, proc);
        handle_exit(s, proc, exit_code(s, status));
        close(proc->child.fd);
        jobq__free(proc);
    }
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Returns the time of the next start, or INT64_MAX. */
static int64_t start_due_pools(supervisor *s)
{
    int64_t next_ms = INT64_MAX;

    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX && !s->stopping; p++) {
        if (p->start_at_ms && p->start_at_ms <= s->now_ms)
            start_process(s, p);
        if (p->start_at_ms && p->start_at_ms < next_ms)
            next_ms = p->start_at_ms;
    }
    return s->stopping ? INT64_MAX : next_ms;
}

static int64_t notify_systemd(supervisor *s)
{
    jobq__service_state state = {.registered = true, .stopping = s->stopping};

    for (const pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        state.registered &= !p->starting;
        state.hung |= p->current && jobq__successor_is_hung(&p->current->child, s->now_ms,
                                                            s->notifier.watchdog_ms);
    }
    return jobq__notify_report(&s->notifier, state, s->now_ms);
}

static void run_loop(supervisor *s)
{
    for (;;) {
        int64_t wake_ms, notify_ms;

        s->now_ms = jobq__clock_mono_ms();
        for (int signal_number; (signal_number = jobq__signals_next()) != 0;)
            handle_signal(s, signal_number);
        reap(s);
        for (process *proc = s->processes; proc; proc = proc->next)
            watch_process(s, proc);
        wake_ms = start_due_pools(s);
        notify_ms = notify_systemd(s);
        if (!s->processes && wake_ms == INT64_MAX)
            return;
        jobq__logger_tick(s->logger, s->now_ms);
        wake_ms = (notify_ms < wake_ms ? notify_ms : wake_ms) - s->now_ms;
        jobq__fd_wait(jobq__signals_fd(),
                      wake_ms < JOBQ__IDLE_TICK_MS ? wake_ms : JOBQ__IDLE_TICK_MS);
    }
}

int jobq__supervisor_run(const jobq__pool_list *list, int *code_out)
{
    supervisor s = {.now_ms = jobq__clock_mono_ms()};
    int rc;

    if ((rc = jobq__release_find(&s.release)) < 0 || (rc = jobq__logger_new(NULL, &s.logger)) < 0)
        return rc;
    jobq__logger_share(s.logger);
    if ((rc = jobq__signals_install(/* pool */ true)) == 0) {
        jobq__notify_begin(&s.notifier, s.now_ms);
        add_pools(&s, list);
        run_loop(&s);
        jobq__signals_restore();
        *code_out = s.code;
    }
    jobq__logger_free(s.logger);
    return rc;
}
