/* SPDX-License-Identifier: MIT
 *
 * The entry point is jobq__policy_decide_actions, near the end. After some shared predicates, the
 * sections answer its questions in order: whether to stop, what to fetch, what to poll for, whether
 * a stopping worker can exit, and how long to sleep.
 */
#include "worker/engine/policy.h"

#include "worker/ipc/control_block.h"

enum {
    MAX_ACTIVE_WAIT_MS = 50, /* while jobs are in flight */
    MAX_IDLE_WAIT_MS = 10000,
    BACKOFF_FIRST_MS = 1000,
    BACKOFF_MAX_MS = 2000,
    REQUEUE_TIMEOUT_MS = 5000, /* at shutdown in an outage, with no results to lose */
    HOOKS_PER_FETCH = 32       /* each needs a further call, which reads its dead job */
};

/* ---- the worker's state ---------------------------------------------------------------------- */

static bool is_stopping(const jobq__policy_input *input)
{
    return input->control.stop != JOBQ__SHUTDOWN_NONE;
}

/* An outage lasts from a failed store call until an exchange succeeds. */
static bool in_outage(const jobq__policy_input *input)
{
    return input->outage.failures > 0;
}

static bool is_backing_off(const jobq__policy_input *input)
{
    return in_outage(input) && input->now_ms < input->outage.retry_at_ms;
}

/* The lease is renewed even during a backoff if renewals succeed while other calls fail. */
static bool may_renew(const jobq__policy_input *input)
{
    return !is_backing_off(input) || input->outage.renewals_succeed;
}

/* An at_ms of 0 means not scheduled. */
static bool is_due(const jobq__policy_input *input, int64_t at_ms)
{
    return at_ms > 0 && input->now_ms >= at_ms;
}

static bool has_no_jobs(const jobq__policy_input *input)
{
    return input->jobs.assigned == 0 && input->jobs.prefetched == 0 && input->jobs.unsettled == 0;
}

bool jobq__policy_queues_are_empty(const jobq__policy_input *input)
{
    return input->fetch.store_empty && !input->fetch.may_have_jobs;
}

static bool may_find_work(const jobq__policy_input *input)
{
    if (input->fetch.vetoed)
        return false;
    if (input->hooks.should_fetch)
        return true;
    if (input->control.all_paused)
        return false;
    return !jobq__policy_queues_are_empty(input);
}

static bool may_get_work_soon(const jobq__policy_input *input)
{
    return input->control.read_at_ms != 0 || input->fetch.round_pending ||
           is_due(input, input->deadlines.maintain_at_ms);
}

static bool has_nothing_to_do(const jobq__policy_input *input)
{
    /* A worker that is itself paused, or cannot reach the store, does not know what is waiting. */
    if (input->control.paused || in_outage(input))
        return false;
    return has_no_jobs(input) && !may_find_work(input) && !may_get_work_soon(input);
}

/* Only a worker that has reached its job limit asks this. */
static bool waits_for_hooks(const jobq__policy_input *input)
{
    return !in_outage(input) &&
           (input->hooks.pending || input->hooks.expected || input->hooks.events_pending);
}

/* ---- stop conditions ------------------------------------------------------------------------- */

static bool over_max_jobs(const jobq__policy_input *input)
{
    return input->limits.max_jobs > 0 && input->jobs.total_run >= input->limits.max_jobs &&
           !waits_for_hooks(input);
}

static bool over_max_time(const jobq__policy_input *input)
{
    return input->limits.max_time_ms > 0 &&
           input->now_ms - input->limits.started_ms >= input->limits.max_time_ms;
}

/* An empty fetch is not conclusive if it skipped locked jobs, or if a second check is scheduled. */
static bool is_confirmed_empty(const jobq__policy_input *input)
{
    return !input->fetch.ready_jobs_locked && input->limits.confirm_empty_at_ms == 0;
}

/* Whether the option `once`, stop_when_empty or stop_when_empty_for stops the worker for lack of
 * jobs. */
