/* SPDX-License-Identifier: MIT
 *
 * The supervisor keeps one worker process running for each pool, much as Horizon or supervisord
 * would. It runs no jobs itself; supervisor.h says when it is used.
 *
 * Each iteration of run_loop passes on signals, checks the watched files (--reload), reaps exited
 * processes, reads the reports of the others (channel.h), and starts the pools that are due. A pool
 * that fails during startup ends the command. A later failure restarts it after a backoff.
 *
 * A pool has at most one current process. Those that it has replaced in a rolling restart may still
 * be finishing jobs. The "unnamed" pool is a single worker that has no configured name.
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
    NO_EXIT_CODE = -1,
    SIGNAL_EXIT_BASE = 128
};
#define AT_NEXT_RESTART INT64_MAX /* a value of start_at_ms */

typedef struct pool_process {
    struct pool_process *next;
    jobq__subprocess subprocess;
    struct pool_state *pool; /* NULL unless it is a pool's current process */
    char label[LABEL_SIZE];
    int64_t number; /* in the order of starting, from 1 */
    int64_t started_ms;
    bool restarting; /* it exits because of a restart request */
} pool_process;

typedef struct pool_state {
    char name[JOBQ__POOL_NAME_SIZE]; /* empty = unused entry */
    char label[LABEL_SIZE];          /* for messages */
    pool_process *current;
    int64_t start_at_ms; /* of the next process, 0 = none */
    int64_t retry_ms;    /* the latest backoff */
    int code; /* of its last process; NO_EXIT_CODE while one runs or after a restart request */
    jobq_restart_mark seen; /* the restart requests that its next process must ignore */
    uint32_t instance;      /* of its worker ids, so that a pause also holds for its next process */
    bool starting;          /* part of the start-up, and it has not been able to run jobs yet */
} pool_state;

typedef struct {
    pool_state pools[JOBQ__POOLS_MAX];
    pool_process *processes;
    jobq__logger *logger;
    jobq__notifier notifier;
    jobq__release release;
    int64_t now_ms;
    int64_t started;     /* the number of processes started so far */
    int64_t list_number; /* the `number` of the process that sent the current list of pools */
    bool rolling;        /* a pool has the option rolling_restart */
    bool paused, stopping;
    bool sent_own_stop; /* the pools have had a SIGTERM that this process did not receive */
    int code;
    /* --reload */
    jobq__watch_list *files;
    int64_t poll_at_ms;
    bool files_changed;
} supervisor_state;

static bool is_unnamed(const pool_state *pool)
{
    return strcmp(pool->name, JOBQ__UNNAMED_POOL) == 0;
}

/* Leaves the pool's current process to finish, and sets when the next one starts. */
static void set_next_start(pool_state *pool, int64_t at_ms)
{
    if (pool->current)
        pool->current->pool = NULL;
    pool->current = NULL;
    pool->start_at_ms = at_ms;
    pool->code = NO_EXIT_CODE;
}

/* ---- signals and changed files --------------------------------------------------------------- */

static void signal_all(supervisor_state *supervisor, int signal_number)
{
    for (pool_process *process = supervisor->processes; process; process = process->next)
        jobq__subprocess_signal(&process->subprocess, signal_number);
}

static void restart_all(supervisor_state *supervisor)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++) {
        if (pool->current) {
            pool->current->restarting = true;
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        } else if (pool->start_at_ms) {
            set_next_start(pool, supervisor->now_ms);
        }
    }
}

/* After a failed start-up the pools have already been told to stop. The first stop signal is then
 * not passed on, because they would take it for a second one and interrupt their jobs. */
static void stop_all(supervisor_state *supervisor, int signal_number)
{
    if (!supervisor->sent_own_stop)
        signal_all(supervisor, signal_number);
    supervisor->sent_own_stop = false;
    supervisor->stopping = true;
}

/* Leaves a restart to the service manager. Only that can follow any link to a new release, and run
 * a script that precedes the command. */
static void exit_for_restart(supervisor_state *supervisor, const char *cause)
{
    jobq__logger_note(supervisor->logger, "%s: exiting after the running jobs, to be started again",
                      cause);
    supervisor->stopping = true;
    signal_all(supervisor, SIGHUP);
}

static void enable_rolling_restart(supervisor_state *supervisor)
{
    if (!supervisor->rolling && !jobq__release_has_path())
        jobq__logger_warning(supervisor->logger,
                             "a rolling restart needs the variable PWD, so a restart will end this "
                             "command instead. Set PWD to the working directory as the service "
                             "manager names it, including any symbolic link");
    supervisor->rolling = true;
}

