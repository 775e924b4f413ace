/* SPDX-License-Identifier: MIT
 *
 * The supervisor keeps one worker process running for each pool (a set of queues and options), much
 * as Horizon or supervisord would. It is the top process of the `work` command, and runs no jobs
 * itself; supervisor.h says when it is used.
 *
 * Start reading at run_loop, near the end. Each iteration passes on signals, checks the watched
 * files (--reload), reaps exited processes, reads the reports of the others (channel.h), and starts
 * the pools that are due. A pool that fails during startup ends the command. A later failure
 * restarts it after a backoff.
 *
 * A restart request, as after a deployment, normally ends the whole command, and the service
 * manager (such as systemd) starts it again. In a rolling restart, the supervisor instead starts a
 * pool's new process while the old one finishes its jobs.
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
    MIN_SILENCE_MS = 3000, /* a worker that has not reported for so long may be hung */
    LABEL_SIZE = JOBQ__POOL_NAME_SIZE + 8,
    EXIT_USAGE = 2,
    NO_EXIT_CODE = -1,
    SIGNAL_EXIT_BASE = 128
};

/* Special values of start_at_ms. */
#define NOT_SCHEDULED 0
#define AT_NEXT_RESTART INT64_MAX /* the pool waits for restart_all(), as after a file change */

/* A running worker process. During a rolling restart, a pool has several. */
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
    pool_process *current;           /* its process, not counting replaced ones; or NULL */
    int64_t start_at_ms;             /* when its next process starts */
    int64_t backoff_ms;              /* the latest backoff */
    /* How its last process has ended. It is NO_EXIT_CODE while a process runs, and after an exit
     * that must not end the command, such as one for a restart. See must_exit_with_pool(). */
    int exit_code;
    jobq_restart_mark seen_restarts; /* restart requests that its next process must ignore */
    /* A part of the worker id that all its processes share, so that a paused worker stays paused
     * after a restart. */
    uint32_t instance;
    bool in_first_startup; /* it was started with the command, and has not become ready yet */
} pool_state;

typedef struct {
    pool_state pools[JOBQ__POOLS_MAX];
    pool_process *processes;
    jobq__logger *logger;
    jobq__notifier notifier;
    jobq__release release;
    int64_t now_ms;
    int64_t start_count;      /* the number of processes started so far */
    int64_t pool_list_sender; /* the `number` of the process that sent the current list of pools */
    bool any_pool_rolling;    /* a pool has the option rolling_restart */
    bool paused, stopping;
    bool skip_next_stop_signal; /* set by fail_command(); see stop_all() */
    int exit_code;              /* of the command */

    /* --reload */
    jobq__watch_list *watched_files; /* NULL without --reload */
    int64_t poll_at_ms;
    bool reload_pending; /* the previous poll found a change */
} supervisor_state;

/* If no pools are configured, the single worker is treated as a pool without a name. */
static bool is_unnamed(const pool_state *pool)
{
    return strcmp(pool->name, JOBQ__UNNAMED_POOL) == 0;
}

static bool is_reload_mode(const supervisor_state *supervisor)
{
    return supervisor->watched_files != NULL;
}

/* A process sends its first report when it has loaded the application. */
static bool has_worker_started(const pool_process *process)
{
    return process->subprocess.flags != 0;
}

/* Whether the process has reported that it takes no more jobs because of a restart request. */
static bool is_draining_for_restart(const pool_process *process)
{
    return process->subprocess.flags & JOBQ__REPORT_REPLACED;
}

/* Makes the pool forget its process and exit code, and sets when its next process starts. A process
 * that is still running is left to finish. */
static void reset_pool(pool_state *pool, int64_t start_at_ms)
{
    if (pool->current)
        pool->current->pool = NULL;
    pool->current = NULL;
    pool->start_at_ms = start_at_ms;
    pool->exit_code = NO_EXIT_CODE;
}

/* ---- signals and changed files --------------------------------------------------------------- */

static void signal_all(supervisor_state *supervisor, int signal_number)
{
    for (pool_process *process = supervisor->processes; process; process = process->next)
        jobq__subprocess_signal(&process->subprocess, signal_number);
}

