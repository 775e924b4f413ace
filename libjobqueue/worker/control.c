/* SPDX-License-Identifier: MIT
 *
 * The public functions that stop, influence or inspect a worker that has started.
 */
#include <errno.h>
#include <string.h>

#include "config/settings.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/child/child.h"
#include "worker/inline/inline.h"
#include "worker/process/signals.h"
#include <jobqueue/sys/binding.h>

/* ---- called in a process that runs handlers -------------------------------------------------- */

bool jobq_worker_is_interrupted(const jobq_worker *worker)
{
    return worker->interrupted;
}

void jobq_worker_retire(jobq_worker *worker, const char *text, size_t n)
{
    if (worker->role == JOBQ_ROLE_CHILD && !jobq__worker_is_forked(worker))
        jobq__child_recycle_with_error(worker, text, n);
}

static bool runs_handlers(const jobq_worker *worker)
{
    return !jobq__worker_is_forked(worker) && (worker->child || worker->inline_state);
}

void jobq_worker_abandon_connection(jobq_worker *worker)
{
    if (!runs_handlers(worker))
        return;
    worker->abandoned_connection = true;
    if (worker->child) {
        atomic_store(&worker->child->slot->lost_connection, 1);
        jobq__child_recycle(worker, "a database connection is no longer usable");
    } else {
        jobq__inline_abandon_connection(worker);
    }
}

void jobq_worker_reset_signals(jobq_worker *worker)
{
    if (!runs_handlers(worker))
        return;
    jobq__signals_reset_timers_and_mask();
    jobq__signals_reset_handlers(/* all */ true);
}

void jobq_worker_remove_timeout(jobq_worker *worker)
{
    if (!worker->inline_state || !worker->inline_state->current || jobq__worker_is_forked(worker))
        return;
    worker->job.policy.timeout_ms = 0;
    jobq_job_reset_timeout(&worker->job);
}

void jobq_worker_extend_grace(jobq_worker *worker)
{
    const int64_t forever_ms = INT64_MAX / 2; /* leaves room to add a time */
    jobq__run *run;
    int64_t deadline_ms;

    if (!worker->child || jobq__worker_is_forked(worker))
        return;
    run = jobq__slot_run(worker->child->slot, 0);
    deadline_ms = atomic_load(&run->deadline_ms);
    atomic_store(&run->grace_ms, deadline_ms ? deadline_ms - jobq__clock_mono_ms() : forever_ms);
}

int jobq_worker_set_alarm(jobq_worker *worker, int signal_number, int64_t delay_ms)
{
    if (jobq__worker_is_forked(worker))
        return 0;
    if (worker->has_alarm)
        jobq__os_timer_delete(&worker->alarm);
    worker->has_alarm = false;
    if (!signal_number)
        return 0;
    if (!jobq__os_timer_create(&worker->alarm, signal_number))
        return jobq__error_set(JOBQ_EIO, "cannot create a timer: %s", strerror(errno));
    worker->has_alarm = true;
    jobq__os_timer_set(&worker->alarm, delay_ms, /* repeat_ms */ 0);
    return 0;
}

void jobq_worker_fatal(jobq_worker *worker, const char *text, size_t n)
{
    jobq_slice masked;

    if (jobq__worker_is_forked(worker))
        return;
    if (worker->job.settled) /* its payload may have been released */
        worker->job.has_found_hidden_values = true;
    masked = jobq_job_mask(&worker->job, jobq__slice(text, n));
    if (worker->role == JOBQ_ROLE_CHILD)
        jobq__child_recycle_with_error(worker, masked.p, masked.n);
    else if (worker->inline_state)
        jobq__inline_fatal(worker, masked.p, masked.n);
}

/* ---- callable from any process of the worker ------------------------------------------------- */

static void request_stop(jobq_worker *worker, uint32_t reason)
{
    const jobq__shared *shared = &worker->shared;

    if (!shared->control_block)
        return;
    jobq__control_block_stop(shared->control_block, JOBQ__SHUTDOWN_DRAIN, reason, /* number */ 0);
    if (worker->inline_state && !jobq__worker_is_forked(worker))
        jobq__inline_stop(worker);
    jobq__wake_dispatcher(shared);
    jobq__wake_master(shared);
}

void jobq_worker_stop(jobq_worker *worker)
{
    request_stop(worker, JOBQ__STOP_SIGNAL); /* logged like SIGTERM, as "shutdown requested" */
}

