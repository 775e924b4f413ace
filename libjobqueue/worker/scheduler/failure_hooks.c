/* SPDX-License-Identifier: MIT
 *
 * Schedules failure hooks. When a job dies, a hook job is inserted atomically into an internal
 * queue. It is reserved and run like other jobs, but is excluded from statistics and never becomes
 * a dead job. It is logged and discarded after three tries, or if no worker has a handler in time.
 *
 * The hook queues are polled after a job dies in this worker, after a wakeup that finds no job, at
 * each renewal, and when a hook's retry is due.
 */
#include <string.h>

#include "core/job/failure_hook.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/scheduler/scheduler.h"

enum {
    TRIES = 3,
    FIRST_MS = 1000,
    SECOND_MS = 2000,
    LATE_MS = 500,       /* time allowed for promoting a retry */
    VERY_LATE_MS = 5000, /* stop waiting for the promotion after this long */
    AGAIN_MS = 200
};

/* ---- the queues ------------------------------------------------------------------------------ */

static bool make_hook_queue_name(jobq_slice *hook_queues, jobq_slice queue)
{
    char *p = jobq__alloc(queue.n + 1);

    if (!p)
        return false;
    *hook_queues = jobq__failure_hook_queue(p, queue);
    return true;
}

int jobq__hooks_new(jobq__scheduler *scheduler)
{
    const size_t n = scheduler->worker->queue_count;

    scheduler->hook_queues = jobq__zalloc((n + 1) * sizeof(*scheduler->hook_queues));
    scheduler->watched = jobq__zalloc(2 * (n + 1) * sizeof(*scheduler->watched));
    if (!scheduler->hook_queues || !scheduler->watched)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        if (!make_hook_queue_name(&scheduler->hook_queues[i], scheduler->queues[i]))
            return jobq__error_nomem();
    return 0;
}

void jobq__hooks_free(jobq__scheduler *scheduler)
{
    for (size_t i = 0; scheduler->hook_queues && i < scheduler->worker->queue_count; i++)
        jobq__free((void *)scheduler->hook_queues[i].p);
    jobq__free(scheduler->hook_queues);
    jobq__free(scheduler->watched);
}

const jobq_slice *jobq__hooks_watch(jobq__scheduler *scheduler, const jobq_slice *served,
                                    size_t *count)
{
    const size_t n = scheduler->worker->queue_count;

    memcpy(scheduler->watched, served, *count * sizeof(*served));
    memcpy(scheduler->watched + *count, scheduler->hook_queues,
           n * sizeof(*scheduler->hook_queues));
    *count += n;
    return scheduler->watched;
}

/* ---- inserting hooks ------------------------------------------------------------------------- */

static bool has_handler(const jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    return delivery->handler >= 0 || scheduler->worker->has_resolver;
}

/* No hook is needed if this worker has the job's handler and runs no hooks. */
static bool needs_hook(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    return !inflight->delivery->hook && inflight->disposition.op == JOBQ_OP_DEAD &&
           (scheduler->worker->runs_hooks || !has_handler(scheduler, inflight->delivery));
}

const jobq_push *jobq__hooks_build_push(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                                        const jobq__job_error *job_error)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__dead_job death = {.id = jobq__slice_text(delivery->id),
                            .queue = jobq__slice(delivery->queue, delivery->queue_n),
                            .name = jobq__slice(delivery->name, delivery->name_n)};

    if (!needs_hook(scheduler, inflight))
        return NULL;
    if (inflight->record)
        death.header = inflight->record->header;
    death.version = delivery->version;
    death.reason = inflight->disposition.reason;
    death.died_at_ms = jobq__scheduler_store_now(scheduler);
    death.class_name = job_error->class_name;
    if (scheduler->settings->errors != 1)
        death.message = job_error->message;
    return jobq__failure_hook_build(&scheduler->arena, &death);
}

static bool may_be_stored(const jobq__inflight *inflight)
{
    return inflight->status == 0 || inflight->status == JOBQ_EUNKNOWN;
}

