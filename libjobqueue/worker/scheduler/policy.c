/* SPDX-License-Identifier: MIT
 *
 * Selects the scheduler's next actions. This file reads no clock, makes no store calls and
 * allocates no memory.
 *
 * Terms:
 * - An exchange is one store call that settles ended jobs (stores their outcomes) and fetches new
 *   ones. A settlement is "postponed" if it met a database lock.
 * - A fetched job is "prefetched" until it is "assigned" to a child process.
 * - "Control" means pause, restart and cancel requests.
 * - "Hooks" are jobs that run the `failed` callbacks of dead jobs.
 * - A "round" is one run of the coordinator, which fires schedules, advances batches and applies
 *   rate and concurrency limits. A queue's "status" says whether it needs one.
 * - To rescue is to requeue the jobs of a dead worker.
 * - Fetching is "vetoed" while the application's `looping` listeners refuse new jobs.
 *
 * jobq__policy_decide_actions, near the end, is the entry point. policy.h describes each field of
 * its input and output.
 */
#include "worker/scheduler/policy.h"

#include "worker/ipc/control_block.h"

enum {
    MAX_ACTIVE_WAIT_MS = 50 /* while jobs are in flight */,
    MAX_IDLE_WAIT_MS = 10000,
    BACKOFF_FIRST_MS = 1000,
    BACKOFF_MAX_MS = 2000,
    REQUEUE_TIMEOUT_MS = 5000 /* at shutdown in an outage, with no results to lose */,
    HOOKS_PER_FETCH = 32 /* each needs a further call, which reads its dead job */
};

static bool is_stopping(const jobq__policy_input *input)
{
    return input->control.stop != JOBQ__SHUTDOWN_NONE;
}