/* Restarts the running pools, and makes the waiting ones start now. To a worker, SIGHUP means
 * "finish the running jobs and exit for a restart". */
static void restart_all(supervisor_state *supervisor)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++) {
        if (pool->current) {
            pool->current->restarting = true;
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        } else if (pool->start_at_ms != NOT_SCHEDULED) {
            reset_pool(pool, supervisor->now_ms);
        }
    }
}

/* Passes a stop signal on to all pools. If fail_command() has already sent them SIGTERM, one signal
 * is skipped, because they would take it for a second one and interrupt their jobs. */
static void stop_all(supervisor_state *supervisor, int signal_number)
{
    if (!supervisor->skip_next_stop_signal)
        signal_all(supervisor, signal_number);
    supervisor->skip_next_stop_signal = false;
    supervisor->stopping = true;
}

/* Ends the command after the running jobs, so that the service manager starts it again. Unlike this
 * process, the service manager can always find the newly deployed code, and also reruns any wrapper
 * script. */
static void exit_for_restart(supervisor_state *supervisor, const char *cause)
{
    jobq__logger_note(supervisor->logger, "%s: exiting after the running jobs, to be started again",
                      cause);
    supervisor->stopping = true;
    signal_all(supervisor, SIGHUP);
}

/* A deployment often switches a link such as /app/current to a new directory, the "release". This
 * process stays in the old one, and can start workers in the new one only if PWD names the link
 * (release.h). */
static void enable_rolling_restart(supervisor_state *supervisor)
{
    if (!supervisor->any_pool_rolling && !jobq__release_has_path())
        jobq__logger_warning(supervisor->logger,
                             "a rolling restart needs the variable PWD, so a restart will end this "
                             "command instead. Set PWD to the working directory as the service "
                             "manager names it, including any symbolic link");
    supervisor->any_pool_rolling = true;
}

/* SIGHUP restarts the pools if any uses rolling restarts, and otherwise ends the command. SIGUSR2
 * pauses the pools, and SIGCONT resumes them. */
static void handle_signal(supervisor_state *supervisor, int signal_number)
{
    if (jobq__is_stop_signal(signal_number)) {
        stop_all(supervisor, signal_number);
    } else if (signal_number == SIGHUP && !supervisor->stopping) {
        if (supervisor->any_pool_rolling)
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

/* Restarts the pools after a watched file has changed. It waits until a poll finds no further
 * changes, because editors and checkouts write in several steps. */
static void poll_files(supervisor_state *supervisor)
{
    const char *path;

    if (!is_reload_mode(supervisor) || supervisor->stopping ||
        supervisor->now_ms < supervisor->poll_at_ms)
        return;
    supervisor->poll_at_ms = supervisor->now_ms + TICK_MS;
    path = jobq__watch_list_poll(supervisor->watched_files);
    if (path && !supervisor->reload_pending)
        jobq__logger_note(supervisor->logger, "%s has changed: restarting after the running jobs",
                          path);
    else if (!path && supervisor->reload_pending)
        restart_all(supervisor);
    supervisor->reload_pending = path != NULL;
}

/* ---- the set of pools ------------------------------------------------------------------------ */

static pool_state *find_pool(supervisor_state *supervisor, const char *name)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++)
        if (strcmp(pool->name, name) == 0)
            return pool;
    return NULL;
}

/* Stops and forgets the pools that are not in `names`, a list separated by spaces. */
static void remove_unlisted_pools(supervisor_state *supervisor, const char *names)
{
    for (pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX; pool++) {
        if (!pool->name[0] || jobq__str_list_contains(names, pool->name, strlen(pool->name)))
            continue;
        if (!is_unnamed(pool))
            jobq__logger_note(supervisor->logger, "stopping %s, which is no longer configured",
                              pool->label);
        if (pool->current)
            jobq__subprocess_signal(&pool->current->subprocess, SIGHUP);
        reset_pool(pool, NOT_SCHEDULED);
        *pool = (pool_state){0};
    }
}

