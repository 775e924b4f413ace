/* SPDX-License-Identifier: MIT
 *
 * The public worker API: configuration, startup, and the "step" functions, which return the next
 * job or event to the caller's loop. jobqueue/worker.h and jobqueue/sys/worker.h document them.
 *
 * A worker runs in one of two modes:
 * - Inline: handlers run in the calling process (inline/inline.c).
 * - Pool: the calling process becomes the master. It forks children, which run handlers
 *   (child/child.c), and a dispatcher, which fetches jobs.
 *
 * worker->role says what this process is. A "run" lasts from a start until the worker stops, and
 * the control block is the state of a run that all its processes share. A `single_job` run
 * (jobq_worker_start_one) handles one job inline.
 *
 * One level higher, a supervisor process may run several workers, as Laravel Horizon does. It knows
 * each worker as a "named pool", so its functions are called jobq__pools_*. A worker reports to its
 * supervisor over a socket, the "channel" (pools/channel.h).
 *
 * The sections follow the order of a caller's calls: jobq_worker_new, jobq_worker_handle for each
 * handler, jobq_worker_start, jobq_worker_next in a loop, and jobq_worker_finish.
 */
#include "worker/worker.h"

#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/pools.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/platform.h"
#include "worker/child/child.h"
#include "worker/common/handlers.h"
#include "worker/common/hook_run.h"
#include "worker/common/options.h"
#include "worker/common/readiness.h"
#include "worker/common/signals.h"
#include "worker/inline/inline.h"
#include "worker/log/sink.h"
#include "worker/master/master.h"
#include "worker/pools/channel.h"
#include "worker/pools/pools.h"

enum { ROLE_NOT_STARTED = -1 };

/* ---- creation -------------------------------------------------------------------------------- */

/* A jobq_conf is a set of options, whose values are in conf->s. Its scope says what it configures,
 * such as a worker or a handler. This returns a copy of `conf`, or an empty set for NULL. */
static jobq_conf *copy_conf(const jobq_conf *conf, int scope)
{
    return conf ? jobq__conf_copy(conf) : jobq_conf_new(scope, JOBQ_STYLE_SNAKE);
}

static int check_scope(const jobq_conf *conf, int scope, const char *operation)
{
    if (conf && conf->scope != scope)
        return jobq__error_set(JOBQ_EINVAL, "%s: the options have the wrong scope", operation);
    return 0;
}

/* Records the store's counters of restart requests (the restart mark), so that any later request
 * restarts this worker. If the store is unreachable, the mark is read when the run begins. */
static void read_restart_mark(jobq_worker *worker)
{
    jobq_control params = {.action = JOBQ_CONTROL_READ, .out = &worker->queue->batch};

    /* A missing SQLite file has no restart requests. Reading would create it, although this worker
     * may never run, or may be given another store. */
    if (jobq__store_file_is_missing(worker->queue->store)) {
        worker->restart_mark = (jobq_restart_mark){0, 0};
        return;
    }
    jobq__batch_reset(params.out);
    if (jobq__store_control(worker->queue->store, &params) < 0)
        worker->restart_mark =
            (jobq_restart_mark){JOBQ__RESTART_MARK_UNKNOWN, JOBQ__RESTART_MARK_UNKNOWN};
    else
        worker->restart_mark = (jobq_restart_mark){params.generation, params.control_version};
    jobq__error_clear();
}

void jobq_worker_set_restart_mark(jobq_worker *worker, jobq_restart_mark mark)
{
    worker->restart_mark = mark;
}

void jobq_worker_set_queue(jobq_worker *worker, jobq_queue *queue)
{
    worker->queue = queue;
}

