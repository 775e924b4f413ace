/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/hook_job.h"

#include "api/inspect/dead_job.h"
#include "core/record/failure_hook.h"
#include "util/error.h"
#include "worker/scheduler/job_table.h"

enum { TRIES = 3, FIRST_RETRY_MS = 1000 };

/* A timeout of 0 is unlimited. */
static int64_t longer_timeout(int64_t job_ms, int64_t worker_ms)
{
    if (job_ms <= 0)
        return job_ms;
    return worker_ms == 0 ? 0 : jobq__max(job_ms, worker_ms);
}

void jobq__hooks_set_policy(const jobq__scheduler *scheduler, jobq__policy *policy)
{
    /* A short timeout that suits the job may not suffice for reporting its failure. */
    const int64_t timeout_ms = longer_timeout(policy->timeout_ms, scheduler->settings->timeout_ms);

    *policy = (jobq__policy){
        .tries = TRIES,
        .tries_given = true,
        .unresolved = policy->unresolved,
        .timeout_ms = timeout_ms,
        .timeout_grace_ms = policy->timeout_grace_ms,
        .unknown_handler_timeout_ms = policy->unknown_handler_timeout_ms,
        .backoff = {.count = 2, .list_ms = {FIRST_RETRY_MS, JOBQ__HOOK_LAST_RETRY_MS}}};
}

/* Reads the hook's dead job into hook->dead_job, unless it is too large to pass to a child. Adds
 * its size to *total_bytes. Returns 0 or an error code. */
static int load_dead_job(jobq__scheduler *scheduler, jobq__inflight *hook, size_t *total_bytes)
{
    jobq_info *dead = NULL;
    jobq_slice packed;
    int rc;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__info_for_failure_hook(scheduler->worker->queue, hook->record, &dead);
    if (rc < 0)
        return rc;
    packed = jobq__info_pack(dead, &hook->fetch->batch.arena);
    jobq_info_free(dead);
    *total_bytes += packed.n;
    if (hook->record->body.n + packed.n <= scheduler->worker->shared.body_buffer_size)
        hook->dead_job = packed;
    return 0;
}

/* Stops at JOBQ__PREFETCH_BYTES, and at the first error so that an outage costs only one timeout.
 * The children load the remaining jobs themselves. */
void jobq__hooks_load_dead_jobs(jobq__scheduler *scheduler)
{
    size_t total_bytes = 0;

    if (!scheduler->children)
        return;
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next) {
        const bool needs_dead_job =
            inflight->delivery->is_hook_job && inflight->record && !inflight->dead_job.p;

        total_bytes += inflight->dead_job.n; /* loaded by an earlier call */
        if (!needs_dead_job || total_bytes >= JOBQ__PREFETCH_BYTES)
            continue;
        if (load_dead_job(scheduler, inflight, &total_bytes) < 0) {
            jobq__error_clear();
            return;
        }
    }
}

/* disposition.reason still says why it failed, which distinguishes it from a successful hook. */
void jobq__hooks_adjust_disposition(jobq__inflight *inflight)
{
    if (!inflight->delivery->is_hook_job || inflight->disposition.op != JOBQ_OP_DEAD)
        return;
    inflight->disposition.op = JOBQ_OP_DONE;
    inflight->disposition.keep_ms = 0;
    inflight->disposition.keep_tombstone = false;
}

static const char *dead_job_id(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__dead_job dead_job = {0};

    if (inflight->record &&
        jobq__failure_hook_read(inflight->record->body, &scheduler->arena, &dead_job))
        return dead_job.id.p;
    return "(unknown id)";
}

static jobq__job_error hook_error(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__job_error error = jobq__inflight_error(inflight, &scheduler->arena);

    if (jobq__job_error_is_empty(&error))
        error.message = jobq__slice_text(jobq_outcome_display_name(inflight->outcome));
    return error;
}

void jobq__hooks_log_discarded(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(scheduler, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    if (inflight->disposition.reason == JOBQ__REASON_UNKNOWN_NAME ||
        inflight->disposition.reason == JOBQ__REASON_UNSUPPORTED_VERSION)
        jobq__logger_error(scheduler->logger,
                           "the failure hook of job %s (\"%s\") was discarded: no worker on "
                           "its queue has a handler for version %d",
                           dead_job_id(scheduler, inflight), delivery->name,
                           (int)delivery->version);
    else
        jobq__logger_exception(scheduler->logger, &error,
                               "the failure hook of job %s (\"%s\") was discarded after %d tries",
                               dead_job_id(scheduler, inflight), delivery->name, TRIES);
}

void jobq__hooks_log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(scheduler, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    jobq__logger_exception(
        scheduler->logger, &error,
        "the failure hook of job %s (\"%s\") failed, attempt %lld/%d, retrying in %lld s",
        dead_job_id(scheduler, inflight), delivery->name,
        (long long)(delivery->counters.failures + delivery->counters.crashes + 1), TRIES,
        (long long)((inflight->disposition.delay_ms + 999) / 1000));
}
