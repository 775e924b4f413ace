/* SPDX-License-Identifier: MIT
 *
 * This file does not fetch hooks itself, but sets the flags in scheduler->input.hooks.
 */
#include "worker/scheduler/failure_hooks.h"

#include <string.h>

#include "api/inspect/dead_job.h"
#include "core/record/failure_hook.h"
#include "driver/common/common.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/scheduler/inflight.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/state.h"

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

void jobq__hooks_set_policy(const jobq__scheduler *scheduler, jobq__policy *policy)
{
    /* A short timeout that suits the job may not suffice for reporting its failure. */
    const int64_t timeout_ms = longer_timeout(policy->timeout_ms, scheduler->settings->timeout_ms);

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

static void log_discarded(jobq__scheduler *scheduler, const jobq__inflight *inflight)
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

static void log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight)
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

/* ---- the queues ------------------------------------------------------------------------------ */

int jobq__hooks_init(jobq__scheduler *scheduler)
{
    const size_t n = scheduler->worker->queue_count;

    scheduler->hooks->queues = jobq__zalloc(n * sizeof(*scheduler->hooks->queues));
    scheduler->hooks->watched = jobq__zalloc(2 * n * sizeof(*scheduler->hooks->watched));
    if (!scheduler->hooks->queues || !scheduler->hooks->watched)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++) {
        /* The name of a hook queue is that of its queue, with a prefix of one byte. */
        char *name = jobq__alloc(scheduler->queues[i].n + 1);

        if (!name)
            return jobq__error_nomem();
        scheduler->hooks->queues[i] = jobq__failure_hook_queue(name, scheduler->queues[i]);
    }
    return 0;
}

void jobq__hooks_free(jobq__scheduler *scheduler)
{
    for (size_t i = 0; scheduler->hooks->queues && i < scheduler->worker->queue_count; i++)
        jobq__free((void *)scheduler->hooks->queues[i].p);
    jobq__free(scheduler->hooks->queues);
    jobq__free(scheduler->hooks->watched);
}

const jobq_slice *jobq__hooks_watch(jobq__scheduler *scheduler, const jobq_slice *served,
                                    size_t *count)
{
    const size_t n = scheduler->worker->queue_count;

    memcpy(scheduler->hooks->watched, served, *count * sizeof(*served));
    memcpy(scheduler->hooks->watched + *count, scheduler->hooks->queues,
           n * sizeof(*scheduler->hooks->queues));
    *count += n;
    return scheduler->hooks->watched;
}

/* ---- inserting hooks ------------------------------------------------------------------------- */

static bool has_handler(const jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    return delivery->handler >= 0 || scheduler->worker->has_resolver;
}

bool jobq__hooks_is_needed(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (inflight->delivery->is_hook_job || inflight->disposition.op != JOBQ_OP_DEAD ||
        inflight->disposition.omits_failure_hook)
        return false;
    if (scheduler->worker->runs_failure_hooks)
        return true;
    /* This program runs no failure hooks. But a job for which it has no handler may belong to
     * another program, which does. */
    return !has_handler(scheduler, inflight->delivery);
}

/* Whether the job's outcome was stored, or may have been because the reply was lost. */
static bool may_be_stored(const jobq__inflight *inflight)
{
    return inflight->status == 0 || inflight->status == JOBQ_EUNKNOWN;
}

/* A busy worker delays the poll, so that one poll fetches the hooks of many jobs that die in a
 * row. */
void jobq__hooks_poll_if_inserted(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const int64_t poll_at_ms = scheduler->hooks->polled_ms + BUSY_POLL_MS;
    const bool is_busy = scheduler->jobs->prefetched.count + scheduler->jobs->assigned_count > 0;

    if (!may_be_stored(inflight) || !jobq__hooks_is_needed(scheduler, inflight))
        return;
    scheduler->input.hooks.pending = true;
    if (is_busy && scheduler->now_ms < poll_at_ms)
        jobq__keep_earliest(&scheduler->hooks->poll_again_ms, poll_at_ms);
    else
        scheduler->input.hooks.should_fetch = true;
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
static void expect_retry(jobq__scheduler *scheduler, int64_t delay_ms)
{
    const int64_t at_ms = scheduler->now_ms + delay_ms + PROMOTION_MS;

    if (at_ms > scheduler->hooks->retry_due_ms)
        scheduler->hooks->retry_due_ms = at_ms;
    scheduler->hooks->give_up_ms = 0; /* set by the first poll that finds maintenance late */
    scheduler->hooks->is_awaiting_retry = true;
}

/* Polls now, and again after the longest retry delay. */
void jobq__hooks_recover(jobq__scheduler *scheduler)
{
    scheduler->input.hooks.should_fetch = scheduler->input.hooks.pending = true;
    expect_retry(scheduler, LAST_RETRY_MS);
}

/* Called after a poll at or past the time when a hook's retry was due. If maintenance is late, the
 * hook may still be delayed, so the worker keeps polling for up to PROMOTION_MAX_MS. */
static void continue_or_end_retry_wait(jobq__scheduler *scheduler, bool is_maintenance_late)
{
    jobq__hooks *state = scheduler->hooks;

    if (!is_maintenance_late) {
        state->is_awaiting_retry = false;
        return;
    }
    if (state->give_up_ms == 0)
        state->give_up_ms = scheduler->now_ms + PROMOTION_MAX_MS;
    if (scheduler->now_ms < state->give_up_ms)
        state->poll_again_ms = scheduler->now_ms + POLL_AGAIN_MS;
    else
        state->is_awaiting_retry = false;
}

void jobq__hooks_record_poll(jobq__scheduler *scheduler, const jobq_exchange *exchange,
                             size_t fetched)
{
    const bool is_maintenance_late =
        exchange->next_due_ms && exchange->next_due_ms <= exchange->now_ms;
    /* consume_timer resets retry_due_ms when that time comes. */
    const bool retry_is_due =
        scheduler->hooks->is_awaiting_retry && scheduler->hooks->retry_due_ms == 0;

    scheduler->hooks->polled_ms = scheduler->now_ms;
    scheduler->input.hooks.should_fetch = fetched >= exchange->want; /* there may be more */
    if (exchange->ready_jobs_locked) /* the fetch may have missed a hook because of a lock */
        jobq__keep_earliest(&scheduler->hooks->poll_again_ms, scheduler->now_ms + POLL_AGAIN_MS);
    else if (retry_is_due)
        continue_or_end_retry_wait(scheduler, is_maintenance_late);
}

/* ---- updating the scheduler's flags ---------------------------------------------------------- */

/* Whether a finished job will become dead and get a hook. To find out, this applies the retry
 * policy to the job, if that has not happened yet. */
static bool will_need_hook(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->delivery->is_hook_job || inflight->outcome == JOBQ_OUTCOME_DONE ||
        jobq__inflight_lacks_handler(inflight))
        return false;
    jobq__jobs_decide(scheduler, inflight);
    return jobq__hooks_is_needed(scheduler, inflight);
}