int jobq_worker_new(jobq_queue *queue, const jobq_conf *conf, jobq_worker **worker_out)
{
    jobq_worker *worker;
    int rc;

    jobq__error_clear();
    if (!queue)
        return jobq__error_set(JOBQ_EINVAL, "queue must not be NULL");
    rc = check_scope(conf, JOBQ_SCOPE_WORKER, "worker");
    if (rc < 0)
        return rc;
    worker = jobq__zalloc(sizeof(*worker));
    if (!worker)
        return jobq__error_nomem();
    worker->queue = queue;
    worker->role = ROLE_NOT_STARTED;
    worker->fork_generation = jobq__fork_generation();
    jobq__channel_adopt_instance(); /* a supervisor determines a part of the id */
    jobq__id_new_worker(worker->id);
    worker->conf = copy_conf(conf, JOBQ_SCOPE_WORKER);
    if (!worker->conf) {
        jobq_worker_free(worker);
        return jobq__error_nomem();
    }
    read_restart_mark(worker);
    *worker_out = worker;
    return 0;
}

static void free_queues(jobq_worker *worker)
{
    for (size_t i = 0; i < worker->queue_count; i++)
        jobq__free(worker->queues[i]);
    jobq__free(worker->queues);
    worker->queues = NULL;
    worker->queue_count = 0;
}

/* Finishes an incomplete inline run first. In a forked process it releases only that process's
 * copies of the memory and descriptors. */
void jobq_worker_free(jobq_worker *worker)
{
    if (!worker)
        return;
    if (worker->inline_state && !jobq__worker_is_forked(worker))
        jobq_worker_finish(worker);
    for (size_t i = 0; i < worker->handler_count; i++) {
        jobq__free(worker->handlers[i].name);
        jobq__free(worker->handlers[i].queue);
        jobq_conf_free(worker->handlers[i].conf);
    }
    jobq__free(worker->handlers);
    jobq__buf_free(&worker->schedules);
    jobq__arena_free(&worker->schedule_strings);
    free_queues(worker);
    jobq_conf_free(worker->conf);
    jobq_conf_free(worker->resolved_conf);
    jobq_conf_free(worker->run_conf);
    jobq__free(worker->ready_file);
    jobq__sink_clear(worker);
    jobq__hook_close(worker);
    jobq__job_release_memory(&worker->job);
    if (worker->role != JOBQ_ROLE_CHILD)
        jobq__shared_free(&worker->shared);
    jobq__free(worker);
}

/* ---- configuration --------------------------------------------------------------------------- */

static int check_not_started(const jobq_worker *worker, const char *operation)
{
    return worker->role == ROLE_NOT_STARTED
               ? 0
               : jobq__error_set(JOBQ_EINVAL, "%s must be set before the worker starts", operation);
}

int jobq_worker_configure(jobq_worker *worker, const jobq_conf *conf)
{
    return jobq_conf_merge(worker->conf, conf);
}

static int check_handler(const jobq_worker *worker, const char *name, size_t n, int64_t version,
                         const jobq_conf *conf)
{
    int rc;

    rc = check_not_started(worker, "handlers");
    if (rc >= 0)
        rc = jobq__check_name(name, n);
    if (rc >= 0)
        rc = check_scope(conf, JOBQ_SCOPE_HANDLER, "handler");
    if (rc < 0)
        return rc;
    if (version < 1 || version > INT32_MAX)
        return jobq__error_invalid("version", "version must be between 1 and 2147483647, got %lld",
                                   (long long)version);
    if (jobq__worker_find_handler(worker, jobq__slice(name, n), (int)version) >= 0)
        return jobq__error_set(JOBQ_EINVAL,
                               "a handler for \"%.*s\" version %d is already registered", (int)n,
                               name, (int)version);
    return 0;
}

int jobq_worker_handle(jobq_worker *worker, const char *name, size_t n, int64_t version,
                       const jobq_conf *conf)
{
    jobq__handler handler = {.name_n = n, .version = (int)version}, *grown;
    int rc;

    jobq__error_clear();
    rc = check_handler(worker, name, n, version, conf);
    if (rc < 0)
        return rc;
    grown = jobq__realloc(worker->handlers, (worker->handler_count + 1) * sizeof(*grown));
    if (!grown)
        return jobq__error_nomem();
    worker->handlers = grown;
    handler.name = jobq__memdup(name, n);
    handler.conf = copy_conf(conf, JOBQ_SCOPE_HANDLER);
    if (!handler.name || !handler.conf) {
        jobq__free(handler.name);
        jobq_conf_free(handler.conf);
        return jobq__error_nomem();
    }
    grown[worker->handler_count++] = handler;
    return 0;
}

