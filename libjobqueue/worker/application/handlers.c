/* SPDX-License-Identifier: MIT */
#include "worker/application/handlers.h"

#include <string.h>
#include <sys/wait.h>

#include "api/inspect/dead_job.h"
#include "config/settings.h"
#include "core/record/failure_hook.h"
#include "core/record/reason.h"
#include "util/error.h"
#include "worker/application/worker_state.h"

enum { RETRY_MS = 1000, MAX_POSTPONEMENTS = 20 /* while the store is unreachable */ };

/* ---- finding a handler ----------------------------------------------------------------------- */

static bool has_name(const jobq__handler *handler, jobq_slice name)
{
    return handler->name_n == name.n && memcmp(handler->name, name.p, name.n) == 0;
}

int jobq__worker_find_handler(const jobq_worker *worker, jobq_slice name, int32_t version)
{
    for (size_t i = 0; i < worker->handler_count; i++) {
        const jobq__handler *handler = &worker->handlers[i];

        if (handler->version == version && has_name(handler, name))
            return (int)i;
    }
    return -1;
}

static int find_any_version(const jobq_worker *worker, jobq_slice name)
{
    for (size_t i = 0; i < worker->handler_count; i++)
        if (has_name(&worker->handlers[i], name))
            return (int)i;
    return -1;
}

static bool has_died_of_unknown_name(jobq_slice hook_body)
{
    jobq__arena arena = {0};
    jobq__dead_job dead_job = {0};
    const bool is_readable = jobq__failure_hook_read(hook_body, &arena, &dead_job);

    jobq__arena_free(&arena);
    return is_readable && dead_job.reason == JOBQ__REASON_UNKNOWN_NAME;
}

/* The hook of a job that has died for another reason is left to the workers that know its name. */
static int find_reporter_of_unknown_name(const jobq_worker *worker, jobq_slice hook_body)
{
    for (size_t i = 0; i < worker->handler_count; i++)
        if (worker->handlers[i].conf->s.reports_unknown_names)
            return has_died_of_unknown_name(hook_body) ? (int)i : -1;
    return -1;
}

int jobq__worker_match_handler(const jobq_worker *worker, jobq_slice queue, jobq_slice name,
                               int32_t version, jobq_slice body)
{
    int index = jobq__worker_find_handler(worker, name, version);

    if (index >= 0 || !jobq__queue_is_internal(queue))
        return index;
    index = find_any_version(worker, name);
    return index >= 0 ? index : find_reporter_of_unknown_name(worker, body);
}

int jobq_worker_handler_index(const jobq_worker *worker, const jobq_job *job)
{
    return jobq__worker_match_handler(worker, job->queue, job->name, job->version, job->body);
}

jobq_outcome jobq_worker_missing_handler_outcome(const jobq_worker *worker, jobq_slice name)
{
    return find_any_version(worker, name) >= 0 ? JOBQ_OUTCOME_UNSUPPORTED_VERSION
                                               : JOBQ_OUTCOME_UNKNOWN_NAME;
}

/* ---- a handler's options --------------------------------------------------------------------- */

const jobq_conf *jobq__worker_handler_conf(const jobq_worker *worker, int index)
{
    return index < 0 ? NULL : worker->handlers[index].conf;
}

uint32_t jobq__worker_max_concurrency(const jobq_worker *worker)
{
    for (size_t i = 0; i < worker->handler_count; i++)
        if (worker->handlers[i].conf->s.async_handler)
            return (uint32_t)worker->run_conf->s.async_concurrency;
    return 1;
}

static const jobq_conf *conf_for(const jobq_worker *worker, const jobq_job *job)
{
    const int index = jobq_worker_handler_index(worker, job);

    if (index >= 0)
        return worker->handlers[index].conf;
    return job->has_resolved_options ? worker->resolved_conf : NULL;
}

static bool is_instance(const jobq_exception *exception, const char *class_name)
{
    if (exception->is_instance)
        return exception->is_instance(exception->object, class_name);
    return jobq__slice_equal(exception->class_name, jobq__slice_text(class_name));
}

static bool is_listed(const jobq__names *list, const jobq_exception *exception)
{
    for (size_t i = 0; i < list->count; i++)
        if (is_instance(exception, list->names[i]))
            return true;
    return false;
}

/* A handler's list replaces the worker's. */
bool jobq__worker_may_retry(const jobq_job *job, const jobq_exception *exception,
                            bool ignore_retry_on)
{
    const jobq_worker *worker = job->owner;
    const jobq_conf *handler_conf = conf_for(worker, job);
    const jobq_conf *worker_conf = worker->run_conf ? worker->run_conf : worker->conf;
    const jobq_conf *dont_retry_conf =
        handler_conf && jobq__conf_is_set(handler_conf, dont_retry) ? handler_conf : worker_conf;
    const jobq_conf *retry_on_conf =
        handler_conf && jobq__conf_is_set(handler_conf, retry_on) ? handler_conf : worker_conf;

    if (is_listed(&dont_retry_conf->s.dont_retry, exception))
        return false;
    /* retry_on lists the exceptions of the handler, not those of its failure hook. */
    return ignore_retry_on || retry_on_conf->s.retry_on.count == 0 ||
           jobq__queue_is_internal(job->queue) || is_listed(&retry_on_conf->s.retry_on, exception);
}

