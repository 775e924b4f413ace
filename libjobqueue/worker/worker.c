/* SPDX-License-Identifier: MIT
 *
 * Creates, configures and frees a worker, and registers its handlers and listeners.
 */
#include <string.h>

#include <jobqueue/sys/binding.h>
#include <jobqueue/sys/pools.h>

#include "api/limits/declared.h"
#include "api/limits/set.h"
#include "config/settings.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/os/fork.h"
#include "worker/application/handlers.h"
#include "worker/log/sink.h"
#include "worker/prepare.h"
#include "worker/supervisor/channel.h"

enum { ROLE_NOT_STARTED = -1 };

/* ---- creation -------------------------------------------------------------------------------- */

static jobq_conf *copy_conf(const jobq_conf *conf, int scope)
{
    return conf ? jobq__conf_copy(conf) : jobq_conf_new(scope, JOBQ_STYLE_SNAKE);
}

/* Any later restart request applies to this worker. If the store is unreachable, the mark is read
 * when the run begins. */
static void read_restart_mark(jobq_worker *worker)
{
    jobq_control params = {.action = JOBQ_CONTROL_READ, .out = &worker->queue->batch};

    /* A missing SQLite file has no restart requests. Reading would create it, although this worker
     * may never run, or may be given another store. */
    if (jobq__store_file_is_missing(worker->queue->store)) {
        worker->restart_mark = (jobq_restart_mark){.generation = 0, .control_version = 0};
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

int jobq_worker_new(jobq_queue *queue, const jobq_conf *conf, jobq_worker **worker_out)
{
    jobq_worker *worker;
    int rc;

    jobq__error_clear();
    if (!queue)
        return jobq__error_set(JOBQ_EINVAL, "queue must not be NULL");
    rc = jobq__worker_check_scope(conf, JOBQ_SCOPE_WORKER, "worker");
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

static void truncate_handlers(jobq_worker *worker, size_t count)
{
    while (worker->handler_count > count) {
        jobq__handler *handler = &worker->handlers[--worker->handler_count];

        jobq__free(handler->name);
        jobq__free(handler->queue);
        jobq__free(handler->group);
        jobq_conf_free(handler->conf);
    }
}

/* In a forked process, this releases only that process's copies of the memory and descriptors. */
void jobq_worker_free(jobq_worker *worker)
{
    if (!worker)
        return;
    if (worker->inline_state && !jobq__worker_is_forked(worker))
        jobq_worker_finish(worker);
    truncate_handlers(worker, 0);
    jobq__free(worker->handlers);
    jobq__buf_free(&worker->schedules);
    jobq__arena_free(&worker->schedule_strings);
    jobq__arena_free(&worker->limits.arena);
    jobq__worker_free_queues(worker);
    jobq_conf_free(worker->conf);
    jobq_conf_free(worker->resolved_conf);
    jobq_conf_free(worker->run_conf);
    jobq__free(worker->ready_file);
    jobq__sink_clear(worker);
    jobq__hook_close(worker);
    jobq__job_release_memory(&worker->job);
    if (worker->role != JOBQ_ROLE_CHILD) /* a child keeps the shared memory until it exits */
        jobq__shared_free(&worker->shared);
    jobq__free(worker);
}

/* ---- configuration --------------------------------------------------------------------------- */

static int check_not_started(const jobq_worker *worker, const char *what)
{
    if (jobq__worker_is_running(worker))
        return jobq__error_set(JOBQ_EINVAL, "%s must be set before the worker starts", what);
    return 0;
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
        rc = jobq__worker_check_scope(conf, JOBQ_SCOPE_HANDLER, "handler");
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

void jobq_worker_describe_handler(jobq_worker *worker, const char *queue, const char *group,
                                  bool track, bool has_cost)
{
    jobq__handler *handler = &worker->handlers[worker->handler_count - 1];

    handler->queue = queue ? jobq__strdup(queue) : NULL;
    handler->group = group ? jobq__strdup(group) : NULL;
    handler->track = track;
    handler->has_cost = has_cost;
}

int jobq_worker_limit(jobq_worker *worker, const char *source, const char *queue, size_t n,
                      jobq_selector jobs, const jobq_conf *options, const char *note)
{
    jobq__rule_change limit;
    int rc = jobq__limit_parse(queue, n, jobs, options, (jobq_attribution){.note = note}, &limit);

    if (rc >= 0)
        rc = check_not_started(worker, "limits");
    if (rc >= 0 && !worker->limits.source)
        rc = jobq__declared_limits_begin(&worker->limits, source);
    if (rc < 0)
        return rc;
    if (jobq__declared_limits_find(&worker->limits, jobq__slice(queue, n), &limit.item))
        return jobq__error_set(JOBQ_EINVAL,
                               "a limit for these jobs of queue \"%.*s\" is already declared; give "
                               "all of its options in one call",
                               (int)n, queue);
    return jobq__declared_limits_add(&worker->limits, jobq__slice(queue, n), &limit);
}

void jobq_worker_set_resolver(jobq_worker *worker, bool has_resolver)
{
    worker->has_resolver = has_resolver;
}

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
    /* The check above ensures that the list has the event. */
    while (strcmp(jobq_event_list(i), event) != 0)
        i++;
    worker->listened_events |= (uint32_t)1 << i;
    jobq__loop_listen(worker, event); /* "looping" and "idle" also have flags of their own */
    return 0;
}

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

/* ---- an application's tests ------------------------------------------------------------------ */

void jobq_worker_begin_test(jobq_worker *worker, jobq_queue *queue)
{
    worker->queue = queue;
    worker->before_test.handler_count = worker->handler_count;
    worker->before_test.schedules_size = worker->schedules.n;
    worker->before_test.has_resolver = worker->has_resolver;
}

void jobq_worker_end_test(jobq_worker *worker, jobq_queue *queue)
{
    worker->queue = queue;
    truncate_handlers(worker, worker->before_test.handler_count);
    worker->schedules.n = worker->before_test.schedules_size;
    worker->has_resolver = worker->before_test.has_resolver;
    worker->interrupted = false; /* or a test of a timeout would fail all later tests */
}