/* Notes the queue to which the jobs of the last registered handler are pushed. */
void jobq_worker_set_handler_queue(jobq_worker *worker, const char *queue)
{
    worker->handlers[worker->handler_count - 1].queue = jobq__strdup(queue);
}

void jobq_worker_set_resolver(jobq_worker *worker, bool has_resolver)
{
    worker->has_resolver = has_resolver;
}

/* Declares whether the caller runs the `failed` callbacks of dead jobs. */
void jobq_worker_set_failure_hooks(jobq_worker *worker, bool runs_hooks)
{
    worker->runs_failure_hooks = runs_hooks;
}

int jobq_worker_listen(jobq_worker *worker, const char *event)
{
    const int rc = jobq_event_check(event, /* of_queue */ false);
    size_t i = 0;

    if (rc < 0)
        return rc;
    while (strcmp(jobq_event_list(i), event) != 0)
        i++;
    worker->listened_events |= (uint32_t)1 << i;
    jobq__loop_listen(worker, event);
    return 0;
}

/* Installs the language binding's callbacks, such as the one that interrupts a job. They are
 * unrelated to the failure hooks above. */
int jobq_worker_set_hooks(jobq_worker *worker, const jobq_worker_hooks *hooks)
{
    int rc;

    jobq__error_clear();
    rc = check_not_started(worker, "hooks");
    if (rc < 0)
        return rc;
    if (hooks->size != sizeof(*hooks))
        return jobq__error_set(JOBQ_EINVAL, "hooks->size is %zu, but this library expects %zu",
                               hooks->size, sizeof(*hooks));
    worker->callbacks = *hooks;
    return 0;
}

/* ---- startup --------------------------------------------------------------------------------- */

static int add_queue(jobq_worker *worker, const char *name)
{
    const int rc = jobq__check_queue(name, strlen(name));

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < worker->queue_count; i++)
        if (strcmp(worker->queues[i], name) == 0)
            return 0; /* a duplicate keeps its first position */
    worker->queues[worker->queue_count] = jobq__strdup(name);
    return worker->queues[worker->queue_count++] ? 0 : jobq__error_nomem();
}

static int set_queues(jobq_worker *worker, const char *const *queues, size_t count)
{
    const char *const default_queue = jobq_queue_default(worker->queue);
    int rc = 0;

    free_queues(worker);
    worker->queues_given = count > 0;
    if (!count) {
        queues = &default_queue;
        count = 1;
    }
    worker->queues = jobq__zalloc(count * sizeof(*worker->queues));
    if (!worker->queues)
        return jobq__error_nomem();
    for (size_t i = 0; i < count && rc >= 0; i++)
        rc = add_queue(worker, queues[i]);
    return rc;
}

/* Adjusts the options that depend on how this process was launched. */
static void adjust_to_launch(jobq_conf *conf)
{
    /* `preload` means that children inherit the loaded application by fork. A spawned child was
     * started by exec instead, and has loaded the application itself. */
    if (jobq_worker_is_spawned())
        conf->s.preload = false;
    else if (conf->is_work_command && !jobq__conf_is_set(conf, preload))
        conf->s.preload = JOBQ__PRELOAD_AUTO;
    /* rolling_restart would make SIGHUP restart the worker. Under `work --reload` that signal must
     * stop it, because it is what a closed terminal sends. */
    if (jobq__pools_is_reload_mode())
        conf->s.rolling_restart = false;
}

