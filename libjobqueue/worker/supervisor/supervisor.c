/* SPDX-License-Identifier: MIT
 *
 * The supervisor's loop. After a restart request, the command exits at the first moment when no job
 * runs, because only the service manager also applies a changed environment or wrapper script. New
 * processes take the jobs until then:
 *
 * 1. A process reports that it has seen the request. restart_all tells the others, and all of them
 *    finish their jobs but take no more.
 * 2. handle_reports detaches each from its pool, which is then due to start.
 * 3. If a job is still running after a short delay, start_due_pools starts the new code.
 * 4. Once no process is busy, restart_all ends the new ones too. If one has just taken a long job,
 *    this continues with step 2.
 *
 * Start reading at jobq__supervisor_tick, near the end.
 */
#include "worker/supervisor/supervisor.h"

#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/process.h"
#include "worker/log/logger.h"
#include "worker/process/readiness.h"
#include "worker/process/signals.h"
#include "worker/supervisor/pool_table.h"

enum {
    TICK_MS = 300,         /* also the interval at which watched files are polled */
    MIN_SILENCE_MS = 3000, /* a worker that has not reported for so long may be hung */
    SIGNAL_EXIT_BASE = 128
};

struct jobq__supervisor {
    jobq__pool pools[JOBQ__POOLS_MAX];
    /* A list of all running processes, including replaced ones that are finishing their jobs. */
    jobq__pool_process *processes;
    int64_t start_count;      /* the processes started so far; gives each its serial `number` */
    int64_t pool_list_sender; /* the `number` of the process that sent the current list of pools */

    jobq__logger *logger;
    jobq__notifier notifier; /* for systemd */
    const jobq__release *release;
    int64_t now_ms;
    bool paused; /* by SIGUSR2; new processes start paused too */

    /* Restarting */
    bool exit_when_idle;
    int64_t start_after_ms; /* no process starts before then */
    bool master_is_busy;    /* this process is a master that still has jobs of its own */

    /* Ending the command */
    bool stopping;       /* no more processes start */
    bool stop_requested; /* by a signal */
    int exit_code;

    /* --reload */
    jobq__watch_list *watched_files; /* NULL without --reload */
    int64_t poll_at_ms;
    bool reload_pending; /* the previous poll found a change */
};

static bool is_reload_mode(const jobq__supervisor *supervisor)
{
    return supervisor->watched_files != NULL;
}

static void signal_all(jobq__supervisor *supervisor, int signal_number)
{
    for (jobq__pool_process *process = supervisor->processes; process; process = process->next)
        jobq__subprocess_signal(&process->subprocess, signal_number);
}

static void stop_all(jobq__supervisor *supervisor, int signal_number)
{
    signal_all(supervisor, signal_number);
    supervisor->stopping = supervisor->stop_requested = true;
}

static void restart_all(jobq__supervisor *supervisor)
{
    supervisor->exit_when_idle = true;
    supervisor->start_after_ms = supervisor->now_ms + JOBQ__ROLLING_RESTART_DELAY_MS;
    jobq__pool_table_restart(supervisor->pools, supervisor->now_ms);
}

