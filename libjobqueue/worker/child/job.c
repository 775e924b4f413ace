/* SPDX-License-Identifier: MIT
 *
 * A job in a child process, from its message to its result.
 *
 * Most jobs are exclusive: they run alone, at index 0. Async jobs can run concurrently, and each
 * takes the first free index (job->concurrency_slot). It selects both the child's private `attempt`
 * and the shared run entry.
 */
#include <string.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/child/attempt.h"
#include "worker/common/decode.h"
#include "worker/common/hook_run.h"
#include "worker/common/signals.h"

bool jobq__child_can_start(const struct jobq__child *child, const jobq__job_message *message)
{
    return child->running == 0 ||
           (!child->exclusive && message->concurrency > 1 &&
            child->running < child->slot->concurrency && child->running < message->concurrency);
}

/* Counts the job as running and returns the first free index. */
static uint32_t allocate_attempt(struct jobq__child *child, const jobq__job_message *message)
{
    uint32_t i = 0;

    while (child->attempts[i].delivery_number)
        i++;
    if (i >= atomic_load_explicit(&child->slot->runs_used, memory_order_relaxed))
        atomic_store(&child->slot->runs_used, i + 1);
    child->exclusive = message->concurrency <= 1;
    child->running++;
    return i;
}

void jobq__child_release_message(struct jobq__child *child)
{
    if (!child->has_message)
        return;
    child->has_message = false;
    if (child->message_has_overflow)
        jobq__slot_release_body(child->slot, child->overflow);
    jobq__ring_release(&child->slot->jobs, child->cursor);
}

static int fail_out_of_memory(jobq_worker *worker)
{
    static const char text[] = "out of memory while receiving a job";

    jobq__child_recycle_with_error(worker, text, sizeof(text) - 1);
    return jobq__error_nomem();
}

enum { SIGNAL_RESET_INTERVAL_US = 5000 };

/* Undoes earlier jobs' changes to signal handlers, at most once per interval, because that takes
 * longer than a short job. This is only a fallback: a language binding that notices such a change
 * calls jobq_worker_reset_signals at once. */
static void reset_signal_handlers(struct jobq__child *child, int64_t now_us)
{
    if (child->running > 1 || now_us - child->handlers_reset_us < SIGNAL_RESET_INTERVAL_US)
        return;
    child->handlers_reset_us = now_us;
    jobq__signals_reset_handlers(/* all */ false);
}

/* The first attempt uses the job that is embedded in the worker, to save an allocation. */
static jobq_job *get_or_create_job(jobq_worker *worker, uint32_t i)
{
    jobq__child_attempt *attempt = &worker->child->attempts[i];

    if (!attempt->job)
        attempt->job = i == 0 ? &worker->job : jobq__zalloc(sizeof(*attempt->job));
    return attempt->job;
}

/* Returns false if memory runs out. A concurrent job gets a copy of its payload, and its message is
 * released so that the next one can be read. */
static bool fill_attempt(jobq_worker *worker, const jobq__job_message *message, uint32_t i,
                         int64_t now_ms)
{
    struct jobq__child *child = worker->child;
    const bool is_concurrent = message->concurrency > 1;
    jobq__buf *payload_copy = is_concurrent ? &child->attempts[i].payload : NULL;
    jobq_job *job = get_or_create_job(worker, i);

    if (!job || !jobq__decode_job(message, child->overflow, payload_copy, job))
        return false;
    job->ops = &jobq__child_job_ops;
    job->owner = worker;
    job->concurrency_slot = i;
    job->max_result = worker->queue->conf->s.max_payload;
    job->started_mono_ms = now_ms;
    /* With JSON logs, the master labels what this child prints with the job's id. That is possible
     * only for a job that runs alone. */
    if (child->slot->has_json_output && child->exclusive && !is_failure_hook(job))
        memcpy(child->slot->output_job_id, job->id, sizeof(job->id));
    if (is_concurrent)
        jobq__child_release_message(child);
    return true;
}

int jobq__child_open_job(jobq_worker *worker, const jobq__job_message *message, jobq_job **job_out)
{
    struct jobq__child *child = worker->child;
    const uint32_t i = allocate_attempt(child, message);
    jobq__run *run = jobq__slot_run(child->slot, i);
    const int64_t now_us = jobq__clock_mono_us(), now_ms = now_us / 1000;
    /* These three are copied, because fill_attempt may release the message. */
    const int64_t timeout_ms = message->policy.timeout_ms;
    const uint64_t delivery_number = message->delivery_number;
    const uint64_t dead_job_size = message->dead_job_n;

    if (!message->policy.unresolved)
        jobq__loop_job_started(worker);
    child->attempts[i].delivery_number = delivery_number;
    child->attempts[i].started_us = now_us;
    if (child->exclusive)
        jobq__usage_begin(&child->slot->meter, now_us);

    atomic_store(&run->started_ms, now_ms);
    atomic_store(&run->deadline_ms, timeout_ms ? now_ms + timeout_ms : 0);
    atomic_store(&run->grace_ms, message->policy.timeout_grace_ms);
    reset_signal_handlers(child, now_us);
    jobq__child_announce_job_limit(worker);

    if (!fill_attempt(worker, message, i, now_ms))
        return fail_out_of_memory(worker);
    atomic_store(&run->delivery_number, delivery_number); /* last, as it makes the entry valid */
    if (timeout_ms || worker->run_conf->s.max_memory_mb)
        jobq__child_wake_master(worker); /* it enforces both limits */
    *job_out = child->attempts[i].job;
    return is_failure_hook(*job_out) ? jobq__hook_open(worker, *job_out, dead_job_size)
                                     : JOBQ_STEP_JOB;
}

int jobq__child_open_event(jobq_worker *worker, const jobq__job_message *message,
                           jobq_event **event_out)
{
    const int rc = jobq__decode_event(message, /* copy */ NULL, &worker->child->event_job,
                                      &worker->child->event);

    *event_out = &worker->child->event;
    return rc < 0 ? fail_out_of_memory(worker) : rc;
}