static void inherit_connection_options(jobq_conf *conf, const jobq_conf *connection)
{
    if (!jobq__conf_is_set(conf, max_crashes))
        conf->s.max_crashes = connection->s.max_crashes;
    if (!jobq__conf_is_set(conf, keep_done_ms))
        conf->s.keep_done_ms = connection->s.keep_done_ms;
    if (!jobq__conf_is_set(conf, keep_dead_ms))
        conf->s.keep_dead_ms = connection->s.keep_dead_ms;
    if (!jobq__conf_is_set(conf, job_log))
        conf->s.job_log = connection->s.job_log;
}

/* Builds the options of this run from `overrides`, the worker's options and, for a few defaults,
 * the connection's. */
static int set_run_conf(jobq_worker *worker, const jobq_conf *overrides)
{
    jobq_conf_free(worker->run_conf);
    worker->run_conf = jobq__conf_copy(worker->conf);
    if (!worker->run_conf)
        return jobq__error_nomem();
    if (overrides && jobq_conf_merge(worker->run_conf, overrides) < 0)
        return jobq__error_code();
    adjust_to_launch(worker->run_conf);
    inherit_connection_options(worker->run_conf, worker->queue->conf);
    return 0;
}

static int check_max_memory(const jobq_conf *conf)
{
    const bool can_enforce = conf->s.processes != 0 && JOBQ__LINUX;
    char option[64];

    if (conf->s.max_memory_mb && !can_enforce)
        return jobq__error_invalid(
            "max_memory", "%s needs child processes and Linux",
            jobq__conf_format_merged_name(conf, "max_memory", option, sizeof(option)));
    return 0;
}

/* Selects inline mode (processes = 0) for the `memory:` store, which other processes cannot see.
 * Fails if the user has explicitly asked for child processes on that store. */
static int choose_mode(jobq_worker *worker, bool single_job)
{
    jobq__settings *settings = &worker->run_conf->s;
    char option[64];

    if (jobq__store_driver(worker->queue->store)->features & JOBQ_FEATURE_SHARED)
        return 0;

    /* A test may run one job from one queue with the application's production worker, which has,
     * say, 8 processes and weights for 3 queues. Ignore those options instead of failing. */
    if (single_job) {
        settings->processes = settings->max_processes = 0;
        if (settings->weights.count != worker->queue_count)
            settings->weights.count = 0;
    }
    if (settings->processes && jobq__conf_is_set(worker->run_conf, processes))
        return jobq__error_invalid(
            "processes", "%s must be 0 with \"%s\", because that store exists only in this process",
            jobq__conf_format_name(worker->run_conf, "processes", option, sizeof(option)),
            jobq_queue_dsn(worker->queue));
    settings->processes = 0;
    return 0;
}

/* Generates a new id if the application has forked, so that two workers never share one. */
static void renew_identity(jobq_worker *worker)
{
    if (!jobq__worker_is_forked(worker))
        return;
    worker->fork_generation = jobq__fork_generation();
    jobq__id_new_worker(worker->id);
}

/* Adds the last run's counters to previous_counters, before its control block is freed. LAST_AGE,
 * the age of the last received job, is not a sum. It is replaced if that run received a job. */
static void accumulate_counters(jobq_worker *worker)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    for (size_t i = 0; control_block && i < JOBQ__COUNTERS; i++)
        if (i != JOBQ__COUNT_LAST_AGE)
            worker->previous_counters[i] += atomic_load(&control_block->counters[i]);
        else if (atomic_load(&control_block->counters[JOBQ__COUNT_RECEIVED]))
            worker->previous_counters[i] = atomic_load(&control_block->counters[i]);
}

/* A worker can be started again after it has stopped. This clears what the last run has left. */
static void reset_run_state(jobq_worker *worker)
{
    renew_identity(worker);
    accumulate_counters(worker);
    jobq__shared_free(&worker->shared);
    worker->stop_message[0] = '\0';
    /* Keep only whether the application listens to the events "looping" and "idle". */
    worker->loop = (jobq__loop){.wants_looping = worker->loop.wants_looping,
                                .wants_idle = worker->loop.wants_idle};
    worker->started_mono_ms = jobq__clock_mono_ms();
}