static void handle_signal(supervisor_state *supervisor, int signal_number)
{
    if (jobq__is_stop_signal(signal_number)) {
        stop_all(supervisor, signal_number);
    } else if (signal_number == SIGHUP && !supervisor->stopping) {
        if (supervisor->rolling)
            restart_all(supervisor);
        else
            stop_all(supervisor, SIGTERM);
    } else if (signal_number == SIGUSR2 || signal_number == SIGCONT) {
        supervisor->paused = signal_number == SIGUSR2;
        signal_all(supervisor, signal_number);
    } else if (signal_number == SIGUSR1) {
        signal_all(supervisor, signal_number);
    }
}

/* Restarts only after a poll finds no further changes, because editors and checkouts write in
 * several steps. */
static void poll_files(supervisor_state *supervisor)
{
    const char *path;

    if (!supervisor->files || supervisor->stopping || supervisor->now_ms < supervisor->poll_at_ms)
        return;
    supervisor->poll_at_ms = supervisor->now_ms + TICK_MS;
    path = jobq__watch_list_poll(supervisor->files);
    if (path && !supervisor->files_changed)
        jobq__logger_note(supervisor->logger, "%s has changed: restarting after the running jobs",
                          path);
    else if (!path && supervisor->files_changed)
        restart_all(supervisor);
    supervisor->files_changed = path != NULL;
}

/* ---- the set of pools ------------------------------------------------------------------------ */

static pool_state *find_pool(supervisor_state *supervisor, const char *name)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++)
        if (strcmp(pool->name, name) == 0)
            return pool;
    return NULL;
}

static void remove_pools(supervisor_state *supervisor, const char *names)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++) {
        if (!pool->name[0] || jobq__str_list_contains(names, pool->name, strlen(pool->name)))
            continue;
        if (!is_unnamed(pool))
            jobq__logger_note(supervisor->logger, "stopping %s, which is no longer configured",
                              pool->label);
        if (pool->current)
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        set_next_start(pool, /* at_ms */ 0);
        *pool = (pool_state){0};
    }
}

static void add_pools(supervisor_state *supervisor, const char *names)
{
    for (size_t n = strcspn(names, " "); n > 0; n = strcspn(names, " ")) {
        pool_state added = {.start_at_ms = supervisor->now_ms,
                            .code = NO_EXIT_CODE,
                            .instance = (uint32_t)jobq__rng_u64(),
                            .seen = {JOBQ__RESTART_MARK_UNKNOWN, JOBQ__RESTART_MARK_UNKNOWN},
                            .starting = supervisor->started == 0};
        pool_state *unused = find_pool(supervisor, "");

        jobq__format(added.name, sizeof(added.name), "%.*s", (int)n, names);
        if (is_unnamed(&added))
            jobq__format(added.label, sizeof(added.label), "the worker");
        else
            jobq__format(added.label, sizeof(added.label), "pool \"%s\"", added.name);
        if (unused && !find_pool(supervisor, added.name))
            *unused = added;
        names += names[n] == ' ' ? n + 1 : n;
    }
}

/* Acts on a pool whose current process has obeyed a restart request. */
static void handle_restart(supervisor_state *supervisor, pool_state *pool)
{
    if (supervisor->stopping || supervisor->files)
        return;
    if (!supervisor->rolling || !jobq__release_has_path())
        exit_for_restart(supervisor, "restart requested");
    else if (pool->current->subprocess.flags & JOBQ__REPORT_ROLLING)
        set_next_start(pool, supervisor->now_ms);
}

/* Acts on what a process has sent. */
static void watch_process(supervisor_state *supervisor, pool_process *process)
{
    const jobq__subprocess *subprocess = &process->subprocess;

    jobq__subprocess_read(&process->subprocess);
    /* A process that started earlier may have read an older configuration. */
    if (subprocess->pools[0] && process->number > supervisor->list_number &&
        !supervisor->stopping) {
        supervisor->list_number = process->number;
        remove_pools(supervisor, subprocess->pools);
        add_pools(supervisor, subprocess->pools);
    }
    if (subprocess->flags & JOBQ__REPORT_ROLLING)
        enable_rolling_restart(supervisor);
    process->restarting |= (subprocess->flags & JOBQ__REPORT_REPLACED) != 0;
    if (!process->pool)
        return;
    process->pool->seen = subprocess->seen;
    if (subprocess->flags & JOBQ__REPORT_WORKING)
        process->pool->starting = false;
    if (subprocess->flags & JOBQ__REPORT_REPLACED)
        handle_restart(supervisor, process->pool);
}

/* ---- failures and exits ---------------------------------------------------------------------- */

/* Whether the command ends with this pool's exit. An unnamed pool exits as a worker without a
 * supervisor does, so that the service manager decides what follows. That has to wait while its old
 * processes finish their jobs, and meanwhile it is started again as a named pool is. */