static bool ran_out_of_jobs(const jobq__policy_input *input)
{
    const bool has_hook_to_run = input->hooks.pending && !input->fetch.vetoed;

    if (input->hooks.events_pending || has_hook_to_run)
        return false;
    /* A single-job run does not wait for a job. */
    if (input->limits.once && input->jobs.total_run == 0 && has_nothing_to_do(input))
        return true;
    if (input->limits.stop_when_empty_for_ms == 0) /* no idle period is required */
        return input->limits.stop_when_empty && has_nothing_to_do(input) &&
               is_confirmed_empty(input);
    return input->limits.empty_since_ms > 0 && has_nothing_to_do(input) &&
           input->now_ms - input->limits.empty_since_ms >= input->limits.stop_when_empty_for_ms;
}

static bool over_max_failures(const jobq__policy_input *input)
{
    return input->limits.max_reserve_failures > 0 &&
           input->outage.failures >= input->limits.max_reserve_failures;
}

/* Whether the application has been unable to start jobs for a whole lease period. A new worker may
 * succeed, because the cause can be in what this one has loaded, such as a deleted release or an
 * old password. The worker keeps trying while a job runs, since it could not exit yet anyway. */
static bool gives_up_on_application(const jobq__policy_input *input)
{
    return input->limits.cannot_start_since_ms > 0 &&
           is_due(input, input->limits.cannot_start_since_ms + input->lease_ms) &&
           !in_outage(input) && input->jobs.assigned == 0;
}

bool jobq__policy_exits_when_empty(const jobq__policy_input *input)
{
    return input->limits.once || input->limits.stop_when_empty ||
           input->limits.stop_when_empty_for_ms > 0;
}

/* Whether the worker keeps running for now, even if it reaches max_time or a similar condition. */
static bool ignores_stop_conditions(const jobq__policy_input *input)
{
    /* A worker may requeue the jobs of a dead worker only after a grace period (core/rescue.h). If
     * short-lived workers all exited during that period, the jobs would never be requeued. */
    if (input->limits.rescue_delays_exit)
        return true;
    /* If an operator has paused this worker by its id, exiting would end the pause: a process
     * manager would start a worker with another id. */
    return input->control.paused_by_id && !jobq__policy_exits_when_empty(input) &&
           !over_max_failures(input);
}

/* The conditions are tested in order of precedence. */
static void decide_stop(const jobq__policy_input *input, jobq__actions *out)
{
    if (is_stopping(input))
        return;
    if (input->control.restart) {
        out->stop_reason = JOBQ__STOP_RESTART;
        return;
    }
    if (ignores_stop_conditions(input))
        return;

    if (over_max_jobs(input)) {
        out->stop_reason = JOBQ__STOP_MAX_JOBS;
        out->stop_number = input->jobs.total_run;
    } else if (over_max_time(input)) {
        out->stop_reason = JOBQ__STOP_MAX_TIME;
        out->stop_number = (input->now_ms - input->limits.started_ms) / 1000;
    } else if (input->limits.recycle_reason && input->jobs.assigned == 0) {
        out->stop_reason = input->limits.recycle_reason;
    } else if (ran_out_of_jobs(input)) {
        out->stop_reason = JOBQ__STOP_EMPTY;
    } else if (input->limits.once && input->jobs.total_run >= 1 && !waits_for_hooks(input)) {
        out->stop_reason = JOBQ__STOP_ONCE;
    } else if (over_max_failures(input)) {
        out->stop_reason = JOBQ__STOP_STORE_FAILURES;
        out->stop_number = input->outage.failures;
        out->exit_code = 1;
    } else if (gives_up_on_application(input)) {
        out->stop_reason = JOBQ__STOP_CANNOT_START;
        out->stop_number = (input->now_ms - input->limits.cannot_start_since_ms) / 1000;
        out->exit_code = 1;
    }
}

/* ---- what to fetch and store ----------------------------------------------------------------- */

static int64_t job_limit(const jobq__policy_input *input)
{
    if (input->limits.once)
        return 1;
    return input->limits.max_jobs > 0 ? input->limits.max_jobs : INT64_MAX;
}

/* Returns how many more jobs the worker may reserve before it reaches its job limit. Hooks are
 * among the assigned and prefetched jobs, but do not count towards the limit. */