void jobq__supervisor_handle_signal(jobq__supervisor *supervisor, int signal_number)
{
    if (jobq__is_stop_signal(signal_number)) {
        stop_all(supervisor, signal_number);
    } else if (signal_number == SIGHUP && !supervisor->stop_requested) {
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
static void poll_files(jobq__supervisor *supervisor)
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

/* Called while a pool's process finishes its jobs because of a restart request. Unless it is
 * detached here, its successor starts after its exit. */
static void handle_draining(jobq__supervisor *supervisor, jobq__pool *pool)
{
    if (!pool->current->restarting && !is_reload_mode(supervisor))
        restart_all(supervisor);
    pool->current->restarting = true;
    if (pool->current->subprocess.flags & JOBQ__REPORT_ROLLING)
        jobq__pool_reset(pool, /* start_at_ms */ supervisor->now_ms);
}

/* A process reports the pools in the configuration that it has loaded, which a deployment may have
 * changed. This adopts that list, unless a newer process has already sent one. */
static void adopt_pool_list(jobq__supervisor *supervisor, const jobq__pool_process *process)
{
    const char *names = process->subprocess.configured_pools;

    if (!names[0] || process->number <= supervisor->pool_list_sender || supervisor->stopping)
        return;
    supervisor->pool_list_sender = process->number;
    jobq__pool_table_retain(supervisor->pools, names, supervisor->logger);
    jobq__pool_table_add(supervisor->pools, names, supervisor->now_ms,
                         /* is_first_startup */ false);
}

static void handle_reports(jobq__supervisor *supervisor, jobq__pool_process *process)
{
    jobq__subprocess *subprocess = &process->subprocess;

    jobq__subprocess_read(subprocess);
    adopt_pool_list(supervisor, process);
    if (!process->pool) /* it was replaced, or its pool was removed */
        return;
    if (subprocess->flags & JOBQ__REPORT_WORKING)
        process->pool->in_first_startup = false;
    if (subprocess->flags & JOBQ__REPORT_REPLACED)
        handle_draining(supervisor, process->pool);
}

static void keep_first_failure(jobq__supervisor *supervisor, int code)
{
    if (supervisor->exit_code == 0)
        supervisor->exit_code = code;
}

static bool has_processes(const jobq__supervisor *supervisor)
{
    return supervisor->processes || supervisor->master_is_busy;
}

static jobq__exit_context exit_context(const jobq__supervisor *supervisor)
{
    return (jobq__exit_context){.logger = supervisor->logger,
                                .now_ms = supervisor->now_ms,
                                .is_reload_mode = is_reload_mode(supervisor),
                                .is_first_process = supervisor->start_count <= 1,
                                .has_processes = has_processes(supervisor)};
}

static void apply_decision(jobq__supervisor *supervisor, jobq__exit_decision decision)
{
    if (!decision.stop_all_pools) {
        keep_first_failure(supervisor, decision.exit_code);
        return;
    }
    supervisor->exit_code = decision.exit_code;
    supervisor->stopping = true;
    signal_all(supervisor, SIGHUP); /* SIGTERM would limit the time of the other pools' jobs */
}

/* Handles the exit of any process. The failure of one that was already replaced is only logged,
 * unless the command is ending. */
static void handle_exit(jobq__supervisor *supervisor, jobq__pool_process *process, int code)
{
    if (process->pool && !supervisor->stopping) {
        const jobq__exit_context context = exit_context(supervisor);

        apply_decision(supervisor, jobq__pool_exited(&context, process->pool, process, code));
        return;
    }
    if (process->pool)
        jobq__pool_reset(process->pool, /* start_at_ms */ JOBQ__NOT_SCHEDULED);
    if (code == 0 || !jobq__pool_process_may_have_worked(process))
        return;
    if (supervisor->stopping || !has_processes(supervisor))
        keep_first_failure(supervisor, code);
    else
        jobq__logger_error(supervisor->logger, "%s: the old process %d exited with code %d",
                           process->label, (int)process->subprocess.pid, code);
}

/* Converts a wait status to an exit code, as a shell does. During a shutdown, death by a stop
 * signal counts as success. A service manager may signal every process, and its signal can reach a
 * worker that has already stopped cleanly and removed its signal handlers. */
static int exit_code_from_status(const jobq__supervisor *supervisor, int status)
{
    if (!WIFSIGNALED(status))
        return WEXITSTATUS(status);
    if (supervisor->stopping && jobq__is_stop_signal(WTERMSIG(status)))
        return 0;
    return SIGNAL_EXIT_BASE + WTERMSIG(status);
}

static void reap(jobq__supervisor *supervisor)
{
    for (jobq__pool_process **link = &supervisor->processes, *process; (process = *link);) {
        int status = 0;

        if (waitpid(process->subprocess.pid, &status, WNOHANG) == 0) {
            link = &process->next;
            continue;
        }
        *link = process->next;
        handle_reports(supervisor, process);
        handle_exit(supervisor, process, exit_code_from_status(supervisor, status));
        close(process->subprocess.fd);
        jobq__free(process);
    }
}

bool jobq__supervisor_has_process(const jobq__supervisor *supervisor, pid_t pid)
{
    for (const jobq__pool_process *process = supervisor->processes; process;
         process = process->next)
        if (process->subprocess.pid == pid)
            return true;
    return false;
}

/* As PID 1, for example in a container, this process inherits all orphans. */
static void reap_orphans(const jobq__supervisor *supervisor)
{
    for (pid_t pid; (pid = jobq__process_exited_child()) > 0 &&
                    !jobq__supervisor_has_process(supervisor, pid);)
        waitpid(pid, NULL, WNOHANG);
}

/* Returns NULL after setting the error. */
static jobq__pool_process *spawn_process(const jobq__supervisor *supervisor, const jobq__pool *pool)
{
    jobq__pool_process *process = jobq__zalloc(sizeof(*process));

    if (!process) {
        jobq__error_nomem();
        return NULL;
    }
    process->subprocess =
        (jobq__subprocess){.files = supervisor->watched_files, .instance = pool->instance};
    if (jobq__subprocess_start(&process->subprocess, pool->name, supervisor->release->directory,
                               supervisor->paused) < 0) {
        jobq__free(process);
        return NULL;
    }
    return process;
}

static void start_pool(jobq__supervisor *supervisor, jobq__pool *pool)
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
                      (int)process->subprocess.pid, supervisor->release->directory);
}

static void start_due_pools(jobq__supervisor *supervisor)
{
    if (supervisor->now_ms < supervisor->start_after_ms)
        return;
    for (jobq__pool *pool = supervisor->pools;
         pool < supervisor->pools + JOBQ__POOLS_MAX && !supervisor->stopping; pool++) {
        if (pool->start_at_ms == JOBQ__NOT_SCHEDULED || pool->start_at_ms > supervisor->now_ms)
            continue;
        if (jobq__release_is_unreachable(supervisor->release, supervisor->logger)) {
            restart_all(supervisor);
            supervisor->stopping = true;
        } else {
            start_pool(supervisor, pool);
        }
    }
}

