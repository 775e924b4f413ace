/* SPDX-License-Identifier: MIT
 *
 * Runs in a child process. Starts the jobs from its job ring, implements the operations on a
 * running job, and settles the job (reports its outcome) through the result ring.
 *
 * Both ring buffers are in the child's slot (ipc/shm.h), the memory that it shares with the
 * dispatcher process, which talks to the store, and the master process, which enforces timeouts.
 *
 * A child may run several jobs at once. Each has two records at the index job->concurrency_slot: an
 * attempt, which is private, and a run entry, which the other processes read.
 *
 * Later jobs reuse a run entry without clearing it. Each part of the entry is therefore tagged with
 * a delivery number, which identifies one reservation of a job (0 means no job). For example, if
 * delivery 8 is running and run->log_delivery is 7, the log is left over from an earlier job.
 */
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/child/child.h"
#include "worker/common/decode.h"
#include "worker/common/handlers.h"
#include "worker/common/hook_run.h"
#include "worker/common/signals.h"

enum { PAYLOAD_RETAINED_MAX = 65536, OUTPUT_POLL_US = 100, OUTPUT_POLLS = 10000 };

static int check_not_forked(const jobq_job *job)
{
    if (jobq__worker_is_forked(job->owner))
        return jobq__error_set(JOBQ_EFORKED,
                               "job %s cannot be used in a process forked by its handler", job->id);
    return 0;
}

/* Whether this is an internal job that runs the `failed` callback of a dead job. */
static bool is_failure_hook(const jobq_job *job)
{
    return jobq__queue_is_internal(job->queue);
}

static struct jobq__child *child_of(const jobq_job *job)
{
    return ((const jobq_worker *)job->owner)->child;
}

static jobq__child_attempt *attempt_of(const jobq_job *job)
{
    return &child_of(job)->attempts[job->concurrency_slot];
}

static uint64_t delivery_of(const jobq_job *job)
{
    return attempt_of(job)->delivery_number;
}

static jobq__run *run_of(const jobq_job *job)
{
    return jobq__slot_run(child_of(job)->slot, job->concurrency_slot);
}

static jobq__log_ring *log_of(const jobq_job *job)
{
    return jobq__slot_log(child_of(job)->slot, job->concurrency_slot);
}

/* ---- attempts -------------------------------------------------------------------------------- */

/* A job can join running jobs only if all of them allow concurrency, and neither the child's limit
 * nor the new job's own limit has been reached. */
bool jobq__child_can_start(const struct jobq__child *child, const jobq__job_message *message)
{
    return child->running == 0 ||
           (!child->exclusive && message->concurrency > 1 &&
            child->running < child->slot->concurrency && child->running < message->concurrency);
}

/* Counts the job as running and returns the index of the first free attempt. That is always 0 for
 * an exclusive job (one that runs alone). */
static uint32_t allocate_attempt(struct jobq__child *child, const jobq__job_message *message)
{
    uint32_t i = 0;

    while (child->attempts[i].delivery_number)
        i++;
    /* runs_used tells the other processes how many run entries they must examine. */
    if (i >= atomic_load_explicit(&child->slot->runs_used, memory_order_relaxed))
        atomic_store(&child->slot->runs_used, i + 1);
    child->exclusive = message->concurrency <= 1;
    child->running++;
    return i;
}

static void release_attempt(struct jobq__child *child, jobq__child_attempt *attempt)
{
    attempt->delivery_number = 0;
    child->running--;
    if (attempt->payload.n > PAYLOAD_RETAINED_MAX) /* bounds memory use at high concurrency */
        jobq__buf_free(&attempt->payload);
}

/* ---- settling -------------------------------------------------------------------------------- */

/* Waits for n bytes in the result ring. The dispatcher frees space only after it has stored the
 * results, so this wait can last as long as a store outage. Returns NULL if the worker is exiting
 * and will store no more results. */
static void *wait_for_ring_space(const jobq_worker *worker, size_t n)
{
    jobq__slot *slot = worker->child->slot;

    for (;;) {
        uint32_t seen = atomic_load(&slot->wakeup);
        void *buffer = jobq__ring_reserve(&slot->results, jobq__slot_base(slot), n);

        if (buffer || !jobq__child_wait_for_dispatcher(worker, seen))
            return buffer;
    }
}

/* Sends the dispatcher one message with this layout:
 *
 *     *result | encoded error | result data | the job's log
 *
 * Result data that is too large for the ring is left out, and passed in a separate overflow buffer.
 * The log is left out for a successful job that the store will not keep. */