static int64_t remaining_jobs(const jobq__policy_input *input)
{
    int64_t max = job_limit(input);
    int64_t used = input->jobs.total_run + input->jobs.assigned + input->jobs.prefetched -
                   input->hooks.unfinished;

    return max > used ? max - used : 0;
}

/* Returns how many jobs the children could accept beyond those that are already prefetched. */
static int64_t unmet_demand(const jobq__policy_input *input)
{
    const int64_t unmet = input->fetch.demand - input->jobs.prefetched;

    if (input->fetch.no_room)
        return 0;
    return unmet > 0 ? unmet : 0;
}

bool jobq__policy_may_fetch(const jobq__policy_input *input)
{
    return !is_stopping(input) && !input->control.paused && !input->control.all_paused &&
           remaining_jobs(input) > 0;
}

static int64_t jobs_to_fetch(const jobq__policy_input *input)
{
    int64_t max = remaining_jobs(input);
    int64_t want = unmet_demand(input);
    const bool is_resting = input->now_ms < input->fetch.rest_until_ms;

    if (!jobq__policy_may_fetch(input) || is_resting)
        return 0;
    return want < max ? want : max;
}

static int64_t hooks_to_fetch(const jobq__policy_input *input)
{
    int64_t want = unmet_demand(input);

    if (!input->hooks.should_fetch || is_stopping(input) || input->control.paused)
        return 0;
    return want < HOOKS_PER_FETCH ? want : HOOKS_PER_FETCH;
}

static bool has_due_settlements(const jobq__policy_input *input)
{
    return input->jobs.unsettled > input->jobs.postponed ||
           (input->jobs.postponed > 0 && input->now_ms >= input->deadlines.resend_at_ms);
}

static bool has_due_job_updates(const jobq__policy_input *input)
{
    return input->jobs.pending_starts > 0 || is_due(input, input->deadlines.progress_at_ms);
}

static void decide_exchange(const jobq__policy_input *input, jobq__actions *out)
{
    const int64_t job_count = jobs_to_fetch(input), hook_count = hooks_to_fetch(input);
    const bool wants_jobs = job_count > 0 && !jobq__policy_queues_are_empty(input);
    /* An exchange fetches either jobs or hooks. If both are wanted, they take turns. */
    const bool last_fetched_hooks = input->hooks.is_fetching;
    const bool is_turn_of_jobs = wants_jobs && last_fetched_hooks;
    /* Only an exchange ends an outage, so a busy or paused worker sends an empty one. */
    const bool probes_store = in_outage(input) && !is_stopping(input);

    if (is_backing_off(input))
        return;

    if (hook_count > 0 && !is_turn_of_jobs) {
        out->exchange = true;
        out->hooks = true;
        out->want = hook_count;
    } else if (wants_jobs || has_due_settlements(input) || probes_store ||
               has_due_job_updates(input)) {
        out->exchange = true;
        out->want = job_count; /* even if the queues seem empty, since the call is made anyway */
    }
}

/* ---- what to poll for ------------------------------------------------------------------------ */

/* Whether to block on the store until it reports a job.
 *
 * This requires an idle child. Suppose that all children are busy and the only ready job came from
 * a dead worker. Such a job is never prefetched, so the wait would end at once, the fetch would
 * return nothing, and the loop would spin. A busy worker fetches when its next job ends instead. */
static bool waits_on_store(const jobq__policy_input *input)
{
    return jobq__policy_queues_are_empty(input) && !in_outage(input) &&
           !has_due_settlements(input) && input->fetch.children_with_room > 0 &&
           jobs_to_fetch(input) > 0;
}

/* Whether the worker must poll for control requests. It always must while children have jobs, which
 * could be cancelled. Otherwise a stopping worker needs no requests, and a worker that waits on the
 * store is woken by them. */
static bool must_poll_control(const jobq__policy_input *input)
{
    return input->jobs.assigned > 0 || (!is_stopping(input) && !waits_on_store(input));
}

/* Whether the worker must poll for its queues' status, which says whether a round is needed. A wait
 * on the store reports that, but a worker whose children are all busy does not wait there, and its
 * schedules would not fire. */
static bool must_poll_status(const jobq__policy_input *input)
{
    return !is_stopping(input) && !waits_on_store(input);
}

