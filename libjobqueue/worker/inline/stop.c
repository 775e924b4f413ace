/* SPDX-License-Identifier: MIT
 *
 * Stops or pauses an inline worker.
 *
 * These functions only record the request, and the worker's loop (inline.c) acts on it. With the
 * option drain=30, for example:
 *
 *     event                    effect
 *     SIGTERM                  control_block->stop becomes DRAIN, so no further job starts, and
 *                              timer.stop_at_ms gives the running job, state->current, 30 seconds
 *     a second SIGTERM         control_block->stop becomes HARD, which interrupts the job at once
 *     the job is interrupted   jobq__inline_stop_interrupted sets an exit code that reports this
 */
#include <signal.h>

#include "config/settings.h"
#include "util/clock.h"
#include "util/str.h"
#include "worker/application/options.h"
#include "worker/inline/inline.h"
#include "worker/process/readiness.h"
#include "worker/process/signals.h"

void jobq__inline_begin_drain(struct jobq__inline *state)
{
    int64_t drain_ms = state->engine->settings->drain_ms;
    const bool stop_requested = atomic_load(&state->engine->control_block->stop_requested);

    jobq__ready_set(state->engine->worker, false);
    if (stop_requested && drain_ms > 0 && state->timer.stop_at_ms == 0) {
        state->timer.stop_at_ms = jobq__clock_mono_ms() + drain_ms;
        /* Between jobs the timer stays off (0), because there is nothing to interrupt. */
        jobq__inline_timer_set(&state->timer,
                               state->current ? jobq__inline_timer_due_ms(&state->timer) : 0);
    }
}

static void request_stop(struct jobq__inline *state, int signal_number)
{
    const jobq__engine *engine = state->engine;
    const bool is_first = jobq__control_block_stop_by_signal(
        engine->control_block, signal_number, jobq__worker_forces_stop(engine->worker));

    if (is_first)
        jobq__logger_draining(engine->logger, /* running jobs */ state->current ? 1 : 0);
}

static void log_status(const struct jobq__inline *state)
{
    jobq__engine *engine = state->engine;
    const jobq__delivery *delivery = state->current ? state->current->delivery : NULL;
    const long long ran = (long long)atomic_load(&engine->control_block->jobs_run);

    if (delivery)
        jobq__logger_info(engine->logger, "running %s %s for %.1f s; %lld job%s so far",
                          delivery->name, delivery->id,
                          (double)(jobq__clock_mono_us() - state->started_us) / 1e6, ran,
                          jobq__plural(ran));
    else
        jobq__logger_info(engine->logger, "idle; %lld job%s so far", ran, jobq__plural(ran));
}

void jobq__inline_handle_signals(struct jobq__inline *state)
{
    int signal_number;

    while ((signal_number = jobq__signals_next()) != 0) {
        if (signal_number == SIGUSR1)
            log_status(state);
        else if (signal_number == SIGUSR2 || signal_number == SIGCONT)
            jobq__control_block_set_paused(state->engine->control_block, JOBQ__PAUSED_BY_SIGNAL,
                                           signal_number == SIGUSR2);
        else if (signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT ||
                 signal_number == SIGHUP)
            request_stop(state, signal_number);
    }
    if (atomic_load(&state->engine->control_block->stop) != JOBQ__SHUTDOWN_NONE)
        jobq__inline_begin_drain(state);
}

/* A caller in another thread must not change the loop's state. It wakes the loop and fires the
 * timer instead, so that the worker's thread notices the request even while a handler runs. */
void jobq__inline_stop(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;

    if (pthread_equal(state->thread, pthread_self())) {
        jobq__inline_begin_drain(state);
        return;
    }
    jobq__signals_wake();
    if (state->engine->settings->drain_ms > 0) /* with 0, there is no time limit to start */
        jobq__inline_timer_set(&state->timer, JOBQ__DUE_NOW);
}

void jobq__inline_stop_interrupted(const struct jobq__inline *state, uint32_t reason)
{
    jobq__control_block *control_block = state->engine->control_block;

    jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_DRAIN, reason, /* number */ 0);
    /* The job may have left a transaction open, whose locks would block its outcome forever. */
    atomic_store(&control_block->stop_requested, 1);
    jobq__control_block_set_interrupted(control_block); /* sets the exit code */
}

void jobq__inline_abandon_connection(jobq_worker *worker)
{
    worker->interrupted = true;
    jobq__inline_stop_interrupted(worker->inline_state, JOBQ__STOP_CONNECTION);
}