static void write_result(const jobq_job *job, jobq__result_message *result)
{
    const jobq_worker *worker = job->owner;
    const bool has_log = atomic_load(&run_of(job)->log_delivery) == result->delivery_number &&
                         (result->outcome != JOBQ_OUTCOME_DONE || jobq_job_is_kept(job));
    char text[JOBQ__JOB_LOG_MAX];
    const jobq__job_log log = has_log ? jobq__log_ring_read(log_of(job), text) : (jobq__job_log){0};
    struct jobq__child *child = worker->child;
    const size_t inline_result_n = result->result_in_overflow ? 0 : result->result_n;
    const size_t n = sizeof(*result) + result->job_error_n + inline_result_n + log.text.n;
    char *buffer = wait_for_ring_space(worker, n);

    if (!buffer)
        return;
    result->log_n = (uint32_t)log.text.n;
    result->log_dropped = log.dropped;
    memcpy(buffer, result, sizeof(*result));
    if (result->job_error_n)
        memcpy(buffer + sizeof(*result), child->job_error.p, result->job_error_n);
    if (inline_result_n)
        memcpy(buffer + sizeof(*result) + result->job_error_n, child->result_data.p,
               inline_result_n);
    memcpy(buffer + n - log.text.n, text, log.text.n);
    jobq__ring_publish(&child->slot->results, n);
}

/* Recycles the child (has it exit and be replaced) if the job may have left the process in an
 * unknown state. Returns whether the child was recycled. */
static bool recycle_if_unsafe(jobq_worker *worker, const jobq_job *job)
{
    const struct jobq__child *child = worker->child;

    if (jobq__worker_needs_restart(job)) {
        worker->interrupted = true;
        atomic_store(&child->slot->interrupted, 1);
        jobq__child_recycle(worker, "a job was interrupted");
        return true;
    }
    if (job->handler_outcome == JOBQ_OUTCOME_CLEANUP_FAILED) {
        jobq__child_recycle(worker, "a deferred cleanup failed");
        return true;
    }
    return false;
}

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

/* Adds what the dispatcher needs, besides the outcome, to decide what becomes of the job.
 * jobq__result_message describes the fields. */
static void describe_attempt(const jobq_job *job, uint64_t delivery_number,
                             jobq__result_message *result)
{
    result->has_reset_counters = job->has_reset_counters;
    result->in_step = job->running_step != NULL;
    result->cause = job->cause;
    result->has_done_statement =
        atomic_load(&run_of(job)->done_statement_delivery) == delivery_number;
}

/* Adds the run time and resource usage to `result`, and counts the job. Usage is measured for the
 * whole process, so it is known only for a job that ran alone. */
static void account_for_run(const jobq_job *job, int64_t now_us, jobq__result_message *result)
{
    const struct jobq__child *child = child_of(job);

    result->ran_us = now_us - attempt_of(job)->started_us;
    if (child->exclusive)
        result->usage = jobq__usage_end(&child->slot->meter, now_us);
    if (!is_failure_hook(job))
        atomic_fetch_add(&child->slot->jobs_run, 1);
}

/* Encodes the error and the result data into the child's buffers, and sets their sizes in `result`.
 * The data is either a successful job's return value or a revision: a new payload for the retry. */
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

/* Reports the job's outcome to the dispatcher and frees its attempt.
 *
 * The order matters. The run entry is cleared first, so that a timeout cannot kill a finished job.
 * jobq__slot_end declares the job ended only after its result has been published. */
static int settle_job(jobq_job *job, jobq_outcome outcome, int64_t delay_ms)
{
    jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;
    jobq__slot *slot = child->slot;
    const uint64_t delivery_number = delivery_of(job);
    const int64_t now_us = jobq__clock_mono_us();
    jobq__result_message result = {.delivery_number = delivery_number,
                                   .outcome = outcome,
                                   .delay_ms = delay_ms,
                                   .ran_us = -1,
                                   .ended_mono_ms = now_us / 1000};

    if (check_not_forked(job) < 0)
        return JOBQ_EFORKED;
    if (!delivery_number)
        return jobq__error_set(JOBQ_EINVAL, "job %s is already settled", job->id);

    atomic_store(&run_of(job)->delivery_number, 0);
    describe_attempt(job, delivery_number, &result);
    if (jobq__outcome_was_started(outcome))
        account_for_run(job, now_us, &result);

    /* after_exit makes the dispatcher store the outcome only once this process is gone. */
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

/* ---- operations on a running job ------------------------------------------------------------- */

/* Saves the job's error for the dispatcher to use if this process dies. The slot has room for one
 * error, and concurrent jobs may call this from several threads. */
static void save_error_in_slot(const jobq_job *job)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    jobq__slot *slot = child_of(job)->slot;
    jobq__buf error = {0};

    jobq__job_error_write(&error, &job->job_error);
    pthread_mutex_lock(&lock);
    atomic_store(&slot->recorded_error_delivery, 0);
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

/* A handler can be divided into steps, named parts whose results are stored. A step can have its
 * own timeout and backoff, and storing a step resets the job's count of tries. This copies those
 * details to the run entry, so that the dispatcher can retry the job correctly if this child
 * dies. */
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

/* Restarts the job's timeout before or after a step, by giving the master a new deadline. */
static void reset_timeout(jobq_job *job)
{
    jobq__run *run = run_of(job);
    const int64_t timeout_ms = job->policy.timeout_ms;

    publish_step(job, run);
    atomic_store(&run->deadline_ms, timeout_ms ? job->timeout_reset_mono_ms + timeout_ms : 0);
    jobq__child_wake_master(job->owner);
}

/* The dispatcher reports a lost lease or a cancellation by marking the job in the slot. */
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

/* Lends the job a store connection. The store checks the lease itself when the job uses it. */
static int acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    if (check_not_forked(job) < 0)
        return JOBQ_EFORKED;
    return jobq__child_acquire_store(job, access);
}