static void decide_coordination(const jobq__policy_input *input, jobq__actions *out)
{
    if (is_backing_off(input))
        return;
    out->exchange |= must_poll_status(input) && is_due(input, input->deadlines.status_at_ms);
    out->coordinate = !is_stopping(input) && is_due(input, input->deadlines.round_at_ms);
}

/* A stopping worker still reads control requests while it has jobs that could be cancelled. */
static bool needs_control(const jobq__policy_input *input)
{
    return !is_stopping(input) || input->jobs.assigned > 0;
}

/* Whether to read the control requests. `calls_store` says that a renewal or an exchange is about
 * to be made. Its reply tells whether there are new requests, which makes a poll unnecessary. */
static bool should_read_control(const jobq__policy_input *input, bool calls_store)
{
    if (is_backing_off(input) || !needs_control(input))
        return false;
    if (is_due(input, input->control.read_at_ms)) /* a new request is known to exist */
        return true;
    return is_due(input, input->control.poll_at_ms) && !calls_store && must_poll_control(input);
}

/* ---- when a stopping worker exits ------------------------------------------------------------ */

static bool has_reservations(const jobq__policy_input *input)
{
    return input->jobs.prefetched > 0 || input->jobs.unsettled > 0 || input->outage.in_doubt;
}

/* Whether a stopping worker may exit during an outage without having stored its job outcomes. It
 * may if it was told to stop, or if the option max_reserve_failures is set. A worker that stops for
 * another reason, such as max_jobs or max_time, waits until the store is back. */
static bool may_abandon_results(const jobq__policy_input *input)
{
    return input->control.stop_requested || input->limits.max_reserve_failures > 0;
}

static bool can_settle(const jobq__policy_input *input)
{
    return !in_outage(input) && input->jobs.postponed == 0;
}

/* Decides whether a stopping worker can exit. If it cannot store its job results, it keeps trying
 * for at least one lease period. If it only has unstarted jobs to return, it tries for
 * REQUEUE_TIMEOUT_MS, because other workers rescue them anyway when its lease expires. */
static void decide_exit(const jobq__policy_input *input, jobq__actions *out)
{
    /* The time since the last job ended during this shutdown. */
    int64_t idle_ms =
        input->control.idle_since_ms > 0 ? input->now_ms - input->control.idle_since_ms : 0;

    if (!is_stopping(input) || input->jobs.assigned > 0 || input->hooks.awaits_child)
        return;

    if (can_settle(input)) {
        out->finished = input->jobs.unsettled == 0 && input->jobs.prefetched == 0;
    } else if (input->jobs.unsaved_results == 0) {
        out->finished =
            over_max_failures(input) || idle_ms >= REQUEUE_TIMEOUT_MS || !has_reservations(input);
    } else if (may_abandon_results(input) && idle_ms >= input->lease_ms) {
        out->give_up = true; /* discard the results, which lets a later iteration finish */
        out->exit_code = 1;
    }
}

/* ---- how long to sleep ----------------------------------------------------------------------- */

/* Shortens *wait_ms so that the wait ends no later than at_ms, if that is set. */
static void wake_by(int64_t *wait_ms, const jobq__policy_input *input, int64_t at_ms)
{
    int64_t left = at_ms - input->now_ms;

    if (at_ms > 0 && left < *wait_ms)
        *wait_ms = left > 0 ? left : 0;
}

static bool has_action(const jobq__actions *out)
{
    return out->renew || out->control || out->maintain || out->exchange || out->flush_metrics ||
           out->coordinate || out->give_up || out->finished || out->stop_reason;
}

