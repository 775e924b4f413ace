/* SPDX-License-Identifier: MIT
 *
 * See policy.h. This file reads no clock, makes no store calls and allocates no memory. `limits`
 * lists the stop conditions by precedence, and `steps` lists the decisions in evaluation order.
 */
#include "worker/scheduler/policy.h"

#include "worker/ipc/control_block.h"

enum {
    POLL_MS = 50 /* while jobs are in flight */,
    LONGEST_WAIT_MS = 10000,
    BACKOFF_FIRST_MS = 1000,
    BACKOFF_MAX_MS = 2000,
    REQUEUE_TIMEOUT_MS = 5000 /* at shutdown in an outage, with no results to lose */,
    HOOKS_AT_ONCE = 16
};

static bool is_retrying(const jobq__policy_input *s)
{
    return s->reserve_failures > 0 && s->now_ms < s->retry_at_ms;
}

/* An at_ms of 0 means not scheduled. */
static bool is_due(const jobq__policy_input *s, int64_t at_ms)
{
    return at_ms > 0 && s->now_ms >= at_ms;
}

static bool is_maintenance_due(const jobq__policy_input *s)
{
    return is_due(s, s->maintain_at_ms);
}

static bool is_at_rest(const jobq__policy_input *s)
{
    return s->jobs_assigned == 0 && s->held == 0 && s->unsettled == 0;
}

/* Whether no job is ready or in flight. Due delayed jobs count as ready; paused queues do not. */
static bool is_empty(const jobq__policy_input *s)
{
    const bool none_ready =
        s->vetoed || (!s->poll_hooks && (s->all_paused || (s->store_empty && !s->woken)));

    return none_ready && s->control_changed_at_ms == 0 && !s->paused && s->reserve_failures == 0 &&
           is_at_rest(s) && !is_maintenance_due(s);
}

/* Job limits wait for the failure hooks and events of this worker's jobs, except in an outage. */
static bool waits_for_hooks(const jobq__policy_input *s)
{
    return s->reserve_failures == 0 && (s->hooks_pending || s->hooks_coming || s->events_pending);
}

/* ---- stop conditions ------------------------------------------------------------------------- */

static bool is_to_restart(const jobq__policy_input *s)
{
    return s->restart;
}

static bool over_max_jobs(const jobq__policy_input *s)
{
    return s->max_jobs > 0 && s->jobs_run >= s->max_jobs && !waits_for_hooks(s);
}

static bool over_max_time(const jobq__policy_input *s)
{
    return s->max_time_ms > 0 && s->now_ms - s->started_ms >= s->max_time_ms;
}

static bool has_nothing_left(const jobq__policy_input *s)
{
    if (s->events_pending || (s->hooks_pending && !s->vetoed))
        return false;
    if (s->once && s->jobs_run == 0 && is_empty(s))
        return true;                    /* `once` does not wait for a job */
    if (s->stop_when_empty_for_ms == 0) /* if set, it overrides stop_when_empty */
        return s->stop_when_empty && is_empty(s) && !s->skipped_locked &&
               s->confirm_empty_at_ms == 0;
    return s->empty_since_ms > 0 && is_empty(s) &&
           s->now_ms - s->empty_since_ms >= s->stop_when_empty_for_ms;
}

static bool ran_the_one(const jobq__policy_input *s)
{
    return s->once && s->jobs_run >= 1 && !waits_for_hooks(s);
}

static bool is_unreadable(const jobq__policy_input *s)
{
    return s->max_reserve_failures > 0 && s->reserve_failures >= s->max_reserve_failures;
}

static int64_t number_of_jobs(const jobq__policy_input *s)
{
    return s->jobs_run;
}

static int64_t number_of_seconds(const jobq__policy_input *s)
{
    return (s->now_ms - s->started_ms) / 1000;
}

static int64_t number_of_failures(const jobq__policy_input *s)
{
    return s->reserve_failures;
}

static const struct {
    uint32_t reason;
    int exit_code;
    bool (*reached)(const jobq__policy_input *s);
    int64_t (*number)(const jobq__policy_input *s);
} limits[] = {
    {JOBQ__STOP_RESTART, 0, is_to_restart, NULL},
    {JOBQ__STOP_MAX_JOBS, 0, over_max_jobs, number_of_jobs},
    {JOBQ__STOP_MAX_TIME, 0, over_max_time, number_of_seconds},
    {JOBQ__STOP_EMPTY, 0, has_nothing_left, NULL},
    {JOBQ__STOP_ONCE, 0, ran_the_one, NULL},
    {JOBQ__STOP_STORE_FAILURES, 1, is_unreadable, number_of_failures},
};