/* `for_done` means that the handler requested a done statement: SQL that completes the job in the
 * application's own transaction. The request is published before the application can execute the
 * statement. Otherwise the dispatcher could find that the job is no longer reserved and mistake
 * that for a lost lease. */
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

/* Consumes the interrupt (a timeout or a stop) that the master has sent to this job, and tells the
 * master that it has arrived. Returns its JOBQ_INTERRUPT_* kind, or NONE if none is pending. */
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

/* Returns the kind of interrupt that was sent to this job, whether or not it was consumed. */
static int get_interruption(const jobq_job *job)
{
    const jobq__run *run = run_of(job);
    const uint64_t delivery_number = delivery_of(job);

    return delivery_number && atomic_load(&run->interrupt_sent_to) == delivery_number
               ? (int)atomic_load(&run->interrupt_kind)
               : JOBQ_INTERRUPT_NONE;
}

static const jobq__job_ops job_ops = {
    .settle = settle_job,
    .record_outcome = record_outcome,
    .extend = check_lease,
    .reset_timeout = reset_timeout,
    .is_lost = is_lease_lost,
    .is_cancelled = is_job_cancelled,
    .is_stopping = is_job_stopping,
    .interrupted = receive_interrupt,
    .peek_interrupt = get_interruption,
    .progress = report_progress,
    .open_log = open_log,
    .acquire_store = acquire_store,
    .release_store = release_store,
};

/* ---- starting -------------------------------------------------------------------------------- */

/* Lets the dispatcher reuse the shared memory of the last message read from the job ring. */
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

enum { HANDLER_RESET_INTERVAL_US = 5000 };

/* Undoes earlier jobs' changes to signal handlers, at most once per interval, because that takes
 * longer than a short job. This is only a fallback: a language binding that notices such a change
 * calls jobq_worker_reset_signals at once. */
static void reset_signal_handlers(struct jobq__child *child, int64_t now_us)
{
    if (child->running > 1 || now_us - child->handlers_reset_us < HANDLER_RESET_INTERVAL_US)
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

/* Decodes the message into the job of attempt i. Returns false if memory runs out. A concurrent job
 * gets a copy of its payload, and its message is released so that the next one can be read. */
static bool fill_attempt(jobq_worker *worker, const jobq__job_message *message, uint32_t i,
                         int64_t now_ms)
{
    struct jobq__child *child = worker->child;
    jobq_job *job = get_or_create_job(worker, i);

    if (!job ||
        !jobq__decode_job(message, child->overflow,
                          message->concurrency > 1 ? &child->attempts[i].payload : NULL, job))
        return false;
    job->ops = &job_ops;
    job->owner = worker;
    job->concurrency_slot = i;
    job->max_result = worker->queue->conf->s.max_payload;
    job->started_mono_ms = now_ms;
    if (child->slot->has_json_output && child->exclusive && !is_failure_hook(job))
        memcpy(child->slot->output_job_id, job->id, sizeof(job->id));
    if (message->concurrency > 1)
        jobq__child_release_message(child);
    return true;
}

int jobq__child_open_job(jobq_worker *worker, const jobq__job_message *message, jobq_job **job_out)
{
    struct jobq__child *child = worker->child;
    const uint32_t i = allocate_attempt(child, message);
    jobq__run *run = jobq__slot_run(child->slot, i);
    const int64_t now_us = jobq__clock_mono_us(), now_ms = now_us / 1000;
    const int64_t timeout_ms = message->policy.timeout_ms;
    const uint64_t delivery_number = message->delivery_number;
    /* A failure hook's message includes a description of the dead job. */
    const uint64_t dead_job_size = message->dead_job_n;

    /* `unresolved` means that the dispatcher does not know the options of the job's handler, and
     * has sent the job only to ask for them. The handler does not run yet. */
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
    jobq__child_announce_job_limit(worker); /* near recycle_jobs, requests a replacement child */

    if (!fill_attempt(worker, message, i, now_ms)) /* may release `message` */
        return fail_out_of_memory(worker);
    atomic_store(&run->delivery_number, delivery_number);
    if (timeout_ms || worker->run_conf->s.max_memory_mb)
        jobq__child_wake_master(worker); /* it enforces both limits */
    *job_out = child->attempts[i].job;
    return is_failure_hook(*job_out) ? jobq__hook_open(worker, dead_job_size) : JOBQ_STEP_JOB;
}

int jobq__child_open_event(jobq_worker *worker, const jobq__job_message *message,
                           jobq_event **event_out)
{
    const int rc =
        jobq__decode_event(message, NULL, &worker->child->event_job, &worker->child->event);

    *event_out = &worker->child->event;
    return rc < 0 ? fail_out_of_memory(worker) : rc;
}
