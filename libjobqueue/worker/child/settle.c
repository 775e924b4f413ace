/* SPDX-License-Identifier: MIT
 *
 * Reports how a job's handler has ended.
 */
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/error.h"
#include "worker/child/attempt.h"
#include "worker/common/handlers.h"

enum { PAYLOAD_RETAINED_MAX = 65536 }; /* a buffer up to this size is kept for the next job */

static void release_attempt(struct jobq__child *child, jobq__child_attempt *attempt)
{
    attempt->delivery_number = 0;
    child->running--;
    if (attempt->payload.n > PAYLOAD_RETAINED_MAX) /* bounds memory use at high concurrency */
        jobq__buf_free(&attempt->payload);
}

/* The dispatcher frees space only after it has stored the results, so this wait can last as long as
 * a store outage. Returns NULL if the worker is exiting and will store no more results. */
static void *wait_for_ring_space(const jobq_worker *worker, size_t n)
{
    jobq__slot *slot = worker->child->slot;

    for (;;) {
        uint32_t seen_wakeups = atomic_load(&slot->wakeup);
        void *buffer = jobq__ring_reserve(&slot->results, jobq__slot_base(slot), n);

        if (buffer || !jobq__child_wait_for_dispatcher(worker, seen_wakeups))
            return buffer;
    }
}

/* The log is left out for a successful job that the store will not keep. */
static void write_result(const jobq_job *job, jobq__result_message *result)
{
    const jobq_worker *worker = job->owner;
    const bool has_log = atomic_load(&run_of(job)->log_delivery) == result->delivery_number &&
                         (result->outcome != JOBQ_OUTCOME_DONE || jobq_job_is_kept(job));
    char text[JOBQ__JOB_LOG_MAX];
    const jobq__job_log log = has_log ? jobq__log_ring_read(log_of(job), text) : (jobq__job_log){0};
    struct jobq__child *child = worker->child;
    const size_t inline_result_n = result->result_in_overflow ? 0 : result->result_n;
    const size_t detail_offset = sizeof(*result) + result->job_error_n + inline_result_n;
    const size_t n = detail_offset + job->step_detail.n + log.text.n;
    char *buffer = wait_for_ring_space(worker, n);

    if (!buffer)
        return;
    result->step_detail_n = (uint8_t)job->step_detail.n;
    result->log_n = (uint32_t)log.text.n;
    result->log_dropped = log.dropped;
    memcpy(buffer, result, sizeof(*result));
    if (result->job_error_n)
        memcpy(buffer + sizeof(*result), child->job_error.p, result->job_error_n);
    if (inline_result_n)
        memcpy(buffer + sizeof(*result) + result->job_error_n, child->result_data.p,
               inline_result_n);
    if (job->step_detail.n)
        memcpy(buffer + detail_offset, job->step_detail.p, job->step_detail.n);
    memcpy(buffer + n - log.text.n, text, log.text.n);
    jobq__ring_publish(&child->slot->results, n);
}

/* Returns whether the job may have left the process in an unknown state. */
static bool recycle_if_unsafe(jobq_worker *worker, const jobq_job *job)
{
    const struct jobq__child *child = worker->child;

    if (jobq__worker_needs_restart(job)) {
        worker->interrupted = true; /* the exit must not commit an open transaction */
        atomic_store(&child->slot->interrupted, 1); /* the master must kill our subprocesses */
        jobq__child_recycle(worker, "a job was interrupted");
        return true;
    }
    if (job->handler_outcome == JOBQ_OUTCOME_CLEANUP_FAILED) {
        jobq__child_recycle(worker, "a deferred cleanup failed");
        return true;
    }
    return false;
}

enum { OUTPUT_POLL_US = 100, OUTPUT_POLLS = 10000 };

/* With JSON output, the master reads this child's stdout from a pipe and labels it with
 * output_job_id. This waits, for about a second at most, until the pipe is empty, so that no output
 * gets the id of the next job. */
static void wait_until_output_is_read(jobq__slot *slot)
{
    for (int i = 0; i < OUTPUT_POLLS; i++) {
        int unread_bytes = 0;

        if (ioctl(STDOUT_FILENO, FIONREAD, &unread_bytes) != 0 || unread_bytes <= 0)
            break;
        usleep(OUTPUT_POLL_US);
    }
    slot->output_job_id[0] = '\0';
}

static void describe_attempt(const jobq_job *job, uint64_t delivery_number,
                             jobq__result_message *result)
{
    result->cause = job->cause;
    result->has_reset_counters = job->has_reset_counters;
    result->in_step = job->running_step != NULL;
    result->has_done_statement =
        atomic_load(&run_of(job)->done_statement_delivery) == delivery_number;
}

/* Usage is measured for the whole process, so it is known only for a job that ran alone. */
static void account_for_run(const jobq_job *job, int64_t now_us, jobq__result_message *result)
{
    const struct jobq__child *child = child_of(job);

    result->ran_us = now_us - attempt_of(job)->started_us;
    if (child->exclusive)
        result->usage = jobq__usage_end(&child->slot->meter, now_us);
    if (!is_failure_hook(job))
        atomic_fetch_add(&child->slot->jobs_run, 1);
}

static void encode_error_and_data(jobq_job *job, jobq_outcome outcome, jobq__result_message *result)
{
    jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;

    if (!jobq__job_error_is_empty(&job->job_error)) {
        jobq__job_error_write(&child->job_error, &job->job_error);
        result->job_error_n = (uint32_t)child->job_error.n;
    }
    if (jobq__job_has_stored_result(job) && outcome == JOBQ_OUTCOME_DONE && jobq_job_is_kept(job))
        jobq__child_encode_result(worker, job, result);
    else if (jobq__job_revision(job, outcome).p)
        jobq__child_encode_revision(worker, job, result);
}

/* The order matters. The run entry is cleared first, so that the master can no longer kill the
 * child for this job's timeout. Recycling is decided before the dispatcher sees the result. The
 * delivery is marked as ended only when its result is in the ring. */
int jobq__child_settle(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;
    jobq__slot *slot = child->slot;
    const uint64_t delivery_number = delivery_of(job);
    const int64_t now_us = jobq__clock_mono_us();
    jobq__result_message result = {.delivery_number = delivery_number,
                                   .outcome = outcome,
                                   .delay_ms = delay_ms,
                                   .ran_us = -1, /* stays so if the handler never started */
                                   .ended_mono_ms = now_us / 1000};

    if (check_not_forked(job) < 0)
        return JOBQ_EFORKED;
    if (!delivery_number)
        return jobq__error_set(JOBQ_EINVAL, "job %s is already settled", job->id);

    atomic_store(&run_of(job)->delivery_number, 0);
    describe_attempt(job, delivery_number, &result);
    if (jobq__outcome_was_started(outcome))
        account_for_run(job, now_us, &result);

    /* after_exit makes the dispatcher store the outcome only once this process is gone, so that a
     * retry cannot overlap with what the job has left running. */
    result.after_exit = recycle_if_unsafe(worker, job);
    jobq__child_restore_stdio(worker);
    jobq__child_recycle_if_at_limit(worker, result.ended_mono_ms);

    encode_error_and_data(job, outcome, &result);
    write_result(job, &result);
    jobq__slot_end(slot, delivery_number);
    release_attempt(child, attempt_of(job));
    jobq__child_wake_dispatcher(worker);
    if (slot->output_job_id[0])
        wait_until_output_is_read(slot);
    return 0;
}
