/* SPDX-License-Identifier: MIT */
#include "worker/prepare.h"

#include "api/limits/declared.h"
#include "config/settings.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"
#include "util/os/platform.h"
#include "worker/application/handlers.h"
#include "worker/application/options.h"
#include "worker/inline/inline.h"
#include "worker/process/readiness.h"
#include "worker/supervisor/pools.h"
#include <jobqueue/sys/binding.h>
#include <string.h>

int jobq__worker_check_scope(const jobq_conf *conf, int scope, const char *operation)
{
    if (conf && conf->scope != scope)
        return jobq__error_set(JOBQ_EINVAL, "%s: the options have the wrong scope", operation);
    return 0;
}

void jobq__worker_free_queues(jobq_worker *worker)
{
    for (size_t i = 0; i < worker->queue_count; i++)
        jobq__free(worker->queues[i]);
    jobq__free(worker->queues);
    worker->queues = NULL;
    worker->queue_count = 0;
}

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

    jobq__worker_free_queues(worker);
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

static void adjust_to_launch(jobq_conf *conf)
{
    if (jobq_worker_is_spawned())
        conf->s.preload = false;
    else if (conf->is_work_command && !jobq__conf_is_set(conf, preload))
        conf->s.preload = JOBQ__PRELOAD_AUTO;
}

static void inherit_connection_options(jobq_conf *conf, const jobq_conf *connection)
{
    if (!jobq__conf_is_set(conf, max_crashes))
        conf->s.max_crashes = connection->s.max_crashes;
    if (!jobq__conf_is_set(conf, keep_done_ms))
        conf->s.keep_done_ms = connection->s.keep_done_ms;
    /* Both choices override default_keep_done: history_size=0 asks to keep no data of done jobs. */
    if (jobq__conf_is_set(connection, keep_done_ms) || connection->s.history_mb == 0)
        conf->is_set[offsetof(jobq__settings, keep_done_ms)] = true;
    if (!jobq__conf_is_set(conf, keep_dead_ms))
        conf->s.keep_dead_ms = connection->s.keep_dead_ms;
    if (!jobq__conf_is_set(conf, job_log))
        conf->s.job_log = connection->s.job_log;
}

/* A debugger cannot follow the library's forks, so this turns off what needs a child process. */
static void adjust_to_debugger(jobq__settings *settings)
{
    settings->processes = settings->max_processes = 0;
    settings->max_memory_mb = settings->recycle_memory_mb = 0;
    settings->master_thread = false;
    /* The command line has turned --max-jobs and --max-time into limits of each child. */
    if (settings->recycle_scope == JOBQ__RECYCLE_POOL && settings->recycle_jobs)
        settings->max_jobs = settings->recycle_jobs;
    if (settings->recycle_scope == JOBQ__RECYCLE_POOL && settings->recycle_time_ms)
        settings->max_time_ms = settings->recycle_time_ms;
}

