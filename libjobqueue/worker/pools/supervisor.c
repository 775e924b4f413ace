/* SPDX-License-Identifier: MIT
 *
 * Starts, signals and restarts the processes of pools (supervisor.h). A pool has at most one
 * *current* process. Those that it has replaced in a rolling restart may still be finishing jobs.
 */
#include "worker/pools/supervisor.h"

#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"
#include "util/str.h"
#include "worker/common/sd_notify.h"
#include "worker/common/signals.h"
#include "worker/log/logger.h"
#include "worker/pools/release.h"
#include "worker/pools/subprocess.h"

enum {
    TICK_MS = 300, /* also the interval at which watched files are polled */
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 8000,
    STABLE_MS = 30000,     /* a failure after running for so long begins a new backoff */
    MIN_SILENCE_MS = 3000, /* a master that has not reported for so long may be hung */
    LABEL_SIZE = JOBQ__POOL_NAME_SIZE + 8,
    EXIT_USAGE = 2,
    SIGNAL_EXIT_BASE = 128
};
#define AT_NEXT_RESTART INT64_MAX /* a value of start_at_ms */

typedef struct process {
    struct process *next;
    jobq__subprocess sub;
    struct pool *pool; /* NULL unless it is a pool's current process */
    char label[LABEL_SIZE];
    int64_t number; /* in the order of starting, from 1 */
    int64_t started_ms;
    bool restarting; /* it exits because of a restart request */
} process;

typedef struct pool {
    char name[JOBQ__POOL_NAME_SIZE]; /* empty = unused entry */
    char label[LABEL_SIZE];          /* for messages */
    process *current;
    int64_t start_at_ms; /* of the next process, 0 = none */
    int64_t retry_ms;    /* the latest backoff */
    int code;            /* of the exit that the next start follows, -1 after a restart request */
    jobq_restart_mark seen;
    uint32_t instance; /* of its worker ids, so that a pause also holds for its next process */
    bool starting;     /* part of the start-up, and it has not been able to run jobs yet */
} pool;

typedef struct {
    pool pools[JOBQ__POOLS_MAX];
    process *processes;
    jobq__logger *logger;
    jobq__notifier notifier;
    jobq__release release;
    int64_t now_ms;
    int64_t started, list_number; /* process numbers: the latest, and the source of `pools` */
    bool rolling;                 /* a pool has the option rolling_restart */
    bool paused, stopping;
    bool sent_own_stop; /* the pools have had a SIGTERM that this process did not receive */
    int code;
    /* --reload */
    jobq__watch_list *files;
    int64_t poll_at_ms;
    bool files_changed;
} supervisor;

static bool is_unnamed(const pool *p)
{
    return strcmp(p->name, JOBQ__UNNAMED_POOL) == 0;
}

/* Leaves the pool's current process to finish, and sets when the next one starts. */
static void replace(pool *p, int64_t at_ms)
{
    if (p->current)
        p->current->pool = NULL;
    p->current = NULL;
    p->start_at_ms = at_ms;
    p->code = -1;
}

/* ---- signals and changed files --------------------------------------------------------------- */

static void signal_all(supervisor *s, int signal_number)
{
    for (process *proc = s->processes; proc; proc = proc->next)
        jobq__subprocess_signal(&proc->sub, signal_number);
}

static void restart_all(supervisor *s)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        if (p->current) {
            p->current->restarting = true;
            jobq__subprocess_signal(&p->current->sub, SIGHUP);
        } else if (p->start_at_ms) {
            replace(p, s->now_ms);
        }
    }
}

/* After a failed start-up the pools have already been told to stop. The first stop signal is then
 * not passed on, because they would take it for a second one and interrupt their jobs. */
static void stop_all(supervisor *s, int signal_number)
{
    if (!s->sent_own_stop)
        signal_all(s, signal_number);
    s->sent_own_stop = false;
    s->stopping = true;
}

/* Leaves a restart to the service manager. Only that can follow any link to a new release, and run
 * a script that precedes the command. */
static void exit_for_restart(supervisor *s, const char *cause)
{
    jobq__logger_note(s->logger, "%s: exiting after the running jobs, to be started again", cause);
    s->stopping = true;
    signal_all(s, SIGHUP);
}

