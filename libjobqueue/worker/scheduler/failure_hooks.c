/* SPDX-License-Identifier: MIT
 *
 * This file does not fetch hooks itself, but sets the flags in scheduler->input.hooks.
 */
#include "worker/scheduler/failure_hooks.h"

#include <string.h>

#include "core/record/failure_hook.h"
#include "driver/common/common.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/scheduler/hook_job.h"
#include "worker/scheduler/job_table.h"

enum {
    PROMOTION_MS = 500,      /* how long maintenance is expected to take to promote a due retry */
    PROMOTION_MAX_MS = 5000, /* how much longer the worker waits for it at most */

    POLL_AGAIN_MS = 200, /* the delay after a poll that may have missed a hook */
    BUSY_POLL_MS = 50    /* a busy worker polls for new hooks at most this often */
};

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
    expect_retry(scheduler, JOBQ__HOOK_LAST_RETRY_MS);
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
        jobq__hooks_log_retry(scheduler, inflight);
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
        jobq__hooks_log_discarded(scheduler, inflight);
}