static void wake_for_store_calls(const jobq__policy_input *input, int64_t *wait)
{
    if (may_renew(input))
        wake_by(wait, input, input->deadlines.renew_at_ms);
    if (is_backing_off(input)) {
        wake_by(wait, input, input->outage.retry_at_ms);
        return;
    }

    if (!is_stopping(input)) {
        wake_by(wait, input, input->deadlines.maintain_at_ms);
        wake_by(wait, input, input->hooks.poll_at_ms);
        wake_by(wait, input, input->deadlines.round_at_ms);
    }
    if (needs_control(input))
        wake_by(wait, input, input->control.read_at_ms);
    if (must_poll_status(input))
        wake_by(wait, input, input->deadlines.status_at_ms);
    if (must_poll_control(input))
        wake_by(wait, input, input->control.poll_at_ms);
    if (input->jobs.postponed > 0)
        wake_by(wait, input, input->deadlines.resend_at_ms);
    wake_by(wait, input, input->deadlines.progress_at_ms);
    wake_by(wait, input, input->deadlines.metrics_at_ms);
    wake_by(wait, input, input->deadlines.backlogs_at_ms);
}

/* Limits the wait to the time when a stopping worker gives up on the store. */
static void wake_for_exit(const jobq__policy_input *input, int64_t *wait)
{
    const int64_t idle_since_ms = input->control.idle_since_ms;

    if (!is_stopping(input) || can_settle(input) || idle_since_ms <= 0 || input->hooks.awaits_child)
        return;
    if (input->jobs.unsaved_results == 0)
        wake_by(wait, input, idle_since_ms + REQUEUE_TIMEOUT_MS);
    else if (may_abandon_results(input))
        wake_by(wait, input, idle_since_ms + input->lease_ms);
}

static void wake_for_stop_conditions(const jobq__policy_input *input, int64_t *wait)
{
    if (is_stopping(input))
        return;
    wake_by(wait, input, input->control.pause_end_ms);
    wake_by(wait, input, input->limits.confirm_empty_at_ms);
    if (ignores_stop_conditions(input))
        return;
    if (input->limits.max_time_ms > 0)
        wake_by(wait, input, input->limits.started_ms + input->limits.max_time_ms);
    if (input->limits.stop_when_empty_for_ms > 0 && input->limits.empty_since_ms > 0) {
        const int64_t at_ms = input->limits.empty_since_ms + input->limits.stop_when_empty_for_ms;

        /* Once that time has passed, something else delays the stop, such as a pause. */
        if (!is_due(input, at_ms))
            wake_by(wait, input, at_ms);
    }
}

static void decide_wait(const jobq__policy_input *input, jobq__actions *out)
{
    const bool is_active =
        input->jobs.assigned > 0 || input->jobs.prefetched > 0 || input->hooks.awaits_child;
    int64_t wait = is_active ? MAX_ACTIVE_WAIT_MS : MAX_IDLE_WAIT_MS;
    bool requeuing = out->requeue && input->jobs.prefetched > 0; /* needs an exchange next */

    out->wait_store = waits_on_store(input);
    if (input->fetch.rest_until_ms > input->now_ms)
        wake_by(&wait, input, input->fetch.rest_until_ms);
    wake_by(&wait, input, input->deadlines.children_at_ms);
    wake_for_store_calls(input, &wait);
    wake_for_stop_conditions(input, &wait);
    wake_for_exit(input, &wait);
    out->wait_ms = has_action(out) || requeuing ? 0 : wait;
}

/* ---- entry points ---------------------------------------------------------------------------- */

void jobq__policy_decide_actions(const jobq__policy_input *input, jobq__actions *out)
{
    const bool backing_off = is_backing_off(input);

    *out = (jobq__actions){0};
    out->renew = input->now_ms >= input->deadlines.renew_at_ms && may_renew(input);
    out->maintain =
        !is_stopping(input) && is_due(input, input->deadlines.maintain_at_ms) && !backing_off;
    out->flush_metrics = is_due(input, input->deadlines.metrics_at_ms) && !backing_off;
    out->requeue = (is_stopping(input) || input->control.paused) &&
                   (input->jobs.prefetched > 0 || input->jobs.assigned > 0);

    decide_stop(input, out);
    decide_exchange(input, out);
    decide_coordination(input, out);
    out->control = should_read_control(input, /* calls_store */ out->renew || out->exchange);
    decide_exit(input, out);
    decide_wait(input, out);
}

int64_t jobq__outage_backoff_ms(int64_t failures, double unit)
{
    const int64_t longest_ms = failures <= 1 ? BACKOFF_FIRST_MS : BACKOFF_MAX_MS;

    return longest_ms - (int64_t)((double)longest_ms / 2 * unit);
}
