/* SPDX-License-Identifier: MIT
 *
 * This file does not fetch hooks itself, but sets the flags in engine->input.hooks.
 */
#include "worker/engine/jobs/failure_hooks.h"

#include <string.h>

#include "api/inspect/dead_job.h"
#include "config/settings.h"
#include "core/record/failure_hook.h"
#include "driver/common/common.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/state.h"

enum { LAST_RETRY_MS = 2000 }; /* the delay before the third and last try */

enum { TRIES = 3, FIRST_RETRY_MS = 1000 };

enum {
    PROMOTION_MS = 500,      /* how long maintenance is expected to take to promote a due retry */
    PROMOTION_MAX_MS = 5000, /* how much longer the worker waits for it at most */

    POLL_AGAIN_MS = 200, /* the delay after a poll that may have missed a hook */
    BUSY_POLL_MS = 50    /* a busy worker polls for new hooks at most this often */
};

/* ---- how a hook differs from other jobs ------------------------------------------------------ */

/* A timeout of 0 is unlimited. */
static int64_t longer_timeout(int64_t job_ms, int64_t worker_ms)
{
    if (job_ms <= 0)
        return job_ms;
    return worker_ms == 0 ? 0 : jobq__max(job_ms, worker_ms);
}

void jobq__hooks_set_policy(const jobq__engine *engine, jobq__policy *policy)
{
    /* A short timeout that suits the job may not suffice for reporting its failure. */
    const int64_t timeout_ms = longer_timeout(policy->timeout_ms, engine->settings->timeout_ms);

    *policy = (jobq__policy){.tries = TRIES,
                             .tries_given = true,
                             .unresolved = policy->unresolved,
                             .timeout_ms = timeout_ms,
                             .timeout_grace_ms = policy->timeout_grace_ms,
                             .unknown_handler_timeout_ms = policy->unknown_handler_timeout_ms,
                             .backoff = {.count = 2, .list_ms = {FIRST_RETRY_MS, LAST_RETRY_MS}}};
}

/* Reads the hook's dead job into hook->dead_job, unless it is too large to pass to a child. Adds
 * its size to *total_bytes. Returns 0 or an error code. */
static int load_dead_job(jobq__engine *engine, jobq__inflight *hook, size_t *total_bytes)
{
    jobq_info *dead = NULL;
    jobq_slice packed;
    int rc;

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__info_for_failure_hook(engine->worker->queue, hook->record, &dead);
    if (rc < 0)
        return rc;
    packed = jobq__info_pack(dead, &hook->fetch->batch.arena);
    jobq_info_free(dead);
    *total_bytes += packed.n;
    if (hook->record->body.n + packed.n <= engine->worker->shared.body_buffer_size)
        hook->dead_job = packed;
    return 0;
}

/* Stops at JOBQ__PREFETCH_BYTES, and at the first error so that an outage costs only one timeout.
 * The children load the remaining jobs themselves. */