/* Sets and checks the options and queues of a new run, without starting any process. */
int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job)
{
    int rc;

    if (worker->role == JOBQ_ROLE_CHILD || worker->inline_state)
        return jobq__error_set(JOBQ_EINVAL, "the worker is already running");
    if (worker->interrupted) /* a job was cut short, so this process must run no other */
        return jobq__inline_restart_error(worker);
    rc = check_scope(overrides, JOBQ_SCOPE_WORKER, "run");
    if (rc >= 0)
        rc = set_run_conf(worker, overrides);
    if (rc >= 0)
        rc = set_queues(worker, queues, count);
    if (rc >= 0 && !single_job)
        rc = check_max_memory(worker->run_conf);
    if (rc >= 0)
        rc = choose_mode(worker, single_job);
    if (rc >= 0)
        rc = jobq__worker_check_options(worker->run_conf, worker->queue_count);
    if (rc < 0)
        return rc;

    /* An `output` option for this run takes precedence over the worker's own log destination. */
    worker->sink_overridden = overrides && jobq__conf_is_set(overrides, output);
    reset_run_state(worker);
    /* Prepare the file for readiness probes. For a spawned child, its master has done so. */
    return jobq_worker_is_spawned() ? 0 : jobq__ready_begin(worker);
}

/* Rejects inline mode for one of a supervisor's named pools, and with rolling_restart. While its
 * job runs, an inline worker can neither report to a supervisor nor act on a restart request. */
static int check_inline(const jobq_conf *conf)
{
    char rolling[JOBQ__OPTION_NAME_SIZE], processes[JOBQ__OPTION_NAME_SIZE];
    const char *pool_name = jobq__channel_open(); /* NULL without a supervisor */

    /* A supervisor of a single worker, as with `work --reload`, calls it JOBQ__UNNAMED_POOL. */
    if (pool_name && strcmp(pool_name, JOBQ__UNNAMED_POOL) != 0)
        return jobq__error_invalid(
            "processes", "%s must be at least 1 in a pool, on a store other than memory",
            jobq__conf_format_merged_name(conf, "processes", processes, sizeof(processes)));
    if (!conf->s.rolling_restart)
        return 0;
    return jobq__error_invalid(
        "rolling_restart", "%s needs a pool: %s must be at least 1, on a store other than memory",
        jobq__conf_format_merged_name(conf, "rolling_restart", rolling, sizeof(rolling)),
        jobq__conf_format_merged_name(conf, "processes", processes, sizeof(processes)));
}

/* Starts the worker and returns this process's JOBQ_ROLE_*, or an error code. Like fork,
 * jobq__master_run returns in each child. In the master, it returns once the pool has exited. */
static int start_role(jobq_worker *worker, int *code_out)
{
    const bool is_supervised = jobq__channel_open() != NULL;
    const int rc = is_supervised ? jobq__channel_join(worker) : 0;

    if (rc < 0)
        return rc;
    if (worker->run_conf->s.processes == 0)
        return jobq__inline_begin(worker, /* single_job */ false);
    return jobq_worker_is_spawned() ? jobq__child_join(worker) : jobq__master_run(worker, code_out);
}

int jobq_worker_start(jobq_worker *worker, const char *const *queues, size_t count,
                      const jobq_conf *overrides, int *code_out)
{
    bool has_children;
    int rc, role;

    jobq__error_clear();
    rc = jobq__worker_prepare(worker, queues, count, overrides, /* single_job */ false);
    if (rc < 0)
        return rc;
    has_children = worker->run_conf->s.processes > 0;
    if (!has_children)
        rc = check_inline(worker->run_conf);
    if (rc < 0)
        return rc;

    /* With rolling_restart, this process becomes a supervisor and runs the worker as a subprocess.
     * The call then returns JOBQ_POOLS_ENDED, once that worker has stopped for good. */
    rc = jobq__pools_supervise_if_rolling(worker, code_out);
    if (rc < 0)
        return rc;
    if (rc == JOBQ_POOLS_ENDED)
        return JOBQ_ROLE_MASTER;

    rc = jobq__signals_install(has_children);
    if (rc < 0)
        return rc;
    role = start_role(worker, code_out);
    if (role == JOBQ_ROLE_MASTER) {
        worker->role = JOBQ_ROLE_MASTER;
        jobq__channel_leave(worker);
    }
    if (role < 0 || role == JOBQ_ROLE_MASTER)
        jobq__signals_restore();
    return role;
}