static bool should_exit_for_restart(const jobq__supervisor *supervisor)
{
    if (!supervisor->exit_when_idle || supervisor->master_is_busy)
        return false;
    for (const jobq__pool_process *process = supervisor->processes; process;
         process = process->next)
        if (process->subprocess.flags & JOBQ__REPORT_BUSY)
            return false;
    return true;
}

static bool will_start_a_pool(const jobq__supervisor *supervisor)
{
    if (supervisor->stopping || should_exit_for_restart(supervisor))
        return false;
    for (size_t i = 0; i < JOBQ__POOLS_MAX; i++)
        if (supervisor->pools[i].start_at_ms != JOBQ__NOT_SCHEDULED)
            return true;
    return false;
}

static bool is_hung(const jobq__supervisor *supervisor, const jobq__pool_process *process)
{
    int64_t silence_ms;

    if (!process || !jobq__pool_process_has_loaded(process))
        return false;
    silence_ms = supervisor->now_ms - process->subprocess.last_report_at_ms;
    return silence_ms > MIN_SILENCE_MS && silence_ms > supervisor->notifier.keep_alive_interval_ms;
}

/* Reports readiness (`registered`) once all pools have started. A hung pool stops the keep-alives
 * for systemd's watchdog. */
static void notify_systemd(jobq__supervisor *supervisor)
{
    jobq__service_state state = {.registered = true, .stop_requested = supervisor->stop_requested};

    for (const jobq__pool *pool = supervisor->pools; pool < supervisor->pools + JOBQ__POOLS_MAX;
         pool++) {
        state.registered &= !pool->in_first_startup;
        state.hung |= is_hung(supervisor, pool->current);
    }
    jobq__notify_report(&supervisor->notifier, state, supervisor->now_ms);
}

bool jobq__supervisor_tick(jobq__supervisor *supervisor, bool master_is_busy, int *code_out)
{
    supervisor->now_ms = jobq__clock_mono_ms();
    supervisor->master_is_busy = master_is_busy;
    poll_files(supervisor);
    reap(supervisor);
    for (jobq__pool_process *process = supervisor->processes; process; process = process->next)
        handle_reports(supervisor, process);
    if (should_exit_for_restart(supervisor))
        restart_all(supervisor);
    start_due_pools(supervisor);
    if (supervisor->processes || will_start_a_pool(supervisor))
        return false;
    *code_out = supervisor->exit_code;
    return true;
}

jobq__supervisor *jobq__supervisor_new(jobq__logger *logger, const jobq__release *release,
                                       bool paused)
{
    jobq__supervisor *supervisor = jobq__zalloc(sizeof(*supervisor));

    if (!supervisor)
        return NULL;
    supervisor->logger = logger;
    supervisor->release = release;
    supervisor->paused = paused;
    supervisor->exit_when_idle = true;
    jobq__logger_share(logger);
    jobq__pool_table_add(supervisor->pools, JOBQ__UNNAMED_POOL, jobq__clock_mono_ms(),
                         /* is_first_startup */ false);
    return supervisor;
}

static void run_loop(jobq__supervisor *supervisor, int *code_out)
{
    for (;;) {
        bool has_ended;

        for (int signal_number; (signal_number = jobq__signals_next()) != 0;)
            jobq__supervisor_handle_signal(supervisor, signal_number);
        has_ended = jobq__supervisor_tick(supervisor, /* master_is_busy */ false, code_out);
        reap_orphans(supervisor);
        notify_systemd(supervisor);
        if (has_ended)
            return;
        jobq__logger_tick(supervisor->logger, supervisor->now_ms);
        jobq__fd_wait(jobq__signals_fd(), TICK_MS);
    }
}

int jobq__supervisor_run(const char *pools, jobq__watch_list *files, int *code_out)
{
    jobq__release release = {0};
    jobq__supervisor supervisor = {
        .now_ms = jobq__clock_mono_ms(), .release = &release, .watched_files = files};
    int rc;

    rc = jobq__logger_new(NULL, &supervisor.logger);
    if (rc < 0)
        return rc;
    jobq__logger_share(supervisor.logger); /* the pools write to the same output */
    rc = jobq__signals_install(/* pool */ true);
    if (rc == 0) {
        jobq__notify_begin(&supervisor.notifier, supervisor.now_ms);
        jobq__release_init(&release);
        jobq__pool_table_add(supervisor.pools, pools, supervisor.now_ms,
                             /* is_first_startup */ true);
        run_loop(&supervisor, code_out);
        jobq__release_free(&release);
        jobq__signals_restore();
    }
    jobq__logger_free(supervisor.logger);
    return rc;
}