static void enable_rolling_restart(supervisor *s)
{
    if (!s->rolling && !jobq__release_has_path())
        jobq__logger_warning(s->logger,
                             "a rolling restart needs the variable PWD, so a restart will end this "
                             "command instead. Set PWD to the working directory as the service "
                             "manager names it, including any symbolic link");
    s->rolling = true;
}

static void handle_signal(supervisor *s, int signal_number)
{
    if (jobq__is_stop_signal(signal_number)) {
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

/* Restarts only after a poll finds no further changes, because editors and checkouts write in
 * several steps. */
static void poll_files(supervisor *s)
{
    const char *path;

    if (!s->files || s->stopping || s->now_ms < s->poll_at_ms)
        return;
    s->poll_at_ms = s->now_ms + TICK_MS;
    path = jobq__watch_list_poll(s->files);
    if (path && !s->files_changed)
        jobq__logger_note(s->logger, "%s has changed: restarting after the running jobs", path);
    else if (!path && s->files_changed)
        restart_all(s);
    s->files_changed = path != NULL;
}

/* ---- the set of pools ------------------------------------------------------------------------ */

static pool *find_pool(supervisor *s, const char *name)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++)
        if (strcmp(p->name, name) == 0)
            return p;
    return NULL;
}

static void remove_pools(supervisor *s, const char *names)
{
    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        if (!p->name[0] || jobq__str_list_contains(names, p->name, strlen(p->name)))
            continue;
        if (!is_unnamed(p))
            jobq__logger_note(s->logger, "stopping %s, which is no longer configured", p->label);
        if (p->current)
            jobq__subprocess_signal(&p->current->sub, SIGHUP);
        replace(p, 0);
        *p = (pool){0};
    }
}

static void add_pools(supervisor *s, const char *names)
{
    for (size_t n; (n = strcspn(names, " ")) > 0; names += n + (names[n] == ' ')) {
        pool added = {.start_at_ms = s->now_ms,
                      .code = -1,
                      .instance = (uint32_t)jobq__rng_u64(),
                      .seen = {JOBQ__RESTART_MARK_UNKNOWN, JOBQ__RESTART_MARK_UNKNOWN},
                      .starting = s->started == 0};
        pool *unused = find_pool(s, "");

        jobq__format(added.name, sizeof(added.name), "%.*s", (int)n, names);
        if (is_unnamed(&added))
            jobq__format(added.label, sizeof(added.label), "the worker");
        else
            jobq__format(added.label, sizeof(added.label), "pool \"%s\"", added.name);
        if (unused && !find_pool(s, added.name))
            *unused = added;
    }
}

/* Acts on a pool whose current process has obeyed a restart request (rule W7). */
static void handle_restart(supervisor *s, pool *p)
{
    if (s->stopping || s->files)
        return;
    if (!s->rolling || !jobq__release_has_path())
        exit_for_restart(s, "restart requested");
    else if (p->current->sub.flags & JOBQ__REPORT_ROLLING)
        replace(p, s->now_ms);
}

/* Acts on what a process has sent. */
static void watch_process(supervisor *s, process *proc)
{
    const jobq__subprocess *sub = &proc->sub;

    jobq__subprocess_read(&proc->sub);
    /* A process that started earlier may have read an older configuration. */
    if (sub->pools[0] && proc->number > s->list_number && !s->stopping) {
        s->list_number = proc->number;
        remove_pools(s, sub->pools);
        add_pools(s, sub->pools);
    }
    if (sub->flags & JOBQ__REPORT_ROLLING)
        enable_rolling_restart(s);
    proc->restarting |= (sub->flags & JOBQ__REPORT_REPLACED) != 0;
    if (!proc->pool)
        return;
    proc->pool->seen = sub->seen;
    if (sub->flags & JOBQ__REPORT_WORKING)
        proc->pool->starting = false;
    if (sub->flags & JOBQ__REPORT_REPLACED)
        handle_restart(s, proc->pool);
}

/* ---- failures and exits ---------------------------------------------------------------------- */

/* Whether the command ends with this pool's exit. An unnamed pool exits as a worker without a
 * supervisor does, so that the service manager decides what follows. That has to wait while its old
 * processes finish their jobs, and meanwhile it is started again as a named pool is. */