static bool ends_command(const supervisor_state *supervisor, const pool_state *pool)
{
    return is_unnamed(pool) && !supervisor->processes && pool->code != NO_EXIT_CODE;
}

static void fail_command(supervisor_state *supervisor, const pool_state *pool, const char *problem,
                         const char *cause, int code)
{
    jobq__logger_error(supervisor->logger, "%s %s: %s; stopping all pools", pool->label, problem,
                       cause);
    supervisor->code = code;
    supervisor->stopping = supervisor->sent_own_stop = true;
    signal_all(supervisor, SIGTERM);
}

static void handle_failure(supervisor_state *supervisor, pool_state *pool, const char *cause,
                           int code)
{
    const int64_t doubled_ms = pool->retry_ms ? 2 * pool->retry_ms : RETRY_FIRST_MS;

    pool->code = code;
    /* A usage error at the first start is probably in the command line, and not in a file. */
    if (supervisor->files && (code != EXIT_USAGE || supervisor->started > 1)) {
        jobq__logger_error(supervisor->logger, "%s: %s; waiting for a file change", pool->label,
                           cause);
        set_next_start(pool, AT_NEXT_RESTART);
    } else if (ends_command(supervisor, pool)) {
        jobq__logger_error(supervisor->logger, "%s: %s", pool->label, cause);
    } else if (pool->starting) {
        fail_command(supervisor, pool, "cannot start", cause, code);
    } else {
        pool->retry_ms = jobq__min(doubled_ms, RETRY_MAX_MS);
        pool->start_at_ms = supervisor->now_ms + pool->retry_ms;
        jobq__logger_error(supervisor->logger, "%s: %s; starting it again in %d s", pool->label,
                           cause, (int)(pool->retry_ms / 1000));
    }
}

/* Decides whether and when a pool whose current process has exited starts again. */
static void plan_restart(supervisor_state *supervisor, pool_state *pool,
                         const pool_process *process, int code)
{
    const int64_t flags = process->subprocess.flags; /* 0 if its worker never started */
    char cause[96];

    jobq__format(cause, sizeof(cause), "process %d exited with code %d%s",
                 (int)process->subprocess.pid, code, flags ? "" : " before its worker started");
    set_next_start(pool, /* at_ms */ 0);
    if (flags && (code == 0 || supervisor->now_ms - process->started_ms >= STABLE_MS))
        pool->retry_ms = 0;

    if (process->restarting) {
        pool->start_at_ms = supervisor->now_ms;
    } else if (flags & JOBQ__REPORT_NO_STORE) {
        /* A new process would inherit this one's environment, which may hold an old password. */
        fail_command(supervisor, pool, "cannot use the store", cause, code);
    } else if (!flags || (code != 0 && pool->starting)) {
        handle_failure(supervisor, pool, cause, code ? code : 1);
    } else if (flags & JOBQ__REPORT_FINITE) {
        supervisor->code = supervisor->code ? supervisor->code : code;
        pool->starting = false;
        if (code != 0)
            jobq__logger_error(supervisor->logger, "%s: %s", pool->label, cause);
    } else if (code != 0) {
        handle_failure(supervisor, pool, cause, code);
    } else {
        pool->code = 0;
        pool->start_at_ms = process->started_ms + RETRY_FIRST_MS;
    }
}

static void handle_exit(supervisor_state *supervisor, pool_process *process, int code)
{
    if (process->pool && !supervisor->stopping) {
        plan_restart(supervisor, process->pool, process, code);
        return;
    }
    if (process->pool)
        set_next_start(process->pool, /* at_ms */ 0);
    if (code == 0 || !process->subprocess.flags || process->subprocess.killed)
        return;
    if (supervisor->stopping)
        supervisor->code = supervisor->code ? supervisor->code : code;
    else
        jobq__logger_error(supervisor->logger, "%s: the old process %d exited with code %d",
                           process->label, (int)process->subprocess.pid, code);
}

/* A service manager may signal every process. A pool can then stop at this process's request before
 * its own signal arrives. That signal kills it, because only a running worker handles signals. */
static int exit_code(const supervisor_state *supervisor, int status)
{
    if (!WIFSIGNALED(status))
        return WEXITSTATUS(status);
    if (supervisor->stopping && jobq__is_stop_signal(WTERMSIG(status)))
        return 0;
    return SIGNAL_EXIT_BASE + WTERMSIG(status);
}

/* Reaps every child, because as PID 1 this process also inherits the orphans of a container. */
static void reap(supervisor_state *supervisor)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        pool_process **link = &supervisor->processes, *process;

        while (*link && (*link)->subprocess.pid != pid)
            link = &(*link)->next;
        process = *link;
        if (!process)
            continue;
        *link = process->next;
        watch_process(supervisor, process);
        handle_exit(supervisor, process, exit_code(supervisor, status));
        close(process->subprocess.fd);
        jobq__free(process);
    }
}

