/* SPDX-License-Identifier: MIT
 *
 * Decodes jobs and events from a child's job ring, implements the operations on a running job, and
 * writes its result to the result ring.
 */
#include "worker/child/child.h"

#include <string.h>
#include <unistd.h>

#include "core/job/failure_hook.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork_generation.h"
#include "worker/common/subprocess.h"

enum { FULL_POLL_MS = 20, KEPT_MAX = 65536 };

/* ---- one job --------------------------------------------------------------------------------- */

static bool is_own_process(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    return worker->stamp == jobq__fork_generation();
}

static bool is_hook(const jobq_job *job)
{
    return jobq__queue_is_internal(job->queue);
}

static jobq__child_attempt *attempt_of(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    return &worker->child->attempts[job->concurrency_slot];
}

static uint64_t number_of(const jobq_job *job)
{
    return attempt_of(job)->number;
}

static jobq__run *run_of(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    return jobq__slot_run(worker->child->slot, job->concurrency_slot);
}

/* ---- running and settling -------------------------------------------------------------------- */

bool jobq__child_can_start(const struct jobq__child *child, const jobq__job_message *m)
{
    return child->running == 0 ||
           (!child->exclusive && m->concurrency > 1 && child->running < child->slot->concurrency &&
            child->running < m->concurrency);
}

/* Returns the first free entry, which is always 0 for an exclusive job. */
static uint32_t allocate_attempt(struct jobq__child *child, const jobq__job_message *m)
{
    uint32_t i = 0;

    while (child->attempts[i].number)
        i++;
    if (i >= atomic_load_explicit(&child->slot->used, memory_order_relaxed))
        atomic_store(&child->slot->used, i + 1);
    child->exclusive = m->concurrency <= 1;
    child->running++;
    return i;
}

static void release_attempt(struct jobq__child *child, jobq__child_attempt *attempt)
{
    attempt->number = 0;
    child->running--;
    if (attempt->kept.n > KEPT_MAX) /* bounds memory use at high concurrency */
        jobq__buf_free(&attempt->kept);
}

/* The ring can stay full throughout a store outage. Returns NULL if the worker has given up. */
static void *wait_for_ring_space(const jobq_worker *worker, size_t n)
{
    jobq__slot *slot = worker->child->slot;

    for (;;) {
        uint32_t seen = atomic_load(&slot->wakeup);
        void *buffer = jobq__ring_reserve(&slot->results, jobq__slot_base(slot), n);

        if (buffer || atomic_load(&worker->shared.control_block->settled))
            return buffer;
        jobq__child_wake_dispatcher(worker);
        jobq__slot_sleep(slot, seen, FULL_POLL_MS);
        if (getppid() != worker->master_pid)
            _exit(1);
    }
}

static void write_result(const jobq_worker *worker, jobq__result_message *result)
{
    struct jobq__child *child = worker->child;
    const size_t behind = result->result_in_overflow ? 0 : result->result_n;
    const size_t n = sizeof(*result) + result->job_error_n + behind;
    char *buffer = wait_for_ring_space(worker, n);

    if (!buffer)
        return;
    memcpy(buffer, result, sizeof(*result));
    if (result->job_error_n)
        memcpy(buffer + sizeof(*result), child->job_error.p, result->job_error_n);
    if (behind)
        memcpy(buffer + sizeof(*result) + result->job_error_n, child->result_data.p, behind);
    jobq__ring_publish(&child->slot->results, n);
}

static void encode_job_error(struct jobq__child *child, const jobq_job *job,
                             jobq__result_message *result)
{
    if (jobq__job_error_is_empty(&job->job_error))
        return;
    jobq__job_error_write(&child->job_error, &job->job_error);
    result->job_error_n = (uint32_t)child->job_error.n;
}