void jobq_worker_postpone_forks(jobq_worker *worker, bool is_postponed)
{
    worker->postpones_forks = is_postponed;
}

void jobq_worker_take_over_forced_stop(jobq_worker *worker)
{
    worker->has_own_forced_stop = true;
}

void jobq_worker_force_stop(jobq_worker *worker)
{
    if (!worker->shared.control_block)
        return;
    jobq__control_block_stop(worker->shared.control_block, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_SIGNAL,
                             /* number */ 0);
    jobq_worker_stop(worker);
    if (worker->inline_state && !jobq__worker_is_forked(worker))
        jobq__inline_timer_set(&worker->inline_state->timer, JOBQ__DUE_NOW);
}

void jobq_worker_restart(jobq_worker *worker)
{
    request_stop(worker, JOBQ__STOP_RESTART);
}

void jobq_worker_stop_with_code(jobq_worker *worker, uint8_t exit_code)
{
    if (worker->shared.control_block)
        jobq__control_block_set_exit_code(worker->shared.control_block, exit_code);
    jobq_worker_stop(worker);
}

/* An idle inline worker sleeps on the pipe that carries signals. */
void jobq_worker_wake(jobq_worker *worker)
{
    if (worker->role == JOBQ_ROLE_INLINE && !jobq__worker_is_forked(worker))
        jobq__signals_wake();
}

bool jobq_worker_ready(const jobq_worker *worker)
{
    return worker->shared.control_block && atomic_load(&worker->shared.control_block->ready);
}

const char *jobq_worker_id(const jobq_worker *worker)
{
    return worker->id;
}

/* Returns the sum of counter i over this run, earlier runs and the queue handle, which counts
 * pushes. LAST_AGE, the age of the last job received, cannot be summed. It comes from the latest
 * run that received a job. */
int64_t jobq_worker_counter(const jobq_worker *worker, size_t i, const char **name_out)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    if (name_out)
        *name_out = i < JOBQ__COUNTERS ? jobq__counter_names[i] : NULL;
    if (i >= JOBQ__COUNTERS)
        return 0;
    if (i == JOBQ__COUNT_LAST_AGE && control_block &&
        atomic_load(&control_block->counters[JOBQ__COUNT_RECEIVED]))
        return atomic_load(&control_block->counters[i]);
    if (i == JOBQ__COUNT_LAST_AGE && worker->previous_counters[JOBQ__COUNT_RECEIVED])
        return worker->previous_counters[i];
    return worker->queue->counters[i] + worker->previous_counters[i] +
           (control_block ? atomic_load(&control_block->counters[i]) : 0);
}

const char *jobq_worker_stop_reason(const jobq_worker *worker)
{
    return worker->stop_message;
}

int jobq_worker_count_stop_signals(const jobq_worker *worker, int signal_number)
{
    const jobq__control_block *control_block = worker->shared.control_block;

    if (!control_block || signal_number < 0 || signal_number >= JOBQ__STOP_SIGNAL_LIMIT)
        return 0;
    return (int)atomic_load(&control_block->stop_signals[signal_number]);
}

bool jobq_worker_has_master_thread(const jobq_worker *worker)
{
    return worker->master_thread && !jobq__worker_is_forked(worker);
}

bool jobq_worker_is_replaced(const jobq_worker *worker)
{
    return worker->shared.control_block &&
           atomic_load(&worker->shared.control_block->handover_begun);
}

const char *jobq_worker_name(const jobq_worker *worker)
{
    return worker->run_conf ? worker->run_conf->s.name : NULL;
}

int64_t jobq_worker_jobs_running(const jobq_worker *worker)
{
    int64_t count = 0;

    if (worker->role == JOBQ_ROLE_CHILD || worker->role == JOBQ_ROLE_INLINE ||
        !worker->shared.control_block)
        return -1;
    for (uint32_t i = 0; i < worker->shared.control_block->slot_count; i++) {
        const jobq__slot *slot = jobq__slot_at(&worker->shared, i);

        if (atomic_load(&slot->state) == JOBQ__SLOT_LIVE)
            count += jobq__slot_running(slot);
    }
    return count;
}

int64_t jobq_worker_jobs_run(const jobq_worker *worker)
{
    return worker->shared.control_block ? atomic_load(&worker->shared.control_block->jobs_run) : 0;
}