static bool expects_hook_after_exit(jobq__scheduler *scheduler)
{
    if (scheduler->jobs->ran_count <= 0) /* none of the worker's current jobs has run yet */
        return false;
    for (size_t i = 0; i < scheduler->child_count; i++)
        for (jobq__inflight *inflight = scheduler->children[i].assigned.first; inflight;
             inflight = inflight->next)
            if (inflight->awaits_exit && will_need_hook(scheduler, inflight))
                return true;
    return false;
}

/* Whether a job whose outcome is not stored yet will need a failure hook. This matters only to a
 * worker with a job limit (the option `once` or `max_jobs`), which could exit before the hook. */
static bool expects_hook(jobq__scheduler *scheduler)
{
    const jobq__policy_input *input = &scheduler->input;
    const bool has_job_limit = input->limits.once || input->limits.max_jobs;
    const bool store_is_failing = input->outage.failures > 0;

    if (!has_job_limit || store_is_failing)
        return false;
    for (jobq__inflight *inflight = scheduler->jobs->ended.first; inflight;
         inflight = inflight->next)
        if (will_need_hook(scheduler, inflight))
            return true;
    return expects_hook_after_exit(scheduler);
}

/* Returns true, and resets the timer to 0 (unset), if it is due. */
static bool consume_timer(const jobq__scheduler *scheduler, int64_t *at_ms)
{
    const bool due = *at_ms && scheduler->now_ms >= *at_ms;

    if (due)
        *at_ms = 0;
    return due;
}

/* Triggers the polls that are due. Also clears hooks.pending once no hook is in flight and no poll
 * is scheduled: the hooks that this worker inserted have then run, or other workers have them. */
void jobq__hooks_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;

    input->hooks.expected = expects_hook(scheduler);
    if (consume_timer(scheduler, &scheduler->hooks->poll_again_ms))
        input->hooks.should_fetch = true;
    if (consume_timer(scheduler, &scheduler->hooks->retry_due_ms))
        input->hooks.should_fetch = true;
    /* poll_again_ms has precedence, because it is never more than POLL_AGAIN_MS away. */
    input->hooks.poll_at_ms = scheduler->hooks->poll_again_ms ? scheduler->hooks->poll_again_ms
                                                              : scheduler->hooks->retry_due_ms;
    if (!input->hooks.should_fetch && scheduler->jobs->hook_count == 0 &&
        input->hooks.poll_at_ms == 0)
        input->hooks.pending = false;
}

/* ---- after a hook has run -------------------------------------------------------------------- */

static void expect_and_log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (jobq__inflight_lacks_handler(inflight)) /* this worker cannot run it */
        return;
    expect_retry(scheduler, inflight->disposition.delay_ms);
    if (inflight->status == 0 && inflight->outcome != JOBQ_OUTCOME_RELEASED)
        log_retry(scheduler, inflight);
}

/* If the write was rejected or has requeued the hook, the hook may be ready again, so the queues
 * are polled. A hook that is done but has a `reason` for failing was discarded by
 * jobq__hooks_adjust_disposition. */
void jobq__hooks_complete(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (!may_be_stored(inflight) || inflight->disposition.op == JOBQ_OP_REQUEUE)
        scheduler->input.hooks.should_fetch = true;
    else if (inflight->disposition.op == JOBQ_OP_RETRY)
        expect_and_log_retry(scheduler, inflight);
    else if (inflight->status == 0 && inflight->disposition.reason != JOBQ__REASON_NONE)
        log_discarded(scheduler, inflight);
}