/* Retires the child if the job may have left it in an unknown state. Returns whether it did. */
static bool retire_if_unsafe(jobq_worker *worker, const jobq_job *job, jobq_outcome outcome)
{
    const struct jobq__child *child = worker->child;

    if (jobq__worker_needs_restart(job, attempt_of(job)->tag, child->last_tag)) {
        worker->interrupted = true;
        atomic_store(&child->slot->interrupted, 1);
        jobq__child_recycle(worker, "a job was interrupted");
        return true;
    }
    if (outcome == JOBQ_OUTCOME_CLEANUP_FAILED)
        jobq__child_recycle(worker, "a deferred cleanup failed");
    return outcome == JOBQ_OUTCOME_CLEANUP_FAILED;
}

/* The order matters. The run entry is cleared first, so that a timeout cannot kill a finished job.
 * The delivery is marked ENDED only after its result has been published. */
static int settle_job(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;
    jobq__slot *slot = child->slot;
    const uint64_t number = number_of(job);
    const int64_t now_us = jobq__clock_mono_us();
    jobq__result_message result = {.delivery = number,
                                   .outcome = jobq__worker_adjust_outcome(worker, job, outcome),
                                   .delay_ms = delay_ms,
                                   .ran_us = -1,
                                   .ended_mono_ms = now_us / 1000};

    if (!is_own_process(job))
        return jobq__error_set(JOBQ_EFORKED, "job %s belongs to the process that took it", job->id);
    if (!number)
        return jobq__error_set(JOBQ_EINVAL, "job %s is settled already", job->id);
    atomic_store(&run_of(job)->number, 0);
    if (attempt_of(job)->uses_connection)
        jobq__child_release_connection(worker, attempt_of(job));
    result.has_done_statement = atomic_load(&run_of(job)->has_done_statement) == number;
    if (jobq__outcome_was_started(outcome)) {
        result.ran_us = now_us - attempt_of(job)->started_us;
        if (!is_hook(job))
            atomic_fetch_add(&slot->jobs_run, 1);
    }
    result.after_exit = retire_if_unsafe(worker, job, outcome);
    jobq__child_check_stdio(worker);
    jobq__child_check_limits(worker, result.ended_mono_ms);
    encode_job_error(child, job, &result);
    if (job->has_progress_or_result && outcome == JOBQ_OUTCOME_DONE && jobq_job_is_kept(job))
        jobq__child_encode_result(worker, job, &result);
    write_result(worker, &result);
    jobq__slot_end(slot, number);
    release_attempt(child, attempt_of(job));
    jobq__child_wake_dispatcher(worker);
    return 0;
}

static void record_outcome(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq__run *run = run_of(job);

    if (!is_own_process(job))
        return;
    atomic_store(&run->recorded_outcome, outcome);
    atomic_store(&run->recorded_delay_ms, delay_ms);
    atomic_store(&run->recorded, number_of(job));
}

static bool is_job_lost(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    const uint64_t number = number_of(job);

    return number && jobq__slot_is_marked(worker->child->slot, number, JOBQ__MARK_LOST);
}

static bool is_job_cancelled(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    const uint64_t number = number_of(job);

    return number && jobq__slot_is_marked(worker->child->slot, number, JOBQ__MARK_CANCELLED);
}

/* The dispatcher renews the lease, so this only checks that it has not been lost. */
static int extend_job(jobq_job *job)
{
    if (!is_own_process(job))
        return jobq__error_set(JOBQ_EFORKED, "job %s belongs to the process that took it", job->id);
    if (is_job_lost(job))
        return jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                       "the lease of job %s is lost", job->id);
    return 0;
}

static int report_progress(jobq_job *job)
{
    const int rc = extend_job(job);

    return rc < 0 ? rc : jobq__child_progress(job);
}

/* The lease is not checked here, because the store checks it with the statement. */
static int acquire_store(jobq_job *job, jobq__job_store_access *r, bool for_done)
{
    (void)for_done;
    if (!is_own_process(job))
        return jobq__error_set(JOBQ_EFORKED, "job %s belongs to the process that took it", job->id);
    return jobq__child_acquire_store(job, r);
}

/* The dispatcher must know of a done statement before the application can execute it. */
static void release_store(jobq_job *job, jobq__job_store_access *r, bool for_done)
{
    if (for_done && r->result == 0)
        atomic_store(&run_of(job)->has_done_statement, number_of(job));
    jobq__child_release_store(job);
}