static void decide_limits(const jobq__policy_input *s, jobq__actions *out)
{
    for (size_t i = 0; s->stop == JOBQ__SHUTDOWN_NONE && i < sizeof(limits) / sizeof(limits[0]);
         i++) {
        if (!limits[i].reached(s))
            continue;
        /* Otherwise a series of short-lived workers would never rescue a dead worker's jobs. */
        if (s->awaits_rescue && limits[i].reason != JOBQ__STOP_RESTART)
            return;
        out->stop_reason = limits[i].reason;
        out->stop_number = limits[i].number ? limits[i].number(s) : 0;
        out->exit_code = limits[i].exit_code;
        return;
    }
}

/* ---- decisions ------------------------------------------------------------------------------- */

/* Returns how many more jobs max_jobs or `once` allows the worker to reserve. */
static int64_t allowed(const jobq__policy_input *s)
{
    int64_t max = s->once ? 1 : s->max_jobs > 0 ? s->max_jobs : INT64_MAX;
    int64_t taken = s->jobs_run + s->jobs_assigned + s->held - s->hooks_open;

    return max > taken ? max - taken : 0;
}

static int64_t unmet_demand(const jobq__policy_input *s)
{
    return s->demand > s->held ? s->demand - s->held : 0;
}

static int64_t wanted(const jobq__policy_input *s)
{
    int64_t max = allowed(s);
    int64_t want = unmet_demand(s);

    if (s->stop != JOBQ__SHUTDOWN_NONE || s->paused || s->all_paused ||
        s->now_ms < s->rest_until_ms)
        return 0;
    return want < max ? want : max;
}

static int64_t wanted_hooks(const jobq__policy_input *s)
{
    int64_t want = unmet_demand(s);

    if (!s->poll_hooks || s->stop != JOBQ__SHUTDOWN_NONE || s->paused)
        return 0;
    return want < HOOKS_AT_ONCE ? want : HOOKS_AT_ONCE;
}

static void decide_renewal(const jobq__policy_input *s, jobq__actions *out)
{
    out->renew = s->now_ms >= s->renew_at_ms && (!is_retrying(s) || s->renewable);
}

static void decide_maintenance(const jobq__policy_input *s, jobq__actions *out)
{
    out->maintain = s->stop == JOBQ__SHUTDOWN_NONE && is_maintenance_due(s) && !is_retrying(s);
}

static void decide_exchange(const jobq__policy_input *s, jobq__actions *out)
{
    int64_t want = wanted(s), hooks = wanted_hooks(s);
    bool fetch = want > 0 && (!s->store_empty || s->woken);
    bool settle = s->unsettled > 0;
    /* Only an exchange ends an outage, so a busy or paused worker sends an empty one. */
    bool probe = s->reserve_failures > 0 && s->stop == JOBQ__SHUTDOWN_NONE;

    if (is_retrying(s))
        return;
    out->hooks = hooks > 0 && !(fetch && s->fetched_hooks); /* alternate with ordinary fetches */
    out->exchange = fetch || settle || probe || out->hooks || s->pending_starts > 0 ||
                    is_due(s, s->progress_at_ms);
    out->want = out->hooks ? hooks : out->exchange ? want : 0;
}

/* Without an idle child, the next result triggers the next fetch. Waiting on the store could then
 * spin, because a rescued job would be reported as ready but is fetched only for an idle child. */
static bool waits_on_store(const jobq__policy_input *s)
{
    return s->store_empty && !s->woken && s->reserve_failures == 0 && s->unsettled == 0 &&
           s->idle_children > 0 && wanted(s) > 0;
}

/* Polling is unnecessary in an idle worker that is stopping or waiting on the store, since that
 * wait reports control changes. */
static bool must_poll_control(const jobq__policy_input *s)
{
    return s->jobs_assigned > 0 || (s->stop == JOBQ__SHUTDOWN_NONE && !waits_on_store(s));
}

static void decide_control(const jobq__policy_input *s, jobq__actions *out)
{
    bool changed = s->control_changed_at_ms > 0 && s->now_ms >= s->control_changed_at_ms;
    bool due = s->control_at_ms > 0 && s->now_ms >= s->control_at_ms && !out->renew &&
               !out->exchange && must_poll_control(s);

    if (is_retrying(s) || (s->stop != JOBQ__SHUTDOWN_NONE && s->jobs_assigned == 0))
        return;
    out->control = changed || due;
}

static void decide_metrics(const jobq__policy_input *s, jobq__actions *out)
{
    out->flush_metrics = is_due(s, s->metrics_at_ms) && !is_retrying(s);
}

static void decide_requeue(const jobq__policy_input *s, jobq__actions *out)
{
    out->requeue =
        (s->stop != JOBQ__SHUTDOWN_NONE || s->paused) && (s->held > 0 || s->jobs_assigned > 0);
}

/* Unstarted jobs are rescued when the lease expires, so they delay a shutdown only briefly. */
static bool has_something_to_return(const jobq__policy_input *s)
{
    return s->held > 0 || s->unsettled > 0 || s->in_doubt;
}

/* A worker that has merely reached a limit keeps its results until the store is back. */
static bool may_abandon_results(const jobq__policy_input *s)
{
    return s->stop_requested || s->max_reserve_failures > 0;
}