/* ---- steps ----------------------------------------------------------------------------------- */

static int next_step(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out)
{
    jobq__error_clear();
    if (worker->role == JOBQ_ROLE_CHILD)
        return jobq__child_next(worker, wait, job_out, event_out);
    if (worker->role != JOBQ_ROLE_INLINE || !worker->inline_state)
        return jobq__error_set(JOBQ_EINVAL, "the worker has not been started");
    if (jobq__worker_is_forked(worker))
        return jobq__error_set(JOBQ_EFORKED, "a process forked by a handler cannot use the worker");
    return jobq__inline_next(worker, job_out, event_out);
}

int jobq_worker_next(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    return next_step(worker, /* wait */ true, job_out, event_out);
}

int jobq_worker_poll(jobq_worker *worker, jobq_job **job_out, jobq_event **event_out)
{
    return next_step(worker, /* wait */ false, job_out, event_out);
}

int jobq_worker_fd(const jobq_worker *worker)
{
    return worker->role == JOBQ_ROLE_CHILD ? jobq__child_fd(worker) : -1;
}

int jobq_worker_finish(jobq_worker *worker)
{
    int code;

    jobq__error_clear();
    if (worker->role == JOBQ_ROLE_CHILD)
        jobq__child_finish(worker); /* does not return */
    if (worker->role != JOBQ_ROLE_INLINE || !worker->inline_state)
        return jobq__error_set(JOBQ_EINVAL, "the worker has not been started");
    if (jobq__worker_is_forked(worker))
        _exit(0); /* forked by a handler; the worker belongs to the parent */
    code = jobq__inline_finish(worker);
    jobq__channel_leave(worker);
    jobq__signals_restore();
    return code;
}

/* ---- called in a process that runs handlers -------------------------------------------------- */

bool jobq_worker_is_interrupted(const jobq_worker *worker)
{
    return worker->interrupted;
}

/* Asks the master to replace this child after its current job. `text` is the reason. */
void jobq_worker_retire(jobq_worker *worker, const char *text, size_t n)
{
    if (worker->role == JOBQ_ROLE_CHILD && !jobq__worker_is_forked(worker))
        jobq__child_recycle_with_error(worker, text, n);
}

/* Whether this process is a child or a running inline worker, and not a fork made by a handler. */
static bool runs_handlers(const jobq_worker *worker)
{
    return !jobq__worker_is_forked(worker) && (worker->child || worker->inline_state);
}

/* Called when one of the application's database connections has become unusable. */
void jobq_worker_abandon_connection(jobq_worker *worker)
{
    if (!runs_handlers(worker))
        return;
    worker->abandoned_connection = true;
    if (worker->child) {
        atomic_store(&worker->child->slot->lost_connection, 1);
        jobq__child_recycle(worker, "a database connection is no longer usable");
    } else {
        jobq__inline_abandon_connection(worker);
    }
}

/* Undoes a job's changes to Unix signal handlers, timers and the signal mask. */
void jobq_worker_reset_signals(jobq_worker *worker)
{
    if (!runs_handlers(worker))
        return;
    jobq__signals_reset_timers_and_mask();
    jobq__signals_reset_handlers(/* all */ true);
}

/* Lets the running job of an inline worker continue without a timeout. */
void jobq_worker_remove_timeout(jobq_worker *worker)
{
    if (!worker->inline_state || !worker->inline_state->current || jobq__worker_is_forked(worker))
        return;
    worker->job.policy.timeout_ms = 0;
    jobq_job_reset_timeout(&worker->job);
}