void jobq__hooks_died(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (may_be_stored(inflight) && needs_hook(scheduler, inflight))
        scheduler->s.poll_hooks = scheduler->s.hooks_pending = true;
}

static bool is_snoozed(const jobq__inflight *inflight)
{
    return inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME ||
           inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;
}

/* ---- running hooks --------------------------------------------------------------------------- */

void jobq__hooks_limit(jobq__policy *policy)
{
    const jobq__policy hook = {.tries = TRIES,
                               .tries_given = true,
                               .unresolved = policy->unresolved,
                               .timeout_ms = policy->timeout_ms,
                               .timeout_grace_ms = policy->timeout_grace_ms,
                               .unknown_handler_timeout_ms = policy->unknown_handler_timeout_ms,
                               .backoff = {.count = 2, .list_ms = {FIRST_MS, SECOND_MS}}};

    *policy = hook;
}

bool jobq__hooks_are_run(const jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    return !delivery->hook || scheduler->worker->runs_hooks;
}

/* ---- polling --------------------------------------------------------------------------------- */

/* Tracks only the latest retry. Earlier ones are found when maintenance promotes them. */
static void expect(jobq__scheduler *scheduler, int64_t delay_ms)
{
    const int64_t at_ms = scheduler->now_ms + delay_ms + LATE_MS;

    if (at_ms > scheduler->hooks_until_ms)
        scheduler->hooks_until_ms = at_ms;
    scheduler->hooks_late_ms = 0;
    scheduler->hooks_delayed = true;
}

/* The previous dispatcher's timers are lost, so assume that a retry is pending. */
void jobq__hooks_take_over(jobq__scheduler *scheduler)
{
    scheduler->s.poll_hooks = scheduler->s.hooks_pending = true;
    expect(scheduler, SECOND_MS);
}

/* An expected retry was not found. Keep polling for a while if the store has jobs to promote. */
static void handle_empty_poll(jobq__scheduler *scheduler, bool due)
{
    if (due && scheduler->hooks_late_ms == 0)
        scheduler->hooks_late_ms = scheduler->now_ms + VERY_LATE_MS;
    if (due && scheduler->now_ms < scheduler->hooks_late_ms)
        scheduler->hooks_again_ms = scheduler->now_ms + AGAIN_MS;
    else
        scheduler->hooks_delayed = false;
}

void jobq__hooks_record_poll(jobq__scheduler *scheduler, const jobq_exchange *x, size_t got)
{
    const bool due = x->next_due_ms && x->next_due_ms <= x->now_ms;

    scheduler->polled_hooks = true;
    scheduler->s.poll_hooks = got >= x->want; /* there may be more */
    if (x->skipped_locked)
        scheduler->hooks_again_ms = scheduler->now_ms + AGAIN_MS;
    else if (scheduler->hooks_delayed && scheduler->hooks_until_ms == 0)
        handle_empty_poll(scheduler, due);
}

static bool will_need_hook(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->delivery->hook || inflight->outcome == JOBQ_OUTCOME_DONE || is_snoozed(inflight))
        return false;
    jobq__delivery_decide(scheduler, inflight);
    return needs_hook(scheduler, inflight);
}

/* Covers jobs that count as run but are not settled until their child exits. */
static bool expects_hook_after_exit(jobq__scheduler *scheduler)
{
    for (size_t i = 0; scheduler->ran > 0 && i < scheduler->child_count; i++)
        for (jobq__inflight *inflight = scheduler->children[i].assigned.first; inflight;
             inflight = inflight->next)
            if (inflight->awaits_exit && will_need_hook(scheduler, inflight))
                return true;
    return false;
}

/* Whether an unsettled job will insert a hook. Only `once` and max_jobs need to know. */
static bool expects_hook(jobq__scheduler *scheduler)
{
    const jobq__policy_input *s = &scheduler->s;

    if ((!s->once && !s->max_jobs) || s->reserve_failures > 0)
        return false;
    for (jobq__inflight *inflight = scheduler->ended.first; inflight; inflight = inflight->next)
        if (will_need_hook(scheduler, inflight))
            return true;
    return expects_hook_after_exit(scheduler);
}