static bool ends_command(const supervisor *s, const pool *p)
{
    return is_unnamed(p) && !s->processes && p->code >= 0;
}

static void fail_command(supervisor *s, const pool *p, const char *problem, const char *cause,
                         int code)
{
    jobq__logger_error(s->logger, "%s %s: %s; stopping all pools", p->label, problem, cause);
    s->code = code;
    s->stopping = s->sent_own_stop = true;
    signal_all(s, SIGTERM);
}

static void handle_failure(supervisor *s, pool *p, const char *cause, int code)
{
    const int64_t doubled_ms = p->retry_ms ? 2 * p->retry_ms : RETRY_FIRST_MS;

    p->code = code;
    /* A usage error at the first start is probably in the command line, and not in a file. */
    if (s->files && (code != EXIT_USAGE || s->started > 1)) {
        jobq__logger_error(s->logger, "%s: %s; waiting for a file change", p->label, cause);
        replace(p, AT_NEXT_RESTART);
    } else if (ends_command(s, p)) {
        jobq__logger_error(s->logger, "%s: %s", p->label, cause);
    } else if (p->starting) {
        fail_command(s, p, "cannot start", cause, code);
    } else {
        p->retry_ms = doubled_ms < RETRY_MAX_MS ? doubled_ms : RETRY_MAX_MS;
        p->start_at_ms = s->now_ms + p->retry_ms;
        jobq__logger_error(s->logger, "%s: %s; starting it again in %d s", p->label, cause,
                           (int)(p->retry_ms / 1000));
    }
}

/* Decides whether and when a pool whose current process has exited starts again (rule W6). */
static void plan_restart(supervisor *s, pool *p, const process *proc, int code)
{
    const int64_t flags = proc->sub.flags;
    char cause[96];

    jobq__format(cause, sizeof(cause), "process %d exited with code %d%s", (int)proc->sub.pid, code,
                 flags ? "" : " before its worker started");
    replace(p, 0);
    if (flags && (code == 0 || s->now_ms - proc->started_ms >= STABLE_MS))
        p->retry_ms = 0;
    if (proc->restarting) {
        p->start_at_ms = s->now_ms;
    } else if (flags & JOBQ__REPORT_NO_STORE) {
        /* A new process would inherit this one's environment, which may hold an old password. */
        fail_command(s, p, "cannot use the store", cause, code);
    } else if (!flags || (code != 0 && p->starting)) {
        handle_failure(s, p, cause, code ? code : 1);
    } else if (flags & JOBQ__REPORT_FINITE) {
        s->code = s->code ? s->code : code;
        p->starting = false;
        if (code != 0)
            jobq__logger_error(s->logger, "%s: %s", p->label, cause);
    } else if (code != 0) {
        handle_failure(s, p, cause, code);
    } else {
        p->code = 0;
        p->start_at_ms = proc->started_ms + RETRY_FIRST_MS;
    }
}

static void handle_exit(supervisor *s, process *proc, int code)
{
    if (proc->pool && !s->stopping) {
        plan_restart(s, proc->pool, proc, code);
        return;
    }
    if (proc->pool)
        replace(proc->pool, 0);
    if (code == 0 || !proc->sub.flags || proc->sub.killed)
        return;
    if (s->stopping)
        s->code = s->code ? s->code : code;
    else
        jobq__logger_error(s->logger, "%s: the old process %d exited with code %d", proc->label,
                           (int)proc->sub.pid, code);
}

/* A service manager may signal every process. A pool can then stop at this process's request before
 * its own signal arrives. That signal kills it, because only a running worker handles signals. */
static int exit_code(const supervisor *s, int status)
{
    if (!WIFSIGNALED(status))
        return WEXITSTATUS(status);
    if (s->stopping && jobq__is_stop_signal(WTERMSIG(status)))
        return 0;
    return SIGNAL_EXIT_BASE + WTERMSIG(status);
}