static bool is_job_stopping(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;

    return atomic_load(&worker->shared.control_block->stop) != JOBQ__GO;
}

static int take_interrupt(jobq_job *job)
{
    jobq__run *run = run_of(job);
    const uint64_t number = number_of(job);

    if (!number || !is_own_process(job) || atomic_load(&run->number) != number ||
        atomic_load(&run->soft_stop) != number || atomic_load(&run->delivered) == number)
        return JOBQ_INTERRUPT_NONE;
    atomic_store(&run->delivered_at_ms, jobq__clock_mono_ms());
    atomic_store(&run->delivered, number);
    return (int)atomic_load(&run->soft_kind);
}

static int get_interruption(const jobq_job *job)
{
    const jobq__run *run = run_of(job);
    const uint64_t number = number_of(job);

    return number && atomic_load(&run->soft_stop) == number ? (int)atomic_load(&run->soft_kind)
                                                            : JOBQ_INTERRUPT_NONE;
}

static const jobq__job_ops job_ops = {
    .settle = settle_job,
    .record_outcome = record_outcome,
    .extend = extend_job,
    .is_lost = is_job_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = take_interrupt,
    .interruption = get_interruption,
    .progress = report_progress,
    .acquire_store = acquire_store,
    .release_store = release_store,
};

/* ---- messages -------------------------------------------------------------------------------- */

/* A copy in the arena, NUL-terminated. */
static bool keep_text(jobq__arena *arena, jobq_slice from, jobq_slice *out)
{
    out->p = jobq__arena_copy(arena, from.p, from.n);
    out->n = from.n;
    return out->p != NULL;
}

/* Copies the header and body out of the ring, which other jobs use while this one runs. */
static bool keep_bytes(jobq__buf *kept, jobq_job *job)
{
    const size_t header_n = job->header_bytes.n, body_n = job->body.n;

    jobq__buf_reset(kept);
    jobq__buf_add(kept, job->header_bytes.p, header_n);
    jobq__buf_add(kept, job->body.p, body_n);
    if (kept->failed || !jobq__buf_reserve(kept, 1))
        return false;
    job->header_bytes = jobq__slice(kept->p, header_n);
    job->body = jobq__slice(kept->p + header_n, body_n);
    return true;
}

/* Without `kept`, the header and body point into shared memory and are valid until the next
 * step. */