static bool consume_timer(const jobq__scheduler *scheduler, int64_t *at_ms)
{
    const bool come = *at_ms && scheduler->now_ms >= *at_ms;

    if (come)
        *at_ms = 0;
    return come;
}

/* With no hook in flight and no poll scheduled, the hooks have run or other workers have them. */
void jobq__hooks_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *s = &scheduler->s;

    s->hooks_coming = expects_hook(scheduler);
    if (consume_timer(scheduler, &scheduler->hooks_again_ms))
        s->poll_hooks = true;
    if (consume_timer(scheduler, &scheduler->hooks_until_ms))
        s->poll_hooks = true;
    s->hooks_at_ms =
        scheduler->hooks_again_ms ? scheduler->hooks_again_ms : scheduler->hooks_until_ms;
    if (!s->poll_hooks && scheduler->hooks == 0 && s->hooks_at_ms == 0)
        s->hooks_pending = false;
}

void jobq__hooks_adjust_disposition(jobq__inflight *inflight)
{
    if (!inflight->delivery->hook || inflight->disposition.op != JOBQ_OP_DEAD)
        return;
    inflight->disposition.op = JOBQ_OP_DONE; /* `reason` still marks it as abandoned */
    inflight->disposition.keep_ms = 0;
    inflight->disposition.keep_tombstone = false;
}

/* ---- logging --------------------------------------------------------------------------------- */

/* Returns the dead job's id, or a placeholder for the log message. */
static const char *dead_id(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__dead_job death = {0};

    if (inflight->record &&
        jobq__failure_hook_read(inflight->record->body, &scheduler->arena, &death))
        return death.id.p;
    return "of an unknown id";
}

/* Returns the hook's recorded error, or the name of its outcome if it has none. */
static jobq__job_error hook_error(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    jobq__job_error job_error;

    if (inflight->job_error.n > 0 &&
        jobq__job_error_read(inflight->job_error, &scheduler->arena, &job_error))
        return job_error;
    return (jobq__job_error){.message =
                                 jobq__slice_text(jobq_outcome_display_name(inflight->outcome))};
}

static void log_abandoned(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(scheduler, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    if (inflight->disposition.reason == JOBQ__REASON_UNKNOWN_NAME ||
        inflight->disposition.reason == JOBQ__REASON_UNSUPPORTED_VERSION)
        jobq__logger_error(scheduler->logger,
                           "the failed hook of job %s (\"%s\") is given up: no worker of its "
                           "queue knows the name in version %d",
                           dead_id(scheduler, inflight), delivery->name, (int)delivery->version);
    else
        jobq__logger_exception(scheduler->logger, &error,
                               "the failed hook of job %s (\"%s\") is given up after %d tries",
                               dead_id(scheduler, inflight), delivery->name, TRIES);
}

static void log_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq__job_error error = hook_error(scheduler, inflight);
    const jobq__delivery *delivery = inflight->delivery;

    jobq__logger_exception(
        scheduler->logger, &error,
        "the failed hook of job %s (\"%s\") failed, attempt %lld/%d, retrying in %lld s",
        dead_id(scheduler, inflight), delivery->name,
        (long long)(delivery->counters.failures + delivery->counters.crashes + 1), TRIES,
        (long long)((inflight->disposition.delay_ms + 999) / 1000));
}

static void record_retry(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (is_snoozed(inflight)) /* this worker cannot run it */
        return;
    expect(scheduler, inflight->disposition.delay_ms);
    if (inflight->status == 0 && inflight->outcome != JOBQ_OUTCOME_RELEASED)
        log_retry(scheduler, inflight);
}

/* After a rejected settlement the hook may be ready again, so the queues are polled. */
void jobq__hooks_complete(jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (!may_be_stored(inflight) || inflight->disposition.op == JOBQ_OP_REQUEUE)
        scheduler->s.poll_hooks = true;
    else if (inflight->disposition.op == JOBQ_OP_RETRY)
        record_retry(scheduler, inflight);
    else if (inflight->status == 0 && inflight->disposition.reason != JOBQ__REASON_NONE)
        log_abandoned(scheduler, inflight);
}