/* Reaps every child, because as PID 1 this process also inherits the orphans of a container. */
static void reap(supervisor *s)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        process **link = &s->processes, *proc;

        while (*link && (*link)->sub.pid != pid)
            link = &(*link)->next;
        if (!(proc = *link))
            continue;
        *link = proc->next;
        watch_process(s, proc);
        handle_exit(s, proc, exit_code(s, status));
        close(proc->sub.fd);
        jobq__free(proc);
    }
}

/* ---- starting -------------------------------------------------------------------------------- */

static void start_process(supervisor *s, pool *p)
{
    process *proc = jobq__zalloc(sizeof(*proc));
    int rc;

    replace(p, 0);
    if (proc)
        proc->sub = (jobq__subprocess){.files = s->files, .seen = p->seen, .instance = p->instance};
    rc = proc ? jobq__subprocess_start(&proc->sub, p->name, s->paused) : jobq__error_nomem();
    if (!proc || rc < 0) {
        jobq__free(proc);
        handle_failure(s, p, jobq_error_message(jobq_error_last()), 1);
        return;
    }
    memcpy(proc->label, p->label, sizeof(proc->label));
    proc->number = ++s->started;
    proc->started_ms = s->now_ms;
    proc->pool = p;
    proc->next = s->processes;
    s->processes = p->current = proc;
    if (p->starting || s->files)
        return;
    jobq__logger_note(s->logger, "starting %s as process %d, in %s", p->label, (int)proc->sub.pid,
                      jobq__release_directory());
}

/* Returns whether any pool is going to start later. */
static bool start_due_pools(supervisor *s)
{
    bool is_pending = false;

    for (pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX && !s->stopping; p++) {
        const bool is_due = p->start_at_ms && p->start_at_ms <= s->now_ms && !ends_command(s, p);

        if (is_due && jobq__release_is_unreachable(&s->release))
            exit_for_restart(s,
                             "the release has changed, but PWD or the command line does not lead "
                             "to the new one");
        else if (is_due)
            start_process(s, p);
        if (ends_command(s, p)) {
            s->code = p->code;
            s->stopping = true;
        }
        is_pending |= p->start_at_ms != 0;
    }
    return is_pending && !s->stopping;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool is_hung(const supervisor *s, const process *proc)
{
    const int64_t silence_ms = proc && proc->sub.flags ? s->now_ms - proc->sub.reported_ms : 0;

    return silence_ms > MIN_SILENCE_MS && silence_ms > s->notifier.watchdog_ms;
}

static void notify_systemd(supervisor *s)
{
    jobq__service_state state = {.registered = true, .stopping = s->stopping};

    for (const pool *p = s->pools; p < s->pools + JOBQ__POOLS_MAX; p++) {
        state.registered &= !p->starting;
        state.hung |= is_hung(s, p->current);
    }
    jobq__notify_report(&s->notifier, state, s->now_ms);
}

static void run_loop(supervisor *s)
{
    for (;;) {
        bool is_pending;

        s->now_ms = jobq__clock_mono_ms();
        for (int signal_number; (signal_number = jobq__signals_next()) != 0;)
            handle_signal(s, signal_number);
        poll_files(s);
        reap(s);
        for (process *proc = s->processes; proc; proc = proc->next)
            watch_process(s, proc);
        is_pending = start_due_pools(s);
        notify_systemd(s);
        if (!s->processes && !is_pending)
            return;
        jobq__logger_tick(s->logger, s->now_ms);
        jobq__fd_wait(jobq__signals_fd(), TICK_MS);
    }
}

int jobq__supervisor_run(const char *pools, bool rolling, jobq__watch_list *files, int *code_out)
{
    supervisor s = {.now_ms = jobq__clock_mono_ms(), .files = files};
    int rc;

    if ((rc = jobq__logger_new(NULL, &s.logger)) < 0)
        return rc;
    jobq__logger_share(s.logger);
    if ((rc = jobq__signals_install(/* pool */ true)) == 0) {
        jobq__notify_begin(&s.notifier, s.now_ms);
        jobq__release_init(&s.release);
        if (rolling)
            enable_rolling_restart(&s);
        add_pools(&s, pools);
        run_loop(&s);
        jobq__release_free(&s.release);
        jobq__signals_restore();
        *code_out = s.code;
    }
    jobq__logger_free(s.logger);
    return rc;
}
