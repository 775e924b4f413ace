/* SPDX-License-Identifier: MIT
 *
 * The supervisor keeps one worker process running for each pool (a set of queues and options), much
 * as Horizon or supervisord would. It is the top process of the `work` command, and runs no jobs
 * itself; supervisor.h says when it is used.
 *
 * A pool outlives its processes. Each process reports its state over a socket (channel.h), and the
 * supervisor reacts. This is a deployment for the pool "mail", with the option rolling_restart:
 *
 * 1. Process 100 is the pool's `current` one. It sees a restart request, and reports that it is
 *    draining: it finishes its jobs, but takes no more.
 * 2. handle_draining calls jobq__pool_reset, which detaches the process and makes the pool due to
 *    start. Process 100 keeps running, but its `pool` is now NULL.
 * 3. start_due_pools starts process 101, which loads the new code and becomes `current`.
 * 4. Process 100 exits, which does not affect the pool. When a current process exits, exit_policy.c
 *    decides whether and when its pool starts again.
 *
 * If no pool has rolling_restart, step 2 ends the whole command instead, and the service manager
 * (such as systemd) starts it again.
 *
 * Start reading at run_loop, near the end.
 */
#include "worker/pools/supervisor.h"

#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/common/sd_notify.h"
#include "worker/common/signals.h"
#include "worker/log/logger.h"
#include "worker/pools/exit_policy.h"
#include "worker/pools/pool_table.h"
#include "worker/pools/release.h"

enum {
    TICK_MS = 300,         /* also the interval at which watched files are polled */
    MIN_SILENCE_MS = 3000, /* a worker that has not reported for so long may be hung */
    SIGNAL_EXIT_BASE = 128
};

typedef struct {
    jobq__pool pools[JOBQ__POOLS_MAX];
    /* A list of all running processes, including replaced ones that are finishing their jobs. */
    jobq__pool_process *processes;
    int64_t start_count;      /* the processes started so far; gives each its serial `number` */
    int64_t pool_list_sender; /* the `number` of the process that sent the current list of pools */

    jobq__logger *logger;
    jobq__notifier notifier; /* for systemd */
    jobq__release release;   /* notices a deployment into a new directory */
    int64_t now_ms;
    bool any_pool_rolling; /* a pool has the option rolling_restart */
    bool paused;           /* by SIGUSR2; new processes start paused too */

    /* Ending the command */
    bool stopping;              /* no more processes start */
    bool skip_next_stop_signal; /* see stop_all() */
    int exit_code;

    /* --reload */
    jobq__watch_list *watched_files; /* NULL without --reload */
    int64_t poll_at_ms;
    bool reload_pending; /* the previous poll found a change */
} supervisor_state;

static bool is_reload_mode(const supervisor_state *supervisor)
{
    return supervisor->watched_files != NULL;
}

/* Whether the process has reported that it takes no more jobs because of a restart request. */
static bool is_draining_for_restart(const jobq__pool_process *process)
{
    return process->subprocess.flags & JOBQ__REPORT_REPLACED;
}

static void signal_all(supervisor_state *supervisor, int signal_number)
{
    for (jobq__pool_process *process = supervisor->processes; process; process = process->next)
        jobq__subprocess_signal(&process->subprocess, signal_number);
}

/* Passes a stop signal on to all pools. A worker finishes its jobs after one stop signal, and
 * interrupts them after two. If apply_decision has already sent SIGTERM because a pool has failed,
 * the user's first signal would count as the second, so it is skipped. */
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
            jobq__pool_table_restart(supervisor->pools, supervisor->now_ms);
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
        jobq__pool_table_restart(supervisor->pools, supervisor->now_ms);
    supervisor->reload_pending = path != NULL;
}

/* Called when a pool's process is draining for a restart. If no pool uses rolling restarts, or PWD
 * is unknown, the whole command exits. A pool with rolling_restart gets its next process at once.
 * Other pools, and all pools under --reload, get theirs after the exit. */
static void handle_draining(supervisor_state *supervisor, jobq__pool *pool)
{
    if (supervisor->stopping || is_reload_mode(supervisor))
        return;
    if (!supervisor->any_pool_rolling || !jobq__release_has_path())
        exit_for_restart(supervisor, "restart requested");
    else if (pool->current->subprocess.flags & JOBQ__REPORT_ROLLING)
        jobq__pool_reset(pool, /* start_at_ms */ supervisor->now_ms);
}

/* A process reports the pools in the configuration that it has loaded, which a deployment may have
 * changed. This adopts that list, unless a newer process has already sent one. */
static void adopt_pool_list(supervisor_state *supervisor, const jobq__pool_process *process)
{
    const char *names = process->subprocess.configured_pools;

    if (!names[0] || process->number <= supervisor->pool_list_sender || supervisor->stopping)
        return;
    supervisor->pool_list_sender = process->number;
    jobq__pool_table_retain(supervisor->pools, names, supervisor->logger);
    jobq__pool_table_add(supervisor->pools, names, supervisor->now_ms,
                         /* is_first_startup */ false);
}

/* Reads what the process has reported since the last call, and acts on it. */
static void handle_reports(supervisor_state *supervisor, jobq__pool_process *process)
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
    /* The pool's next process must not obey the same restart requests again. */
    process->pool->seen_restarts = subprocess->seen_restarts;
    if (subprocess->flags & JOBQ__REPORT_WORKING)
        process->pool->in_first_startup = false;
    if (is_draining_for_restart(process))
        handle_draining(supervisor, process->pool);
}