static int set_run_conf(jobq_worker *worker, const jobq_conf *overrides)
{
    jobq_conf_free(worker->run_conf);
    worker->run_conf = jobq__conf_copy(worker->conf);
    if (!worker->run_conf)
        return jobq__error_nomem();
    if (overrides && jobq_conf_merge(worker->run_conf, overrides) < 0)
        return jobq__error_code();
    if (overrides && jobq__conf_is_set(overrides, weights)) /* they replace the adapter's */
        worker->run_conf->s.urgent_queues_first = false;
    adjust_to_launch(worker->run_conf);
    if (worker->run_conf->s.debugged)
        adjust_to_debugger(&worker->run_conf->s);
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

static int check_async_concurrency(const jobq_worker *worker)
{
    const jobq_conf *conf = worker->run_conf;
    char option[JOBQ__OPTION_NAME_SIZE];

    jobq__conf_format_merged_name(conf, "async_concurrency", option, sizeof(option));
    if (conf->s.async_support == JOBQ__ASYNC_NONE && conf->s.async_concurrency > 1)
        return jobq__error_invalid("async_concurrency",
                                   "%s must be 1, because only Python has async handlers", option);
    if (conf->s.async_support == JOBQ__ASYNC_BLOCKED && jobq__worker_max_concurrency(worker) > 1)
        return jobq__error_invalid("async_concurrency",
                                   "%s requires async middleware, because a synchronous "
                                   "middleware would block the other jobs",
                                   option);
    return 0;
}

static int check_child_options(const jobq_worker *worker)
{
    const int rc = check_max_memory(worker->run_conf);

    return rc < 0 ? rc : check_async_concurrency(worker);
}

static bool has_shared_store(const jobq_worker *worker)
{
    return jobq__store_driver(worker->queue->store)->features & JOBQ_FEATURE_SHARED;
}

/* Other processes cannot see the `memory:` store, so its worker must be inline. */
static int choose_mode(jobq_worker *worker, bool single_job)
{
    jobq__settings *settings = &worker->run_conf->s;
    char option[64];

    if (has_shared_store(worker))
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

/* The limits are added only now, because the command line may have selected another store. Tests
 * run single jobs from memory, and a rate would make their results depend on their speed. */
static int declare_limits(jobq_worker *worker, bool single_job)
{
    if (single_job && !has_shared_store(worker))
        return 0;
    return jobq__declared_limits_merge(&worker->queue->declared_limits, &worker->limits);
}

/* The calling process can stand in only for a single child that is never replaced. */
static bool needs_child_processes(const jobq__settings *settings)
{
    return settings->processes > 1 || settings->max_processes > 1 || !settings->preload ||
           settings->recycle_jobs || settings->recycle_time_ms || settings->recycle_memory_mb ||
           settings->max_memory_mb;
}

/* Generates a new id if the application has forked, so that two workers never share one. */
static void renew_identity(jobq_worker *worker)
{
    if (!jobq__worker_is_forked(worker))
        return;
    worker->fork_generation = jobq__fork_generation();
    jobq__id_new_worker(worker->id);
}

/* LAST_AGE, the age of the last received job, is not a sum. */
static void accumulate_counters(jobq_worker *worker)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    for (size_t i = 0; control_block && i < JOBQ__COUNTERS; i++)
        if (i != JOBQ__COUNT_LAST_AGE)
            worker->previous_counters[i] += atomic_load(&control_block->counters[i]);
        else if (atomic_load(&control_block->counters[JOBQ__COUNT_RECEIVED]))
            worker->previous_counters[i] = atomic_load(&control_block->counters[i]);
}

static void reset_run_state(jobq_worker *worker)
{
    renew_identity(worker);
    accumulate_counters(worker);
    jobq__shared_free(&worker->shared);
    worker->stop_message[0] = '\0';
    worker->loop = (jobq__loop){.wants_looping = worker->loop.wants_looping,
                                .wants_idle = worker->loop.wants_idle};
    worker->started_mono_ms = jobq__clock_mono_ms();
}

int jobq__worker_prepare(jobq_worker *worker, const char *const *queues, size_t count,
                         const jobq_conf *overrides, bool single_job)
{
    int rc;

    if (jobq__worker_is_running(worker))
        return jobq__error_set(JOBQ_EINVAL, "the worker is already running");
    if (worker->interrupted)
        return jobq__inline_restart_error(worker);
    rc = jobq__worker_check_scope(overrides, JOBQ_SCOPE_WORKER, "run");
    if (rc >= 0)
        rc = set_run_conf(worker, overrides);
    if (rc >= 0)
        rc = set_queues(worker, queues, count);
    if (rc >= 0 && !single_job)
        rc = check_child_options(worker);
    if (rc >= 0)
        rc = choose_mode(worker, single_job);
    if (rc >= 0)
        rc = jobq__worker_check_options(worker->run_conf, worker->queue_count);
    if (rc >= 0)
        rc = declare_limits(worker, single_job);
    if (rc < 0)
        return rc;

    if (needs_child_processes(&worker->run_conf->s))
        worker->run_conf->s.master_thread = false;
    if (!worker->queues_given || jobq__pools_runs_named_pool())
        worker->run_conf->s.default_queues = true;
    worker->sink_overridden = overrides && jobq__conf_is_set(overrides, output);
    reset_run_state(worker);
    jobq__store_allow_default_file(worker->queue->store);
    /* The master of a spawned child has prepared the readiness file. */
    return jobq_worker_is_spawned() ? 0 : jobq__ready_begin(worker);
}