static bool is_backing_off(const jobq__policy_input *input)
{
    return input->outage.failures > 0 && input->now_ms < input->outage.retry_at_ms;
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

/* Whether no job is ready or in flight, and no unread request, round or maintenance run could
 * change that now. Paused queues count as empty, but a paused worker keeps waiting. */
static bool has_nothing_to_do(const jobq__policy_input *input)
{
    const bool none_ready =
        input->fetch.vetoed ||
        (!input->hooks.poll && (input->control.all_paused || jobq__policy_queues_are_empty(input)));

    return none_ready && input->control.changed_at_ms == 0 && !input->control.paused &&
           input->outage.failures == 0 && has_no_jobs(input) && !input->fetch.round_pending &&
           !is_due(input, input->deadlines.maintain_at_ms);
}

/* A worker that has reached its job limit (the option `once` or `max_jobs`) first handles the
 * failure hooks and events of its jobs. It does not wait for them during a store outage. */
static bool waits_for_hooks(const jobq__policy_input *input)
{
    return input->outage.failures == 0 &&
           (input->hooks.pending || input->hooks.expected || input->hooks.events_pending);
}

/* ---- stop conditions ------------------------------------------------------------------------- */

static bool over_max_jobs(const jobq__policy_input *input)
{
    return input->limits.max_jobs > 0 && input->jobs.run >= input->limits.max_jobs &&
           !waits_for_hooks(input);
}

static bool over_max_time(const jobq__policy_input *input)
{
    return input->limits.max_time_ms > 0 &&
           input->now_ms - input->limits.started_ms >= input->limits.max_time_ms;
}

/* Whether the option `once`, stop_when_empty or stop_when_empty_for stops the worker for lack of
 * jobs. */
static bool ran_out_of_jobs(const jobq__policy_input *input)
{
    if (input->hooks.events_pending || (input->hooks.pending && !input->fetch.vetoed))
        return false;
    if (input->limits.once && input->jobs.run == 0 && has_nothing_to_do(input))
        return true;                               /* a single-job run does not wait for a job */
    if (input->limits.stop_when_empty_for_ms == 0) /* no idle period is required */
        return input->limits.stop_when_empty && has_nothing_to_do(input) &&
               !input->fetch.skipped_locked && input->limits.confirm_empty_at_ms == 0;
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
           input->outage.failures == 0 && input->jobs.assigned == 0;
}

/* Whether the worker keeps running for now, even if it reaches max_time or a similar condition.
 * There are two reasons:
 * - It is waiting to rescue jobs, which it may do only after a grace period (core/rescue.h). If
 *   short-lived workers each exited before that, none would rescue the jobs.
 * - An operator has paused it by its id, and a process manager would replace it with a worker that
 *   is not paused. This does not apply to one that is meant to exit when it runs out of jobs. */
static bool ignores_stop_conditions(const jobq__policy_input *input)
{
    const bool exits_when_empty =
        input->limits.once || input->limits.stop_when_empty || input->limits.stop_when_empty_for_ms;

    return input->limits.rescue_delays_exit ||
           (input->control.paused_by_id && !exits_when_empty && !over_max_failures(input));
}

/* Sets out->stop_reason if the worker should begin to shut down. The conditions are tested in order
 * of precedence. */
static void decide_stop(const jobq__policy_input *input, jobq__actions *out)
{
    if (is_stopping(input) || (ignores_stop_conditions(input) && !input->control.restart))
        return;
    if (input->control.restart) {
        out->stop_reason = JOBQ__STOP_RESTART;
    } else if (over_max_jobs(input)) {
        out->stop_reason = JOBQ__STOP_MAX_JOBS;
        out->stop_number = input->jobs.run;
    } else if (over_max_time(input)) {
        out->stop_reason = JOBQ__STOP_MAX_TIME;
        out->stop_number = (input->now_ms - input->limits.started_ms) / 1000;
    } else if (input->limits.recycle_reason && input->jobs.assigned == 0) {
        out->stop_reason = input->limits.recycle_reason;
    } else if (ran_out_of_jobs(input)) {
        out->stop_reason = JOBQ__STOP_EMPTY;
    } else if (input->limits.once && input->jobs.run >= 1 && !waits_for_hooks(input)) {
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

/* ---- decisions ------------------------------------------------------------------------------- */

static int64_t job_limit(const jobq__policy_input *input)
{
    if (input->limits.once)
        return 1;
    return input->limits.max_jobs > 0 ? input->limits.max_jobs : INT64_MAX;
}

/* Returns how many more jobs the worker may reserve before it reaches its job limit. */
static int64_t remaining_jobs(const jobq__policy_input *input)
{
    int64_t max = job_limit(input);
    int64_t used =
        input->jobs.run + input->jobs.assigned + input->jobs.prefetched - input->hooks.unfinished;

    return max > used ? max - used : 0;
}

static int64_t unmet_demand(const jobq__policy_input *input)
{
    return !input->fetch.no_room && input->fetch.demand > input->jobs.prefetched
               ? input->fetch.demand - input->jobs.prefetched
               : 0;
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

    if (!jobq__policy_may_fetch(input) || input->now_ms < input->fetch.rest_until_ms)
        return 0;
    return want < max ? want : max;
}

static int64_t hooks_to_fetch(const jobq__policy_input *input)
{
    int64_t want = unmet_demand(input);

    if (!input->hooks.poll || is_stopping(input) || input->control.paused)
        return 0;
    return want < HOOKS_PER_FETCH ? want : HOOKS_PER_FETCH;
}

static bool has_due_settlements(const jobq__policy_input *input)
{
    return input->jobs.unsettled > input->jobs.postponed ||
           (input->jobs.postponed > 0 && input->now_ms >= input->deadlines.resend_at_ms);
}

static void decide_exchange(const jobq__policy_input *input, jobq__actions *out)
{
    int64_t want = jobs_to_fetch(input), hooks = hooks_to_fetch(input);
    bool fetch = want > 0 && !jobq__policy_queues_are_empty(input);
    bool settle = has_due_settlements(input);
    /* Only an exchange ends an outage, so a busy or paused worker sends an empty one. */
    bool probe = input->outage.failures > 0 && !is_stopping(input);

    if (is_backing_off(input))
        return;

    /* If both kinds of fetches are wanted, they alternate. is_fetching says that the last one was
     * for hooks. */
    out->hooks = hooks > 0 && !(fetch && input->hooks.is_fetching);
    out->exchange = fetch || settle || probe || out->hooks || input->jobs.pending_starts > 0 ||
                    is_due(input, input->deadlines.progress_at_ms);
    if (out->hooks)
        out->want = hooks;
    else if (out->exchange)
        out->want = want;
}

/* Whether to block on the store until it reports a job. That requires an idle child. A job rescued
 * from a dead worker is fetched only for an idle child, so without one the store could keep
 * reporting a job that the fetch does not take, and the loop would spin. While all children are
 * busy, the next result triggers the next fetch instead. */
static bool waits_on_store(const jobq__policy_input *input)
{
    return jobq__policy_queues_are_empty(input) && input->outage.failures == 0 &&
           !has_due_settlements(input) && input->fetch.idle_children > 0 &&
           jobs_to_fetch(input) > 0;
}

/* Whether the worker must poll for control requests. Without assigned jobs, it need not do so while
 * it is stopping, or while it waits on the store, since that wait reports them. */
static bool must_poll_control(const jobq__policy_input *input)
{
    return input->jobs.assigned > 0 || (!is_stopping(input) && !waits_on_store(input));
}

/* Whether the worker must poll to learn that a round is needed. A wait on the store reports that,
 * but a worker whose children are all busy does not wait there, and its schedules would not
 * fire. */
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

static void decide_control(const jobq__policy_input *input, jobq__actions *out)
{
    bool changed = is_due(input, input->control.changed_at_ms);
    bool due = is_due(input, input->control.poll_at_ms) && !out->renew && !out->exchange &&
               must_poll_control(input);

    if (is_backing_off(input) || (is_stopping(input) && input->jobs.assigned == 0))
        return;
    out->control = changed || due;
}

/* Whether the store may still have jobs reserved for this worker. */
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

/* Whether an outage or a lock keeps the worker from storing outcomes. */
static bool cannot_settle(const jobq__policy_input *input)
{
    return input->outage.failures > 0 || input->jobs.postponed > 0;
}

/* Decides whether a stopping worker can exit. If it cannot store its job results, it keeps trying
 * for at least one lease period. If it only has unstarted jobs to return, it tries for
 * REQUEUE_TIMEOUT_MS, because other workers rescue them anyway when its lease expires. */
static void decide_exit(const jobq__policy_input *input, jobq__actions *out)
{
    int64_t idle_ms =
        input->control.idle_since_ms > 0 ? input->now_ms - input->control.idle_since_ms : 0;

    if (!is_stopping(input) || input->jobs.assigned > 0)
        return;
    if (cannot_settle(input) && input->jobs.results > 0)
        out->give_up = may_abandon_results(input) && idle_ms >= input->lease_ms;
    else if (cannot_settle(input))
        out->finished =
            over_max_failures(input) || idle_ms >= REQUEUE_TIMEOUT_MS || !has_reservations(input);
    else
        out->finished = input->jobs.unsettled == 0 && input->jobs.prefetched == 0;
    if (out->give_up)
        out->exit_code = 1;
}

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

/* Limits the wait to the time when the next store call is due. */
static void wake_for_store_calls(const jobq__policy_input *input, int64_t *wait)
{
    if (is_backing_off(input))
        wake_by(wait, input, input->outage.retry_at_ms);
    if (!is_backing_off(input) || input->outage.renewable)
        wake_by(wait, input, input->deadlines.renew_at_ms);
    if (is_backing_off(input))
        return;
    if (!is_stopping(input)) {
        wake_by(wait, input, input->deadlines.maintain_at_ms);
        wake_by(wait, input, input->hooks.poll_at_ms);
        wake_by(wait, input, input->deadlines.round_at_ms);
    }
    if (!is_stopping(input) || input->jobs.assigned > 0)
        wake_by(wait, input, input->control.changed_at_ms);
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
    if (input->jobs.results > 0 && !may_abandon_results(input))
        return;
    if (is_stopping(input) && cannot_settle(input) && input->control.idle_since_ms > 0)
        wake_by(wait, input,
                input->control.idle_since_ms +
                    (input->jobs.results > 0 ? input->lease_ms : REQUEUE_TIMEOUT_MS));
}

/* Limits the wait to the next time-based stop condition or the end of a pause. */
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
    if (input->limits.stop_when_empty_for_ms > 0 && input->limits.empty_since_ms > 0)
        wake_by(wait, input, input->limits.empty_since_ms + input->limits.stop_when_empty_for_ms);
}

static void decide_wait(const jobq__policy_input *input, jobq__actions *out)
{
    int64_t wait = input->jobs.assigned > 0 || input->jobs.prefetched > 0 ? MAX_ACTIVE_WAIT_MS
                                                                          : MAX_IDLE_WAIT_MS;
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

void jobq__policy_decide_actions(const jobq__policy_input *input, jobq__actions *out)
{
    const bool backing_off = is_backing_off(input);

    *out = (jobq__actions){0};
    out->renew =
        input->now_ms >= input->deadlines.renew_at_ms && (!backing_off || input->outage.renewable);
    out->maintain =
        !is_stopping(input) && is_due(input, input->deadlines.maintain_at_ms) && !backing_off;
    out->flush_metrics = is_due(input, input->deadlines.metrics_at_ms) && !backing_off;
    out->requeue = (is_stopping(input) || input->control.paused) &&
                   (input->jobs.prefetched > 0 || input->jobs.assigned > 0);

    decide_stop(input, out);
    decide_exchange(input, out);
    decide_coordination(input, out);
    decide_control(input, out);
    decide_exit(input, out);
    decide_wait(input, out);
}

/* `unit` is a random number from 0 to 1, which takes off up to half of the delay. */
int64_t jobq__outage_backoff_ms(int64_t failures, double unit)
{
    const int64_t longest_ms = failures <= 1 ? BACKOFF_FIRST_MS : BACKOFF_MAX_MS;

    return longest_ms - (int64_t)((double)longest_ms / 2 * unit);
}