static void keep_first_failure(supervisor_state *supervisor, int code)
{
    if (supervisor->exit_code == 0)
        supervisor->exit_code = code;
}

static jobq__exit_context exit_context(const supervisor_state *supervisor)
{
    return (jobq__exit_context){.logger = supervisor->logger,
                                .now_ms = supervisor->now_ms,
                                .is_reload_mode = is_reload_mode(supervisor),
                                .is_first_process = supervisor->start_count <= 1,
                                .has_processes = supervisor->processes != NULL};
}

static void apply_decision(supervisor_state *supervisor, jobq__exit_decision decision)
{
    if (!decision.stop_all_pools) {
        keep_first_failure(supervisor, decision.exit_code);
        return;
    }
    supervisor->exit_code = decision.exit_code;
    supervisor->stopping = supervisor->skip_next_stop_signal = true;
    signal_all(supervisor, SIGTERM);
}

/* Handles the exit of any process. During a shutdown, the first failure becomes the command's exit
 * code. Otherwise the failure of a process that was already replaced is only logged. */
static void handle_exit(supervisor_state *supervisor, jobq__pool_process *process, int code)
{
    if (process->pool && !supervisor->stopping) {
        const jobq__exit_context context = exit_context(supervisor);

        apply_decision(supervisor, jobq__pool_exited(&context, process->pool, process, code));
        return;
    }
    if (process->pool)
        jobq__pool_reset(process->pool, /* start_at_ms */ JOBQ__NOT_SCHEDULED);
    /* A process that ended or was killed while it was still loading has not run any jobs. */
    if (code == 0 || !jobq__pool_process_has_loaded(process) ||
        process->subprocess.killed_while_loading)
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
        jobq__pool_process **link = &supervisor->processes, *process;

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

/* Returns NULL after setting the error. */
static jobq__pool_process *spawn_process(const supervisor_state *supervisor, const jobq__pool *pool)
{
    jobq__pool_process *process = jobq__zalloc(sizeof(*process));

    if (!process) {
        jobq__error_nomem();
        return NULL;
    }
    process->subprocess = (jobq__subprocess){.files = supervisor->watched_files,
                                             .seen_restarts = pool->seen_restarts,
                                             .instance = pool->instance};
    if (jobq__subprocess_start(&process->subprocess, pool->name, supervisor->paused) < 0) {
        jobq__free(process);
        return NULL;
    }
    return process;
}

static void start_pool(supervisor_state *supervisor, jobq__pool *pool)
{
    jobq__pool_process *process;

    jobq__pool_reset(pool, /* start_at_ms */ JOBQ__NOT_SCHEDULED);
    process = spawn_process(supervisor, pool);
    if (!process) {
        const jobq__exit_context context = exit_context(supervisor);
        const char *cause = jobq_error_message(jobq_error_last());

        apply_decision(supervisor, jobq__pool_failed(&context, pool, cause, /* code */ 1));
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

static void start_pool_if_due(supervisor_state *supervisor, jobq__pool *pool)
{
    if (pool->start_at_ms == JOBQ__NOT_SCHEDULED || pool->start_at_ms > supervisor->now_ms)
        return;
    if (jobq__release_is_unreachable(&supervisor->release))
        exit_for_restart(supervisor,
                         "the release has changed, but PWD or the command line does not lead "
                         "to the new one");
    else
        start_pool(supervisor, pool);
}

/* Starts the pools that are due, or stops the command if its single worker has exited. */
static void start_due_pools(supervisor_state *supervisor)
{
    for (jobq__pool *pool = supervisor->pools;
         pool < supervisor->pools + JOBQ__POOLS_MAX && !supervisor->stopping; pool++) {
        if (!jobq__pool_ends_command(pool, supervisor->processes != NULL))
            start_pool_if_due(supervisor, pool);
        /* Checked again, because a failed start also counts as an exit. */
        if (jobq__pool_ends_command(pool, supervisor->processes != NULL)) {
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
        if (supervisor->pools[i].start_at_ms != JOBQ__NOT_SCHEDULED)
            return true;
    return false;
}

static bool is_hung(const supervisor_state *supervisor, const jobq__pool_process *process)
{
    int64_t silence_ms;

    if (!process || !jobq__pool_process_has_loaded(process))
        return false;
    silence_ms = supervisor->now_ms - process->subprocess.last_report_at_ms;
    return silence_ms > MIN_SILENCE_MS && silence_ms > supervisor->notifier.keep_alive_interval_ms;
}

/* Reports readiness (`registered`) once all pools have started. A hung pool stops the keep-alives
 * for systemd's watchdog. */
static void notify_systemd(supervisor_state *supervisor)
{
    jobq__service_state state = {.registered = true, .stopping = supervisor->stopping};

    for (const jobq__pool *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX;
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
        for (jobq__pool_process *process = supervisor->processes; process; process = process->next)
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
    jobq__logger_share(supervisor.logger); /* the pools write to the same output */
    rc = jobq__signals_install(/* pool */ true);
    if (rc == 0) {
        jobq__notify_begin(&supervisor.notifier, supervisor.now_ms);
        jobq__release_init(&supervisor.release);
        if (rolling)
            enable_rolling_restart(&supervisor);
        jobq__pool_table_add(supervisor.pools, pools, supervisor.now_ms,
                             /* is_first_startup */ true);
        run_loop(&supervisor);
        jobq__release_free(&supervisor.release);
        jobq__signals_restore();
        *code_out = supervisor.exit_code;
    }
    jobq__logger_free(supervisor.logger);
    return rc;
}