/* Called when a fatal error is about to end this process. `text` becomes the job's error. */
void jobq_worker_fatal(jobq_worker *worker, const char *text, size_t n)
{
    const jobq_slice masked = jobq_job_mask(&worker->job, jobq__slice(text, n)); /* hides secrets */

    if (jobq__worker_is_forked(worker))
        return;
    if (worker->role == JOBQ_ROLE_CHILD)
        jobq__child_recycle_with_error(worker, masked.p, masked.n);
    else if (worker->inline_state)
        jobq__inline_fatal(worker, masked.p, masked.n);
}

/* ---- callable from any process of the worker ------------------------------------------------- */

/* Makes the worker stop after its running jobs. `reason` is a JOBQ__STOP_* value. */
static void request_stop(jobq_worker *worker, uint32_t reason)
{
    const jobq__shared *shared = &worker->shared;

    if (!shared->control_block)
        return;
    jobq__control_block_stop(shared->control_block, JOBQ__SHUTDOWN_DRAIN, reason, /* number */ 0);
    if (worker->inline_state && !jobq__worker_is_forked(worker))
        jobq__inline_stop(worker);
    jobq__wake_dispatcher(shared);
    jobq__wake_master(shared);
}

void jobq_worker_stop(jobq_worker *worker)
{
    request_stop(worker, JOBQ__STOP_SIGNAL);
}

void jobq_worker_restart(jobq_worker *worker)
{
    request_stop(worker, JOBQ__STOP_RESTART);
}

void jobq_worker_stop_with_code(jobq_worker *worker, uint8_t exit_code)
{
    if (worker->shared.control_block)
        jobq__control_block_set_exit_code(worker->shared.control_block, exit_code);
    jobq_worker_stop(worker);
}

void jobq_worker_wake(jobq_worker *worker)
{
    if (worker->role == JOBQ_ROLE_INLINE && !jobq__worker_is_forked(worker))
        jobq__signals_wake();
}

bool jobq_worker_ready(const jobq_worker *worker)
{
    return worker->shared.control_block && atomic_load(&worker->shared.control_block->ready);
}

const char *jobq_worker_id(const jobq_worker *worker)
{
    return worker->id;
}

/* Returns the sum of counter i over this run, earlier runs and the queue handle, which counts
 * pushes. LAST_AGE instead comes from the latest run that received a job. */
int64_t jobq_worker_counter(const jobq_worker *worker, size_t i, const char **name_out)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    if (name_out)
        *name_out = i < JOBQ__COUNTERS ? jobq__counter_names[i] : NULL;
    if (i >= JOBQ__COUNTERS)
        return 0;
    if (i == JOBQ__COUNT_LAST_AGE && control_block &&
        atomic_load(&control_block->counters[JOBQ__COUNT_RECEIVED]))
        return atomic_load(&control_block->counters[i]);
    if (i == JOBQ__COUNT_LAST_AGE && worker->previous_counters[JOBQ__COUNT_RECEIVED])
        return worker->previous_counters[i];
    return worker->queue->counters[i] + worker->previous_counters[i] +
           (control_block ? atomic_load(&control_block->counters[i]) : 0);
}

const char *jobq_worker_stop_reason(const jobq_worker *worker)
{
    return worker->stop_message;
}

int jobq_worker_stop_signal(const jobq_worker *worker)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    return control_block ? (int)atomic_load(&control_block->stop_signal) : 0;
}

/* Whether a rolling restart has started a new worker that has taken over from this one. */
bool jobq_worker_is_replaced(const jobq_worker *worker)
{
    return worker->shared.control_block &&
           atomic_load(&worker->shared.control_block->handover_begun);
}

const char *jobq_worker_name(const jobq_worker *worker)
{
    return worker->run_conf ? worker->run_conf->s.name : NULL;
}

int64_t jobq_worker_jobs_run(const jobq_worker *worker)
{
    return worker->shared.control_block ? atomic_load(&worker->shared.control_block->jobs_run) : 0;
}