static void add_missing_pools(supervisor_state *supervisor, const char *names)
{
    for (size_t n = strcspn(names, " "); n > 0; n = strcspn(names, " ")) {
        pool_state added = {
            .start_at_ms = supervisor->now_ms,
            .exit_code = NO_EXIT_CODE,
            .instance = (uint32_t)jobq__rng_u64(),
            .seen_restarts = {JOBQ__RESTART_MARK_UNKNOWN, JOBQ__RESTART_MARK_UNKNOWN},
            .in_first_startup = supervisor->start_count == 0};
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

/* ---- reports from the processes -------------------------------------------------------------- */

/* Called when a pool's process is draining for a restart. If no pool uses rolling restarts, or PWD
 * is unknown, the whole command exits. A pool with rolling_restart gets its next process at once.
 * Other pools, and all pools under --reload, get theirs from plan_next_start() after the exit. */
static void handle_draining(supervisor_state *supervisor, pool_state *pool)
{
    if (supervisor->stopping || is_reload_mode(supervisor))
        return;
    if (!supervisor->any_pool_rolling || !jobq__release_has_path())
        exit_for_restart(supervisor, "restart requested");
    else if (pool->current->subprocess.flags & JOBQ__REPORT_ROLLING)
        reset_pool(pool, supervisor->now_ms);
}

/* A process reports the pools in the configuration that it has loaded, which a deployment may have
 * changed. This adopts that list, unless a newer process has already sent one. */
static void adopt_pool_list(supervisor_state *supervisor, const pool_process *process)
{
    const char *names = process->subprocess.configured_pools;

    if (!names[0] || process->number <= supervisor->pool_list_sender || supervisor->stopping)
        return;
    supervisor->pool_list_sender = process->number;
    remove_unlisted_pools(supervisor, names);
    add_missing_pools(supervisor, names);
}

/* Reads what the process has reported since the last call, and acts on it. */
static void handle_reports(supervisor_state *supervisor, pool_process *process)
{
    jobq__subprocess *subprocess = &process->subprocess;

    jobq__subprocess_read(subprocess); /* updates the fields that the process reports */
    adopt_pool_list(supervisor, process);
    if (subprocess->flags & JOBQ__REPORT_ROLLING)
        enable_rolling_restart(supervisor);
    if (is_draining_for_restart(process))
        process->restarting = true;

    if (!process->pool) /* it was replaced, or its pool was removed */
        return;
    process->pool->seen_restarts = subprocess->seen_restarts;
    if (subprocess->flags & JOBQ__REPORT_WORKING)
        process->pool->in_first_startup = false;
    if (is_draining_for_restart(process))
        handle_draining(supervisor, process->pool);
}

/* ---- failures and exits ---------------------------------------------------------------------- */

/* Whether the command should now exit with this pool's exit code. That applies only to the unnamed
 * pool: when a single worker exits, the service manager decides what follows, as it would without a
 * supervisor. But while replaced processes are still finishing jobs, the command cannot exit, so
 * the pool is restarted like a named one. */
static bool must_exit_with_pool(const supervisor_state *supervisor, const pool_state *pool)
{
    return is_unnamed(pool) && !supervisor->processes && pool->exit_code != NO_EXIT_CODE;
}

static void keep_first_failure(supervisor_state *supervisor, int code)
{
    if (supervisor->exit_code == 0)
        supervisor->exit_code = code;
}

/* Stops all pools because of a problem with one, and makes the command exit with `code`. */
static void fail_command(supervisor_state *supervisor, const pool_state *pool, const char *problem,
                         const char *cause, int code)
{
    jobq__logger_error(supervisor->logger, "%s %s: %s; stopping all pools", pool->label, problem,
                       cause);
    supervisor->exit_code = code;
    supervisor->stopping = supervisor->skip_next_stop_signal = true;
    signal_all(supervisor, SIGTERM);
}

/* Logs that a pool's process has failed or could not be started, and decides what follows. */
static void handle_failure(supervisor_state *supervisor, pool_state *pool, const char *cause,
                           int code)
{
    const int64_t doubled_ms = pool->backoff_ms ? 2 * pool->backoff_ms : RETRY_FIRST_MS;
    const bool is_first_usage_error = code == EXIT_USAGE && supervisor->start_count <= 1;

    pool->exit_code = code;
    /* With --reload, the next edit may fix the failure. The exception is a usage error of the very
     * first process, which probably comes from the command line. */
    if (is_reload_mode(supervisor) && !is_first_usage_error) {
        jobq__logger_error(supervisor->logger, "%s: %s; waiting for a file change", pool->label,
                           cause);
        reset_pool(pool, AT_NEXT_RESTART);
    } else if (must_exit_with_pool(supervisor, pool)) {
        /* start_due_pools() then stops the command */
        jobq__logger_error(supervisor->logger, "%s: %s", pool->label, cause);
    } else if (pool->in_first_startup) {
        fail_command(supervisor, pool, "cannot start", cause, code);
    } else {
        pool->backoff_ms = jobq__min(doubled_ms, RETRY_MAX_MS);
        pool->start_at_ms = supervisor->now_ms + pool->backoff_ms;
        jobq__logger_error(supervisor->logger, "%s: %s; starting it again in %d s", pool->label,
                           cause, (int)(pool->backoff_ms / 1000));
    }
}

/* Decides whether and when a pool whose current process has exited starts again. */
static void plan_next_start(supervisor_state *supervisor, pool_state *pool,
                            const pool_process *process, int code)
{
    const int64_t flags = process->subprocess.flags;
    const bool worker_started = has_worker_started(process);
    char cause[96];

    jobq__format(cause, sizeof(cause), "process %d exited with code %d%s",
                 (int)process->subprocess.pid, code,
                 worker_started ? "" : " before its worker started");
    reset_pool(pool, NOT_SCHEDULED);
    if (worker_started && (code == 0 || supervisor->now_ms - process->started_ms >= STABLE_MS))
        pool->backoff_ms = 0;

    if (process->restarting) {
        pool->start_at_ms = supervisor->now_ms;
    } else if (flags & JOBQ__REPORT_NO_STORE) {
        /* The store's password may have changed. A new process would inherit the supervisor's old
         * environment, so the service manager must start the whole command again. */
        fail_command(supervisor, pool, "cannot use the store", cause, code);
    } else if (!worker_started || (code != 0 && pool->in_first_startup)) {
        handle_failure(supervisor, pool, cause, code ? code : 1);
    } else if (flags & JOBQ__REPORT_FINITE) {
        /* The worker was meant to end, as with --stop-when-empty, so it is not restarted. */
        keep_first_failure(supervisor, code);
        pool->in_first_startup = false;
        if (code != 0)
            jobq__logger_error(supervisor->logger, "%s: %s", pool->label, cause);
    } else if (code != 0) {
        handle_failure(supervisor, pool, cause, code);
    } else {
        /* A normal exit, as at max_jobs. The pool restarts, but at most once a second. */
        pool->exit_code = 0;
        pool->start_at_ms = process->started_ms + RETRY_FIRST_MS;
    }
}

/* Handles the exit of any process. During a shutdown, the first failure becomes the command's exit
 * code. Otherwise the failure of a process that was already replaced is only logged. */
static void handle_exit(supervisor_state *supervisor, pool_process *process, int code)
{
    if (process->pool && !supervisor->stopping) {
        plan_next_start(supervisor, process->pool, process, code);
        return;
    }
    if (process->pool)
        reset_pool(process->pool, NOT_SCHEDULED);
    /* A process that ended or was killed while it was still loading has not run any jobs. */
    if (code == 0 || !has_worker_started(process) || process->subprocess.killed_while_loading)
        return;
    if (supervisor->stopping)
        keep_first_failure(supervisor, code);
    else
        jobq__logger_error(supervisor->logger, "%s: the old process %d exited with code %d",
                           process->label, (int)process->subprocess.pid, code);
}

/* Converts a wait status to an exit code, as a shell does. During a shutdown, death by a stop
 * signal counts as success. A service manager may signal every process, and its signal can reach a
 * worker that has already stopped cleanly and removed its signal handlers. */
static int exit_code_from_status(const supervisor_state *supervisor, int status)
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
        handle_reports(supervisor, process);
        handle_exit(supervisor, process, exit_code_from_status(supervisor, status));
        close(process->subprocess.fd);
        jobq__free(process);
    }
}