/* ---- starting -------------------------------------------------------------------------------- */

static void start_process(supervisor_state *supervisor, pool_state *pool)
{
    pool_process *process = jobq__zalloc(sizeof(*process));
    int rc;

    set_next_start(pool, /* at_ms */ 0);
    if (process) {
        process->subprocess = (jobq__subprocess){
            .files = supervisor->files, .seen = pool->seen, .instance = pool->instance};
        rc = jobq__subprocess_start(&process->subprocess, pool->name, supervisor->paused);
    } else {
        rc = jobq__error_nomem();
    }
    if (!process || rc < 0) {
        jobq__free(process);
        handle_failure(supervisor, pool, jobq_error_message(jobq_error_last()), /* code */ 1);
        return;
    }

    memcpy(process->label, pool->label, sizeof(process->label));
    process->number = ++supervisor->started;
    process->started_ms = supervisor->now_ms;
    process->pool = pool;
    process->next = supervisor->processes;
    supervisor->processes = pool->current = process;
    if (pool->starting || supervisor->files)
        return;
    jobq__logger_note(supervisor->logger, "starting %s as process %d, in %s", pool->label,
                      (int)process->subprocess.pid, jobq__release_directory());
}

/* Returns whether any pool is going to start later. */
static bool start_due_pools(supervisor_state *supervisor)
{
    bool is_pending = false;

    for (pool_state *pool = supervisor->pools;
         pool < supervisor->pools + JOBQ__POOLS_MAX && !supervisor->stopping; pool++) {
        const bool is_due = pool->start_at_ms && pool->start_at_ms <= supervisor->now_ms &&
                            !ends_command(supervisor, pool);

        if (is_due && jobq__release_is_unreachable(&supervisor->release))
            exit_for_restart(supervisor,
                             "the release has changed, but PWD or the command line does not lead "
                             "to the new one");
        else if (is_due)
            start_process(supervisor, pool);
        if (ends_command(supervisor, pool)) {
            supervisor->code = pool->code;
            supervisor->stopping = true;
        }
        is_pending |= pool->start_at_ms != 0;
    }
    return is_pending && !supervisor->stopping;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool is_hung(const supervisor_state *supervisor, const pool_process *process)
{
    const int64_t silence_ms = process && process->subprocess.flags
                                   ? supervisor->now_ms - process->subprocess.reported_ms
                                   : 0;

    return silence_ms > MIN_SILENCE_MS && silence_ms > supervisor->notifier.watchdog_ms;
}

static void notify_systemd(supervisor_state *supervisor)
{
    jobq__service_state state = {.registered = true, .stopping = supervisor->stopping};

    for (const pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX;
         pool++) {
        state.registered &= !pool->starting;
        state.hung |= is_hung(supervisor, pool->current);
    }
    jobq__notify_report(&supervisor->notifier, state, supervisor->now_ms);
}

static void run_loop(supervisor_state *supervisor)
{
    for (;;) {
        bool is_pending;

        supervisor->now_ms = jobq__clock_mono_ms();
        for (int signal_number; (signal_number = jobq__signals_next()) != 0;)
            handle_signal(supervisor, signal_number);
        poll_files(supervisor);
        reap(supervisor);
        for (pool_process *process = supervisor->processes; process; process = process->next)
            watch_process(supervisor, process);
        is_pending = start_due_pools(supervisor);
        notify_systemd(supervisor);
        if (!supervisor->processes && !is_pending)
            return;
        jobq__logger_tick(supervisor->logger, supervisor->now_ms);
        jobq__fd_wait(jobq__signals_fd(), TICK_MS);
    }
}

int jobq__supervisor_run(const char *pools, bool rolling, jobq__watch_list *files, int *code_out)
{
    supervisor_state supervisor = {.now_ms = jobq__clock_mono_ms(), .files = files};
    int rc;

    rc = jobq__logger_new(NULL, &supervisor.logger);
    if (rc < 0)
        return rc;
    jobq__logger_share(supervisor.logger);
    rc = jobq__signals_install(/* pool */ true);
    if (rc == 0) {
        jobq__notify_begin(&supervisor.notifier, supervisor.now_ms);
        jobq__release_init(&supervisor.release);
        if (rolling)
            enable_rolling_restart(&supervisor);
        add_pools(&supervisor, pools);
        run_loop(&supervisor);
        jobq__release_free(&supervisor.release);
        jobq__signals_restore();
        *code_out = supervisor.code;
    }
    jobq__logger_free(supervisor.logger);
    return rc;
}