void jobq__hooks_load_dead_jobs(jobq__engine *engine)
{
    size_t total_bytes = 0;

    if (!engine->children)
        return;
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight;
         inflight = inflight->next) {
        const bool needs_dead_job =
            inflight->delivery->is_hook_job && inflight->record && !inflight->dead_job.p;

        total_bytes += inflight->dead_job.n; /* loaded by an earlier call */
        if (!needs_dead_job || total_bytes >= JOBQ__PREFETCH_BYTES)
            continue;
        if (load_dead_job(engine, inflight, &total_bytes) < 0) {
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

static const char *dead_job_id(jobq__engine *engine, const jobq__inflight *inflight)
{
    jobq__dead_job dead_job = {0};

    if (inflight->record &&
        jobq__failure_hook_read(inflight->record->body, &engine->arena, &dead_job))
        return dead_job.id.p;
    return "(unknown id)";
}

static jobq__job_error hook_error(jobq__engine *engine, const jobq__inflight *inflight)
{
    jobq__job_error error = jobq__inflight_error(inflight, &engine->arena);

    if (jobq__job_error_is_empty(&error))
        error.message = jobq__slice_text(jobq_outcome_display_name(inflight->outcome));
    return error;
}

static void log_discarded(jobq__engine *engine, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(engine, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    if (inflight->disposition.reason == JOBQ__REASON_UNKNOWN_NAME ||
        inflight->disposition.reason == JOBQ__REASON_UNSUPPORTED_VERSION)
        jobq__logger_error(engine->logger,
                           "the failure hook of job %s (\"%s\") was discarded: no worker on "
                           "its queue has a handler for version %d",
                           dead_job_id(engine, inflight), delivery->name, (int)delivery->version);
    else
        jobq__logger_exception(engine->logger, &error,
                               "the failure hook of job %s (\"%s\") was discarded after %d tries",
                               dead_job_id(engine, inflight), delivery->name, TRIES);
}

static void log_retry(jobq__engine *engine, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(engine, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    jobq__logger_exception(
        engine->logger, &error,
        "the failure hook of job %s (\"%s\") failed, attempt %lld/%d, retrying in %lld s",
        dead_job_id(engine, inflight), delivery->name,
        (long long)(delivery->counters.failures + delivery->counters.crashes + 1), TRIES,
        (long long)((inflight->disposition.delay_ms + 999) / 1000));
}

/* ---- the queues ------------------------------------------------------------------------------ */

int jobq__hooks_init(jobq__engine *engine)
{
    const size_t n = engine->worker->queue_count;

    engine->hooks->queues = jobq__zalloc(n * sizeof(*engine->hooks->queues));
    engine->hooks->watched = jobq__zalloc(2 * n * sizeof(*engine->hooks->watched));
    if (!engine->hooks->queues || !engine->hooks->watched)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++) {
        /* The name of a hook queue is that of its queue, with a prefix of one byte. */
        char *name = jobq__alloc(engine->queues[i].n + 1);

        if (!name)
            return jobq__error_nomem();
        engine->hooks->queues[i] = jobq__failure_hook_queue(name, engine->queues[i]);
    }
    return 0;
}

void jobq__hooks_free(jobq__engine *engine)
{
    for (size_t i = 0; engine->hooks->queues && i < engine->worker->queue_count; i++)
        jobq__free((void *)engine->hooks->queues[i].p);
    jobq__free(engine->hooks->queues);
    jobq__free(engine->hooks->watched);
}

const jobq_slice *jobq__hooks_watch(jobq__engine *engine, const jobq_slice *served, size_t *count)
{
    const size_t n = engine->worker->queue_count;

    memcpy(engine->hooks->watched, served, *count * sizeof(*served));
    memcpy(engine->hooks->watched + *count, engine->hooks->queues,
           n * sizeof(*engine->hooks->queues));
    *count += n;
    return engine->hooks->watched;
}

/* ---- inserting hooks ------------------------------------------------------------------------- */

static bool has_handler(const jobq__engine *engine, const jobq__delivery *delivery)
{
    return delivery->handler >= 0 || engine->worker->has_resolver;
}

bool jobq__hooks_is_needed(const jobq__engine *engine, const jobq__inflight *inflight)
{
    if (inflight->delivery->is_hook_job || inflight->disposition.op != JOBQ_OP_DEAD ||
        inflight->disposition.omits_failure_hook)
        return false;
    if (engine->worker->runs_failure_hooks)
        return true;
    /* This program runs no failure hooks. But a job for which it has no handler may belong to
     * another program, which does. */
    return !has_handler(engine, inflight->delivery);
}

/* Whether the job's outcome was stored, or may have been because the reply was lost. */
static bool may_be_stored(const jobq__inflight *inflight)
{
    return inflight->status == 0 || inflight->status == JOBQ_EUNKNOWN;
}

/* A busy worker delays the poll, so that one poll fetches the hooks of many jobs that die in a
 * row. */
void jobq__hooks_poll_if_inserted(jobq__engine *engine, const jobq__inflight *inflight)
{
    const int64_t poll_at_ms = engine->hooks->polled_ms + BUSY_POLL_MS;
    const bool is_busy = engine->jobs->prefetched.count + engine->jobs->assigned_count > 0;

    if (!may_be_stored(inflight) || !jobq__hooks_is_needed(engine, inflight))
        return;
    engine->input.hooks.pending = true;
    if (is_busy && engine->now_ms < poll_at_ms)
        jobq__keep_earliest(&engine->hooks->poll_again_ms, poll_at_ms);
    else
        engine->input.hooks.should_fetch = true;
}

/* ---- polling --------------------------------------------------------------------------------- */

/* For example, a hook fails and is to be retried after one second:
 *
 *     0.0 s  expect_retry sets is_awaiting_retry, and sets retry_due_ms to 1.5 s.
 *     1.5 s  The worker polls. Normally the hook has been promoted, and the wait ends.
 *     1.7 s  If maintenance is late, poll_again_ms repeats the poll every 0.2 s.
 *     6.5 s  At give_up_ms, the worker stops waiting for it. */

/* Schedules a poll for a hook that will be retried after delay_ms. Only the latest retry has a
 * timer. Earlier ones are found when maintenance promotes them. */
static void expect_retry(jobq__engine *engine, int64_t delay_ms)
{
    const int64_t at_ms = engine->now_ms + delay_ms + PROMOTION_MS;

    if (at_ms > engine->hooks->retry_due_ms)
        engine->hooks->retry_due_ms = at_ms;
    engine->hooks->give_up_ms = 0; /* set by the first poll that finds maintenance late */
    engine->hooks->is_awaiting_retry = true;
}

/* Polls now, and again after the longest retry delay. */
void jobq__hooks_recover(jobq__engine *engine)
{
    engine->input.hooks.should_fetch = engine->input.hooks.pending = true;
    expect_retry(engine, LAST_RETRY_MS);
}

/* Called after a poll at or past the time when a hook's retry was due. If maintenance is late, the
 * hook may still be delayed, so the worker keeps polling for up to PROMOTION_MAX_MS. */
static void continue_or_end_retry_wait(jobq__engine *engine, bool is_maintenance_late)
{
    jobq__hooks *state = engine->hooks;

    if (!is_maintenance_late) {
        state->is_awaiting_retry = false;
        return;
    }
    if (state->give_up_ms == 0)
        state->give_up_ms = engine->now_ms + PROMOTION_MAX_MS;
    if (engine->now_ms < state->give_up_ms)
        state->poll_again_ms = engine->now_ms + POLL_AGAIN_MS;
    else
        state->is_awaiting_retry = false;
}

void jobq__hooks_record_poll(jobq__engine *engine, const jobq_exchange *exchange, size_t fetched)
{
    const bool is_maintenance_late =
        exchange->next_due_ms && exchange->next_due_ms <= exchange->now_ms;
    /* consume_timer resets retry_due_ms when that time comes. */
    const bool retry_is_due = engine->hooks->is_awaiting_retry && engine->hooks->retry_due_ms == 0;

    engine->hooks->polled_ms = engine->now_ms;
    engine->input.hooks.should_fetch = fetched >= exchange->want; /* there may be more */
    if (exchange->ready_jobs_locked) /* the fetch may have missed a hook because of a lock */
        jobq__keep_earliest(&engine->hooks->poll_again_ms, engine->now_ms + POLL_AGAIN_MS);
    else if (retry_is_due)
        continue_or_end_retry_wait(engine, is_maintenance_late);
}

/* ---- updating the engine's flags ------------------------------------------------------------- */

/* Whether a finished job will become dead and get a hook. To find out, this applies the retry
 * policy to the job, if that has not happened yet. */
static bool will_need_hook(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->delivery->is_hook_job || inflight->outcome == JOBQ_OUTCOME_DONE ||
        jobq__inflight_lacks_handler(inflight))
        return false;
    jobq__jobs_decide(engine, inflight);
    return jobq__hooks_is_needed(engine, inflight);
}

static bool expects_hook_after_exit(jobq__engine *engine)
{
    if (engine->jobs->ran_count <= 0) /* none of the worker's current jobs has run yet */
        return false;
    for (size_t i = 0; i < engine->child_count; i++)
        for (jobq__inflight *inflight = engine->children[i].assigned.first; inflight;
             inflight = inflight->next)
            if (inflight->awaits_exit && will_need_hook(engine, inflight))
                return true;
    return false;
}

/* Whether a job whose outcome is not stored yet will need a failure hook. This matters only to a
 * worker with a job limit (the option `once` or `max_jobs`), which could exit before the hook. */
static bool expects_hook(jobq__engine *engine)
{
    const jobq__policy_input *input = &engine->input;
    const bool has_job_limit = input->limits.once || input->limits.max_jobs;
    const bool store_is_failing = input->outage.failures > 0;

    if (!has_job_limit || store_is_failing)
        return false;
    for (jobq__inflight *inflight = engine->jobs->ended.first; inflight; inflight = inflight->next)
        if (will_need_hook(engine, inflight))
            return true;
    return expects_hook_after_exit(engine);
}

/* Returns true, and resets the timer to 0 (unset), if it is due. */
static bool consume_timer(const jobq__engine *engine, int64_t *at_ms)
{
    const bool due = *at_ms && engine->now_ms >= *at_ms;

    if (due)
        *at_ms = 0;
    return due;
}

/* Triggers the polls that are due. Also clears hooks.pending once no hook is in flight and no poll
 * is scheduled: the hooks that this worker inserted have then run, or other workers have them. */
void jobq__hooks_update_input(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    input->hooks.expected = expects_hook(engine);
    if (consume_timer(engine, &engine->hooks->poll_again_ms))
        input->hooks.should_fetch = true;
    if (consume_timer(engine, &engine->hooks->retry_due_ms))
        input->hooks.should_fetch = true;
    /* poll_again_ms has precedence, because it is never more than POLL_AGAIN_MS away. */
    input->hooks.poll_at_ms =
        engine->hooks->poll_again_ms ? engine->hooks->poll_again_ms : engine->hooks->retry_due_ms;
    if (!input->hooks.should_fetch && engine->jobs->hook_count == 0 && input->hooks.poll_at_ms == 0)
        input->hooks.pending = false;
}

/* ---- after a hook has run -------------------------------------------------------------------- */

static void expect_and_log_retry(jobq__engine *engine, const jobq__inflight *inflight)
{
    if (jobq__inflight_lacks_handler(inflight)) /* this worker cannot run it */
        return;
    expect_retry(engine, inflight->disposition.delay_ms);
    if (inflight->status == 0 && inflight->outcome != JOBQ_OUTCOME_RELEASED)
        log_retry(engine, inflight);
}

/* If the write was rejected or has requeued the hook, the hook may be ready again, so the queues
 * are polled. A hook that is done but has a `reason` for failing was discarded by
 * jobq__hooks_adjust_disposition. */
void jobq__hooks_complete(jobq__engine *engine, const jobq__inflight *inflight)
{
    if (!may_be_stored(inflight) || inflight->disposition.op == JOBQ_OP_REQUEUE)
        engine->input.hooks.should_fetch = true;
    else if (inflight->disposition.op == JOBQ_OP_RETRY)
        expect_and_log_retry(engine, inflight);
    else if (inflight->status == 0 && inflight->disposition.reason != JOBQ__REASON_NONE)
        log_discarded(engine, inflight);
}