/* ---- starting -------------------------------------------------------------------------------- */

static void start_process(supervisor_state *supervisor, pool_state *pool)
{
    pool_process *process = jobq__zalloc(sizeof(*process));
    int rc;

    reset_pool(pool, NOT_SCHEDULED);
    if (process) {
        process->subprocess = (jobq__subprocess){.files = supervisor->watched_files,
                                                 .seen_restarts = pool->seen_restarts,
                                                 .instance = pool->instance};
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
    process->number = ++supervisor->start_count;
    process->started_ms = supervisor->now_ms;
    process->pool = pool;
    process->next = supervisor->processes;
    supervisor->processes = pool->current = process;
    if (pool->in_first_startup || is_reload_mode(supervisor))
        return;
    jobq__logger_note(supervisor->logger, "starting %s as process %d, in %s", pool->label,
                      (int)process->subprocess.pid, jobq__release_directory());
}

static void start_pool_if_due(supervisor_state *supervisor, pool_state *pool)
{
    if (pool->start_at_ms == NOT_SCHEDULED || pool->start_at_ms > supervisor->now_ms)
        return;
    if (jobq__release_is_unreachable(&supervisor->release))
        exit_for_restart(supervisor,
                         "the release has changed, but PWD or the command line does not lead "
                         "to the new one");
    else
        start_process(supervisor, pool);
}

/* Starts the pools that are due, or stops the command if its single worker has exited. */
static void start_due_pools(supervisor_state *supervisor)
{
    for (pool_state *pool = supervisor->pools;
         pool < supervisor->pools + JOBQ__POOLS_MAX && !supervisor->stopping; pool++) {
        if (!must_exit_with_pool(supervisor, pool))
            start_pool_if_due(supervisor, pool);
        /* Checked again, because a failed start also counts as an exit. */
        if (must_exit_with_pool(supervisor, pool)) {
            supervisor->exit_code = pool->exit_code;
            supervisor->stopping = true;
        }
    }
}

static bool will_start_a_pool(const supervisor_state *supervisor)
{
    if (supervisor->stopping)
        return false;
    for (size_t i = 0; i < JOBQ__POOLS_MAX; i++)
        if (supervisor->pools[i].start_at_ms != NOT_SCHEDULED)
            return true;
    return false;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool is_hung(const supervisor_state *supervisor, const pool_process *process)
{
    int64_t silence_ms;

    if (!process || !has_worker_started(process))
        return false;
    silence_ms = supervisor->now_ms - process->subprocess.last_report_at_ms;
    return silence_ms > MIN_SILENCE_MS && silence_ms > supervisor->notifier.keep_alive_interval_ms;
}

/* Reports readiness (`registered`) once all pools have started. A hung pool stops the keep-alives
 * for systemd's watchdog. */
static void notify_systemd(supervisor_state *supervisor)
{
    jobq__service_state state = {.registered = true, .stopping = supervisor->stopping};

    for (const pool_state *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX;
         pool++) {
        state.registered &= !pool->in_first_startup;
        state.hung |= is_hung(supervisor, pool->current);
    }
    jobq__notify_report(&supervisor->notifier, state, supervisor->now_ms);
}

static void run_loop(supervisor_state *supervisor)
{
    for (;;) {
        supervisor->now_ms = jobq__clock_mono_ms();
        for (int signal_number; (signal_number = jobq__signals_next()) != 0;)
            handle_signal(supervisor, signal_number);
        poll_files(supervisor);
        reap(supervisor);
        for (pool_process *process = supervisor->processes; process; process = process->next)
            handle_reports(supervisor, process);
        start_due_pools(supervisor);
        notify_systemd(supervisor);
        if (!supervisor->processes && !will_start_a_pool(supervisor))
            return;
        jobq__logger_tick(supervisor->logger, supervisor->now_ms);
        jobq__fd_wait(jobq__signals_fd(), TICK_MS);
    }
}

int jobq__supervisor_run(const char *pools, bool rolling, jobq__watch_list *files, int *code_out)
{
    supervisor_state supervisor = {.now_ms = jobq__clock_mono_ms(), .watched_files = files};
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
        add_missing_pools(&supervisor, pools);
        run_loop(&supervisor);
        jobq__release_free(&supervisor.release);
        jobq__signals_restore();
        *code_out = supervisor.exit_code;
    }
    jobq__logger_free(supervisor.logger);
    return rc;
}