static bool fill_job(jobq_job *job, const jobq__job_message *m, const char **texts,
                     const char *overflow, jobq__buf *kept)
{
    jobq_slice id = jobq__message_text(texts, m->id_n),
               queue = jobq__message_text(texts, m->queue_n),
               name = jobq__message_text(texts, m->name_n);

    jobq__job_reset(job);
    job->header_bytes = jobq__message_text(texts, m->header_n);
    job->body =
        jobq__slice(m->body_in_overflow ? overflow : *texts + m->event_n + m->data_n, m->body_n);
    if (kept && !keep_bytes(kept, job))
        return false;
    if (id.n >= sizeof(job->id) || !keep_text(&job->arena, queue, &job->queue) ||
        !keep_text(&job->arena, name, &job->name))
        return false;
    memcpy(job->id, id.p, id.n);
    job->id[id.n] = '\0';
    job->counters = m->counters;
    job->fence = m->fence;
    job->enqueued_at_ms = m->enqueued_at_ms;
    job->deadline_base_ms = m->deadline_base_ms;
    job->delivered_at_ms = m->taken_at_ms;
    job->delivered_mono_ms = m->taken_mono_ms;
    job->token = m->token;
    job->version = m->version;
    job->priority = m->priority;
    job->policy = m->policy;
    job->header_error = jobq__envelope_read(job->header_bytes, &job->arena, &job->header);
    return job->header_error != JOBQ_ENOMEM;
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

static int fail_memory(jobq_worker *worker)
{
    static const char text[] = "out of memory while taking a job";

    jobq__child_retire(worker, text, sizeof(text) - 1);
    return jobq__error_nomem();
}

enum { ARMED_US = 5000, BACKLOG_BYTES = 1024 };

/* Reinstalling the signal handler takes two system calls, so it is rate-limited while the ring has
 * a backlog. */
static void rearm(struct jobq__child *child, int64_t now_us)
{
    if (now_us - child->armed_us < ARMED_US &&
        atomic_load(&child->slot->jobs.head) - child->cursor > BACKLOG_BYTES)
        return;
    child->armed_us = now_us;
    jobq__signals_rearm();
}

static jobq_job *job_of_attempt(jobq_worker *worker, uint32_t i)
{
    jobq__child_attempt *attempt = &worker->child->attempts[i];

    if (!attempt->job)
        attempt->job = i == 0 ? &worker->job : jobq__zalloc(sizeof(*attempt->job));
    return attempt->job;
}

static bool fill_attempt(jobq_worker *worker, const jobq__job_message *m, uint32_t i,
                         int64_t now_ms)
{
    struct jobq__child *child = worker->child;
    const char *texts = (const char *)(m + 1);
    jobq_job *job = job_of_attempt(worker, i);

    if (!job || !fill_job(job, m, &texts, child->overflow,
                          m->concurrency > 1 ? &child->attempts[i].kept : NULL))
        return false;
    job->ops = &job_ops;
    job->owner = worker;
    job->concurrency_slot = i;
    job->max_result = worker->queue->conf->s.max_payload;
    job->started_mono_ms = now_ms;
    if (m->concurrency > 1)
        jobq__child_release_message(child);
    return true;
}

static void tag_subprocesses(struct jobq__child *child, jobq__child_attempt *attempt)
{
    attempt->tag = child->last_tag = jobq__subprocess_tag(child->last_tag);
    if (child->running == 1)
        atomic_store(&child->slot->first_tag, attempt->tag);
    atomic_store(&child->slot->last_tag, attempt->tag);
}

int jobq__child_open_job(jobq_worker *worker, const jobq__job_message *m, jobq_job **job_out)
{
    struct jobq__child *child = worker->child;
    const uint32_t i = allocate_attempt(child, m);
    jobq__run *run = jobq__slot_run(child->slot, i);
    const int64_t now_us = jobq__clock_mono_us(), now_ms = now_us / 1000;
    const int64_t timeout_ms = m->policy.timeout_ms;
    const uint64_t number = m->delivery;

    if (!m->policy.unresolved)
        jobq__loop_begun(worker);
    child->attempts[i].number = number;
    child->attempts[i].started_us = now_us;
    atomic_store(&run->since_ms, now_ms);
    atomic_store(&run->deadline_ms, timeout_ms ? now_ms + timeout_ms : 0);
    atomic_store(&run->grace_ms, m->policy.timeout_grace_ms);
    rearm(child, now_us);
    tag_subprocesses(child, &child->attempts[i]);
    jobq__child_check_recycle_due(worker);
    if (!fill_attempt(worker, m, i, now_ms)) /* may release `m` */
        return fail_memory(worker);
    atomic_store(&run->number, number);
    if (timeout_ms)
        jobq__child_wake_master(worker);
    *job_out = child->attempts[i].job;
    return is_hook(*job_out) ? jobq__hook_open(worker) : JOBQ_STEP_JOB;
}

int jobq__child_open_event(jobq_worker *worker, const jobq__job_message *m, jobq_event **event_out)
{
    struct jobq__child *child = worker->child;
    const char *texts = (const char *)(m + 1);

    child->event.job = NULL;
    if (!fill_job(&child->event_job, m, &texts, child->overflow, NULL))
        return fail_memory(worker);
    if (!jobq__event_read(&child->event, texts, m->event_n, texts + m->event_n, m->data_n))
        return 0;
    child->event.queue = jobq__failure_hook_source_queue(child->event_job.queue);
    if (m->id_n)
        child->event.job = &child->event_job;
    *event_out = &child->event;
    return JOBQ_STEP_EVENT;
}