bool jobq_worker_maps_as_objects(const jobq_worker *worker, const jobq_job *job)
{
    const jobq_conf *conf = conf_for(worker, job);

    return conf && conf->s.maps == JOBQ__MAPS_OBJECT;
}

/* ---- lists for the worker's record in the store, which shows what it can run ----------------- */

void jobq__worker_list_handlers(const jobq_worker *worker, jobq__buf *out)
{
    for (size_t i = 0; i < worker->handler_count; i++) {
        jobq__buf_add(out, worker->handlers[i].name, worker->handlers[i].name_n);
        jobq__buf_addf(out, "@%d\n", (int)worker->handlers[i].version);
    }
}

void jobq__worker_list_queues(const jobq_worker *worker, jobq__buf *out)
{
    for (size_t i = 0; i < worker->queue_count; i++)
        jobq__buf_addf(out, "%s\n", worker->queues[i]);
}

/* ---- after an interrupted handler ------------------------------------------------------------ */

/* With these flags, waitid neither waits nor reaps. It fails if the process has no children. */
static bool has_subprocesses(void)
{
    siginfo_t info = {0};

    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

bool jobq__worker_needs_restart(const jobq_job *job)
{
    return jobq__job_peek_interrupt(job) != JOBQ_INTERRUPT_NONE &&
           (!job->cooperative || has_subprocesses());
}

/* ---- resolved options ------------------------------------------------------------------------ */

void jobq_worker_expect_resolved_options(jobq_worker *worker)
{
    worker->expects_resolved_options = true;
}

/* Returns 0 if the handler may run, 1 if the job is unresolved and must be returned unstarted, or
 * an error code. */
int jobq_worker_set_resolved_options(jobq_worker *worker, const jobq_job *job,
                                     const jobq_conf *conf)
{
    jobq__error_clear();
    if (!job || job != &worker->job || (conf && conf->scope != JOBQ_SCOPE_HANDLER))
        return jobq__error_set(
            JOBQ_EINVAL, "resolved options must be handler options for the worker's current job");
    jobq_conf_free(worker->resolved_conf);
    worker->resolved_conf = conf ? jobq__conf_copy(conf) : NULL;
    if (conf && !worker->resolved_conf)
        return jobq__error_nomem();
    worker->job.has_resolved_options = true;
    if (!job->policy.unresolved)
        return 0;
    /* A child's engine is in another process, and reads the options from shared memory. */
    if (worker->role == JOBQ_ROLE_CHILD)
        jobq__policy_init(&jobq__slot_at(&worker->shared, worker->slot)->resolved_policy,
                          worker->run_conf, conf, /* header */ NULL, /* deadline_base_ms */ 0);
    return 1;
}

/* ---- the dead job of a failure hook ---------------------------------------------------------- */

/* Ends the hook job with the last error. A postponement uses no try. */
static void retry_later(jobq_job *job)
{
    const char *message = jobq_error_message(jobq_error_last());
    const bool may_postpone = job->counters.releases < MAX_POSTPONEMENTS;

    jobq_job_set_error(job, NULL, 0, message, strlen(message), NULL, 0, NULL, 0);
    if (may_postpone)
        jobq_job_settle(job, JOBQ_OUTCOME_RELEASED, RETRY_MS);
    else
        jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* the usual backoff */ -1);
}

/* A child process that had to connect for this disconnects again, so that it occupies no server
 * connection. */
static int load_from_store(jobq_worker *worker, const jobq_job *job)
{
    const jobq_record hook = {.id = jobq__slice_text(job->id),
                              .queue = job->queue,
                              .name = job->name,
                              .body = job->body,
                              .version = job->version,
                              .enqueued_at_ms = job->enqueued_at_ms};
    jobq__store *store = worker->queue->store;
    const bool stays_connected = worker->role != JOBQ_ROLE_CHILD || jobq__store_is_open(store);
    const int rc = jobq__info_for_failure_hook(worker->queue, &hook, &worker->dead_job);
    struct jobq_error error;

    if (stays_connected)
        return rc;
    jobq__error_save(&error);
    jobq__store_disconnect(store);
    if (rc < 0)
        jobq__error_restore(&error);
    return rc;
}

int jobq__hook_open(jobq_worker *worker, jobq_job *job, size_t packed_n)
{
    const jobq_slice body = job->body;

    if (packed_n > 0)
        worker->dead_job = jobq__info_unpack(jobq__slice((const char *)body.p + body.n, packed_n));
    if (worker->dead_job)
        return JOBQ_STEP_HOOK;
    if (load_from_store(worker, job) < 0) {
        retry_later(job);
        return 0;
    }
    return JOBQ_STEP_HOOK;
}

void jobq__hook_close(jobq_worker *worker)
{
    jobq_info_free(worker->dead_job);
    worker->dead_job = NULL;
}

const jobq_info *jobq_worker_dead_job(const jobq_worker *worker)
{
    return worker->dead_job;
}
