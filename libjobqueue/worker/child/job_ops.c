/* SPDX-License-Identifier: MIT
 *
 * Several calls check for two kinds of caller that do not own the run entry: a job that has ended,
 * whose delivery_of() is 0, and a process that the handler has forked.
 */
#include <string.h>

#include "util/clock.h"
#include "util/str.h"
#include "worker/child/attempt.h"
#include "worker/common/handlers.h"

/* Saves the job's error for the dispatcher to use if this process dies. The slot has room for one
 * error, and concurrent jobs may call this from several threads. */
static void save_error_in_slot(const jobq_job *job)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    jobq__slot *slot = child_of(job)->slot;
    jobq__buf error = {0};

    jobq__job_error_write(&error, &job->job_error);
    pthread_mutex_lock(&lock);
    atomic_store(&slot->recorded_error_delivery, 0); /* invalid while it is overwritten */
    if (error.n > 0 && error.n <= sizeof(slot->recorded_error)) {
        memcpy(slot->recorded_error, error.p, error.n);
        atomic_store(&slot->recorded_error_n, (uint32_t)error.n);
        atomic_store(&slot->recorded_error_delivery, delivery_of(job));
    }
    pthread_mutex_unlock(&lock);
    jobq__buf_free(&error);
}

/* Saves an outcome that is known before the handler returns, for the dispatcher to use if this
 * process dies first. */
static void record_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq__run *run = run_of(job);

    if (jobq__worker_is_forked(job->owner))
        return;
    if (!jobq__job_error_is_empty(&job->job_error))
        save_error_in_slot(job);
    run->recorded_cause = job->cause;
    atomic_store(&run->recorded_outcome, outcome);
    atomic_store(&run->recorded_delay_ms, delay_ms);
    atomic_store(&run->recorded_delivery, delivery_of(job));
}

/* Lets the dispatcher retry the job correctly if this child dies in a step. job->unstored_step is
 * empty if the store has a record of the step. Otherwise operators can see the step only in the
 * worker's status.
 */
static void publish_step(const jobq_job *job, jobq__run *run)
{
    if (job->has_reset_counters)
        atomic_store(&run->reset_counters_delivery, delivery_of(job));
    if (job->running_step) {
        jobq__format(run->running_step, sizeof(run->running_step), "%s", job->running_step);
        jobq__slot_write_step(run, job->unstored_step);
    }
    run->step_timeout_ms = job->policy.timeout_ms;
    run->step_backoff_ms = job->step_backoff_ms;
    atomic_store(&run->step_delivery, job->running_step ? delivery_of(job) : 0);
}

/* Gives the master a new deadline, or 0 for none. This is called whenever a step starts or ends, so
 * it also publishes the step. It does not check who owns the run entry: the caller must be the
 * running job, in the child itself. */
static void reset_timeout(jobq_job *job)
{
    jobq__run *run = run_of(job);
    const int64_t timeout_ms = job->policy.timeout_ms;

    publish_step(job, run);
    atomic_store(&run->deadline_ms, timeout_ms ? job->timeout_reset_mono_ms + timeout_ms : 0);
    jobq__child_wake_master(job->owner);
}

static bool is_lease_lost(const jobq_job *job)
{
    const uint64_t delivery_number = delivery_of(job);

    return delivery_number &&
           jobq__slot_is_marked(child_of(job)->slot, delivery_number, JOBQ__MARK_LOST);
}

static bool is_job_cancelled(const jobq_job *job)
{
    const uint64_t delivery_number = delivery_of(job);

    return delivery_number &&
           jobq__slot_is_marked(child_of(job)->slot, delivery_number, JOBQ__MARK_CANCELLED);
}

/* The dispatcher renews the lease, so a request to extend it needs only this check. */
static int check_lease(jobq_job *job)
{
    if (check_not_forked(job) < 0)
        return JOBQ_EFORKED;
    return is_lease_lost(job) ? jobq__job_lease_lost_error(job) : 0;
}

static int report_progress(jobq_job *job)
{
    const int rc = check_lease(job);

    return rc < 0 ? rc : jobq__child_progress(job);
}

/* Returns the job's log buffer, emptied on first use, or NULL if the job can no longer log. */
static jobq__log_ring *open_log(jobq_job *job)
{
    if (jobq__worker_is_forked(job->owner) || !delivery_of(job))
        return NULL;
    if (atomic_load(&run_of(job)->log_delivery) != delivery_of(job)) {
        atomic_store(&log_of(job)->byte_count, 0);
        atomic_store(&log_of(job)->line_count, 0);
        atomic_store(&run_of(job)->log_delivery, delivery_of(job));
    }
    return log_of(job);
}

/* The store checks the lease itself when the job uses it. */
static int acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    if (check_not_forked(job) < 0)
        return JOBQ_EFORKED;
    return jobq__child_acquire_store(job, access);
}

/* A request for a done statement is published before the application can execute it. Otherwise the
 * dispatcher could find that the job is no longer reserved and mistake that for a lost lease. */
static void release_store(jobq_job *job, jobq__job_store_access *access, bool for_done)
{
    jobq__child_release_store(job);
    if (for_done && access->result == 0)
        atomic_store(&run_of(job)->done_statement_delivery, delivery_of(job));
}

static bool is_job_stopping(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    return atomic_load(&worker->shared.control_block->stop) != JOBQ__SHUTDOWN_NONE;
}

/* Consumes the interrupt that the master has sent to this job, and confirms it. */
static int receive_interrupt(jobq_job *job)
{
    jobq__run *run = run_of(job);
    const uint64_t delivery_number = delivery_of(job);

    if (!delivery_number || jobq__worker_is_forked(job->owner))
        return JOBQ_INTERRUPT_NONE;
    if (atomic_load(&run->delivery_number) != delivery_number ||
        atomic_load(&run->interrupt_sent_to) != delivery_number)
        return JOBQ_INTERRUPT_NONE; /* a late signal for an earlier job */
    if (atomic_load(&run->interrupt_received_by) == delivery_number)
        return JOBQ_INTERRUPT_NONE; /* an interrupt is received only once */

    atomic_store(&run->interrupt_received_ms, jobq__clock_mono_ms());
    atomic_store(&run->interrupt_received_by, delivery_number);
    return (int)atomic_load(&run->interrupt_kind);
}

static int peek_interrupt(const jobq_job *job)
{
    const jobq__run *run = run_of(job);
    const uint64_t delivery_number = delivery_of(job);

    return delivery_number && atomic_load(&run->interrupt_sent_to) == delivery_number
               ? (int)atomic_load(&run->interrupt_kind)
               : JOBQ_INTERRUPT_NONE;
}

const jobq__job_ops jobq__child_job_ops = {
    .settle = jobq__child_settle,
    .record_outcome = record_outcome,
    .extend = check_lease,
    .reset_timeout = reset_timeout,
    .is_lost = is_lease_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = receive_interrupt,
    .peek_interrupt = peek_interrupt,
    .may_retry = jobq__worker_may_retry,
    .progress = report_progress,
    .open_log = open_log,
    .acquire_store = acquire_store,
    .release_store = release_store,
};
