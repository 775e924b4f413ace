/* SPDX-License-Identifier: MIT
 *
 * The loop cannot run during a handler, so the handler's calls use the store themselves. The
 * application may still hold a job after it has ended (state->current is NULL) or the worker has
 * finished (state_of() is NULL), so they check both.
 */
#include "util/clock.h"
#include "util/error.h"
#include "worker/common/handlers.h"
#include "worker/inline/job.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/progress.h"

/* ---- leases, cancellation and progress ------------------------------------------------------- */

static bool is_lease_lost(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    return state && state->current &&
           (state->current->lost || jobq__heartbeat_lost_lease(state->heartbeat));
}

static int extend_job(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (is_lease_lost(job))
        return jobq__job_lease_lost_error(job);

    rc = jobq__heartbeat_send(state->scheduler, jobq__inline_lease(state->scheduler, &job->policy),
                              state->current);
    if (is_lease_lost(job)) /* the renewal has just revealed it */
        return jobq__job_lease_lost_error(job);
    if (rc == 0) {
        state->deadline_at_renewal_ms = state->timer.timeout_at_ms;
        jobq__control_poll_cancellations(state->scheduler);
    }
    return rc;
}

/* Polling continues after an ordinary cancellation, because it may become a hard one. */
static void poll_cancellation(const struct jobq__inline *state)
{
    if (!state->current->lost && state->current->cancel != JOBQ_CANCEL_HARD)
        jobq__control_poll_cancellations(state->scheduler);
}

static bool is_job_cancelled(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state || !state->current)
        return false;
    poll_cancellation(state);
    return state->current->cancel != JOBQ_CANCEL_NONE;
}

/* Of the store's errors, only a lost lease is reported to the handler. */
static int report_progress(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int rc = check_current(job);

    if (rc < 0)
        return rc;
    if (is_lease_lost(job))
        return jobq__job_lease_lost_error(job);
    jobq__job_encode_result(job, /* with_result */ false, &state->result_data);
    if (state->result_data.n > 0)
        jobq__progress_record(state->scheduler, state->current, state->result_data.p,
                              state->result_data.n);
    rc = jobq__progress_flush(state->scheduler, state->current);
    jobq__error_clear();
    return rc == JOBQ_ELEASE ? jobq__job_lease_lost_error(job) : 0;
}

static int acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    struct jobq__inline *state = state_of(job);
    const int rc = check_current(job);

    if (rc < 0)
        return rc;
    access->store = state->scheduler->store;
    access->worker = state->scheduler->id;
    access->lease_ms = state->scheduler->settings->lease_ms;
    return 0;
}

static void release_store(jobq_job *job, jobq__job_store_access *access, bool for_done_statement)
{
    struct jobq__inline *state = state_of(job);

    if (for_done_statement && access->result == 0)
        state->current->has_done_statement = true;
}

/* ---- the operations for shutdowns and timeouts ----------------------------------------------- */

static bool is_job_stopping(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state)
        return true;
    jobq__inline_handle_signals(state);
    return atomic_load(&state->scheduler->control_block->stop) != JOBQ__SHUTDOWN_NONE;
}

static bool is_stop_due(const struct jobq__inline *state, int64_t now_ms)
{
    return state->current->cancel == JOBQ_CANCEL_HARD ||
           atomic_load(&state->scheduler->control_block->stop) == JOBQ__SHUTDOWN_HARD ||
           (state->timer.stop_at_ms > 0 && now_ms >= state->timer.stop_at_ms);
}

static void record_interruption_by_shutdown(const struct jobq__inline *state)
{
    if (atomic_load(&state->scheduler->control_block->stop) != JOBQ__SHUTDOWN_HARD)
        jobq__scheduler_count(state->scheduler, JOBQ__COUNT_DRAIN_EXPIRED, 1);
    jobq__inline_stop_interrupted(state, JOBQ__STOP_NONE); /* the shutdown already has a reason */
}