/* Decides whether a stopping worker can exit. Results are retried for at least one more lease. */
static void decide_end(const jobq__policy_input *s, jobq__actions *out)
{
    bool outage = s->reserve_failures > 0;
    int64_t idle_ms = s->idle_since_ms > 0 ? s->now_ms - s->idle_since_ms : 0;

    if (s->stop == JOBQ__SHUTDOWN_NONE || s->jobs_assigned > 0)
        return;
    if (outage && s->results > 0)
        out->give_up = may_abandon_results(s) && idle_ms >= s->lease_ms;
    else if (outage)
        out->finished =
            is_unreadable(s) || idle_ms >= REQUEUE_TIMEOUT_MS || !has_something_to_return(s);
    else
        out->finished = s->unsettled == 0 && s->held == 0;
    if (out->give_up)
        out->exit_code = 1;
}

static void sooner(int64_t *wait_ms, const jobq__policy_input *s, int64_t at_ms)
{
    int64_t left = at_ms - s->now_ms;

    if (at_ms > 0 && left < *wait_ms)
        *wait_ms = left > 0 ? left : 0;
}

static bool is_pending(const jobq__actions *out)
{
    return out->renew || out->control || out->maintain || out->exchange || out->flush_metrics ||
           out->give_up || out->finished || out->stop_reason;
}

/* Limits the wait to the next scheduled store call. */
static void wait_for_calls(const jobq__policy_input *s, int64_t *wait)
{
    if (is_retrying(s))
        sooner(wait, s, s->retry_at_ms);
    if (!is_retrying(s) || s->renewable)
        sooner(wait, s, s->renew_at_ms);
    if (is_retrying(s))
        return;
    if (s->stop == JOBQ__SHUTDOWN_NONE) {
        sooner(wait, s, s->maintain_at_ms);
        sooner(wait, s, s->hooks_at_ms);
    }
    if (s->stop == JOBQ__SHUTDOWN_NONE || s->jobs_assigned > 0)
        sooner(wait, s, s->control_changed_at_ms);
    if (must_poll_control(s))
        sooner(wait, s, s->control_at_ms);
    sooner(wait, s, s->progress_at_ms);
    sooner(wait, s, s->metrics_at_ms);
}

/* Limits the wait to the time when a stopping worker gives up on the store. */
static void wait_for_end(const jobq__policy_input *s, int64_t *wait)
{
    if (s->results > 0 && !may_abandon_results(s))
        return;
    if (s->stop != JOBQ__SHUTDOWN_NONE && s->reserve_failures > 0 && s->idle_since_ms > 0)
        sooner(wait, s, s->idle_since_ms + (s->results > 0 ? s->lease_ms : REQUEUE_TIMEOUT_MS));
}

/* Limits the wait to the next time-based stop condition or the end of a pause. */
static void wait_for_limits(const jobq__policy_input *s, int64_t *wait)
{
    if (s->stop != JOBQ__SHUTDOWN_NONE)
        return;
    sooner(wait, s, s->pause_end_ms);
    sooner(wait, s, s->confirm_empty_at_ms);
    if (s->awaits_rescue)
        return;
    if (s->max_time_ms > 0)
        sooner(wait, s, s->started_ms + s->max_time_ms);
    if (s->stop_when_empty_for_ms > 0 && s->empty_since_ms > 0)
        sooner(wait, s, s->empty_since_ms + s->stop_when_empty_for_ms);
}

static void decide_wait(const jobq__policy_input *s, jobq__actions *out)
{
    int64_t wait = s->jobs_assigned > 0 || s->held > 0 ? POLL_MS : LONGEST_WAIT_MS;
    bool giving_back = out->requeue && s->held > 0; /* settled in the next round */

    out->wait_store = waits_on_store(s);
    if (s->rest_until_ms > s->now_ms)
        sooner(&wait, s, s->rest_until_ms);
    sooner(&wait, s, s->poll_at_ms);
    wait_for_calls(s, &wait);
    wait_for_limits(s, &wait);
    wait_for_end(s, &wait);
    out->wait_ms = is_pending(out) || giving_back ? 0 : wait;
}

static void (*const steps[])(const jobq__policy_input *s, jobq__actions *out) = {
    decide_limits,  decide_renewal, decide_maintenance, decide_exchange, decide_control,
    decide_metrics, decide_requeue, decide_end,         decide_wait,
};

void jobq__policy_decide_actions(const jobq__policy_input *s, jobq__actions *out)
{
    static const jobq__actions nothing;

    *out = nothing;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
        steps[i](s, out);
}

int64_t jobq__outage_backoff_ms(int64_t failures, double unit)
{
    const int64_t longest_ms = failures <= 1 ? BACKOFF_FIRST_MS : BACKOFF_MAX_MS;

    return longest_ms - (int64_t)((double)longest_ms / 2 * unit);
}