/* Returns the JOBQ_INTERRUPT_* that is due, or NONE. A job receives each kind only once. */
static int receive_interrupt(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    int64_t now_ms = jobq__clock_mono_ms();
    int kind = JOBQ_INTERRUPT_NONE;

    if (!state || !state->current)
        return kind;
    jobq__inline_handle_signals(state);
    poll_cancellation(state);
    if (!state->timer.stop_received && is_stop_due(state, now_ms)) {
        state->timer.stop_received = true;
        if (state->current->cancel != JOBQ_CANCEL_HARD)
            record_interruption_by_shutdown(state);
        kind = JOBQ_INTERRUPT_STOP;
    } else if (!state->timer.timeout_received && state->timer.timeout_at_ms > 0 &&
               now_ms >= state->timer.timeout_at_ms) {
        state->timer.timeout_received = true;
        kind = JOBQ_INTERRUPT_TIMEOUT;
    }
    if (kind != JOBQ_INTERRUPT_NONE)
        jobq__inline_timer_set(&state->timer, jobq__inline_timer_due_ms(&state->timer));
    return kind;
}

static int peek_interrupt(const jobq_job *job)
{
    struct jobq__inline *state = state_of(job);

    if (!state || !state->current)
        return JOBQ_INTERRUPT_NONE;
    if (state->timer.timeout_received)
        return JOBQ_INTERRUPT_TIMEOUT;
    if (state->timer.stop_received)
        return JOBQ_INTERRUPT_STOP;
    /* Past the deadline, the job counts as timed out even if it never received the interrupt
     * through receive_interrupt, because the timer's signal may still have aborted a system call
     * in the handler. */
    if (state->timer.exists && state->timer.timeout_at_ms > 0 &&
        jobq__clock_mono_ms() >= state->timer.timeout_at_ms)
        return JOBQ_INTERRUPT_TIMEOUT;
    return JOBQ_INTERRUPT_NONE;
}

/* ---- restarting the timeout after a step ----------------------------------------------------- */

/* Each stored step gives the job its full timeout and all of its tries again, so the timer and the
 * lease must follow. */

static void copy_step_state(jobq__delivery *delivery, const jobq_job *job)
{
    if (job->has_reset_counters)
        jobq__retry_reset_counters(&delivery->counters);
    delivery->in_step = job->running_step != NULL;
    delivery->policy.has_attachments |= job->steps != NULL; /* steps are stored as attachments */
}

/* Renewing the lease after every short step would waste store calls, so the timeout may use up a
 * third of the lease's margin first. With lease_ms of 30 s, a timeout that moves from second 60 to
 * 65 needs no renewal, but one that moves on to 71 does. */
static bool needs_longer_lease(const struct jobq__inline *state)
{
    return state->timer.timeout_at_ms - state->deadline_at_renewal_ms >
           state->scheduler->settings->lease_ms / 3;
}

static void reset_timeout(jobq_job *job)
{
    struct jobq__inline *state = state_of(job);
    jobq__delivery *delivery = state->current->delivery;
    const int64_t timeout_ms = job->policy.timeout_ms;

    copy_step_state(delivery, job);
    state->timer.timeout_at_ms = timeout_ms ? job->timeout_reset_mono_ms + timeout_ms : 0;
    jobq__inline_ensure_heartbeat(state, delivery);
    jobq__inline_timer_set(&state->timer, jobq__inline_timer_due_ms(&state->timer));
    if (!state->heartbeat && needs_longer_lease(state))
        extend_job(job);
    jobq__error_clear();
}

const jobq__job_ops jobq__inline_job_ops = {
    .settle = jobq__inline_settle,
    .extend = extend_job,
    .reset_timeout = reset_timeout,
    .is_lost = is_lease_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = receive_interrupt,
    .peek_interrupt = peek_interrupt,
    .may_retry = jobq__worker_may_retry,
    .progress = report_progress,
    .acquire_store = acquire_store,
    .release_store = release_store,
};
