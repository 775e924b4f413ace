/* SPDX-License-Identifier: MIT
 *
 * Creates and shuts down an inline worker.
 */
#include <signal.h>
#include <string.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/common/readiness.h"
#include "worker/common/signals.h"
#include "worker/inline/inline.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/settlement.h"

/* Creates the timer that interrupts a handler. Its signal targets this thread, because in another
 * thread it would not end the handler's blocking call. */
static void create_timer(struct jobq__inline *state, const jobq_worker *worker)
{
    if (!worker->callbacks.interrupt)
        return; /* the language binding cannot interrupt its handlers */
    jobq__signals_inline(worker->callbacks.interrupt, worker->callbacks.user_data);
    state->timer.exists = jobq__os_timer_create(&state->timer.os_timer, SIGURG);
}

static int create_scheduler(jobq_worker *worker, bool single_job)
{
    struct jobq__inline *state = worker->inline_state;
    int rc = jobq__scheduler_new(worker, state->deliveries, JOBQ__INLINE_MAX_INFLIGHT,
                                 &state->scheduler);

    if (rc != 0)
        return rc;
    state->scheduler->control->single_job = single_job;
    if (single_job)
        return 0; /* the logger stays NULL, with which the logging functions do nothing */

    /* Make due delayed jobs ready before the first fetch. */
    state->scheduler->input.deadlines.maintain_at_ms = state->scheduler->now_ms;
    return jobq__logger_new(worker, &state->scheduler->logger);
}

static void free_inline(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;

    if (state->timer.exists)
        jobq__os_timer_delete(&state->timer.os_timer);
    if (state->scheduler)
        jobq__logger_free(state->scheduler->logger);
    jobq__scheduler_free(state->scheduler);
    jobq__job_release_memory(&state->event_job);
    jobq__arena_free(&state->event.arena);
    jobq__buf_free(&state->result_data);
    jobq__buf_free(&state->event_payload);
    jobq__free(state);
    worker->inline_state = NULL;
}

int jobq__inline_begin(jobq_worker *worker, bool single_job)
{
    /* The scheduler needs a control block, although there is only one process. */
    int rc = jobq__shared_new(&worker->shared, /* processes */ 0, /* concurrency */ 1,
                              /* max_body */ 0, /* max_result */ 0);

    if (rc < 0)
        return rc;
    memcpy(worker->shared.control_block->worker_id, worker->id, sizeof(worker->id));
    jobq__shared_mark_set(&worker->shared.control_block->restart_mark, worker->restart_mark);
    worker->inline_state = jobq__zalloc(sizeof(*worker->inline_state));
    if (!worker->inline_state)
        return jobq__error_nomem();
    worker->inline_state->thread = pthread_self();
    rc = create_scheduler(worker, single_job);
    if (rc < 0) {
        free_inline(worker);
        return rc;
    }

    if (!single_job) /* only a long-running worker reports to systemd */
        jobq__notify_begin(&worker->inline_state->notifier,
                           worker->inline_state->scheduler->now_ms);
    jobq__stdio_guard_init(&worker->stdio);
    create_timer(worker->inline_state, worker);
    jobq__logger_starting(worker->inline_state->scheduler->logger);
    jobq__logger_check_queues(worker->inline_state->scheduler->logger);
    worker->role = JOBQ_ROLE_INLINE;
    return JOBQ_ROLE_INLINE;
}

int jobq__inline_restart_error(const jobq_worker *worker)
{
    if (worker->abandoned_connection)
        return jobq__error_set(JOBQ_ERESTART,
                               "a database connection is no longer usable in this process; "
                               "restart the process before running another job");
    return jobq__error_set(
        JOBQ_ERESTART,
        "job %s timed out or was stopped in this process and may have left a transaction or lock "
        "open; restart the process before running another job",
        worker->job.id);
}

/* Converts the worker's exit code into the result of run_next. That call prints nothing and does
 * not exit, so it reports an abnormal stop as an error. */
static int run_next_result(const jobq__scheduler *scheduler, int code)
{
    if (scheduler->worker->interrupted)
        return jobq__inline_restart_error(scheduler->worker);
    if (code == 0)
        return 0;
    if (scheduler->input.outage.failures > 0) {
        jobq__error_restore(&scheduler->outage->last_error);
        return scheduler->outage->last_error.code;
    }
    if (scheduler->settlements->abandoned)
        return jobq__error_set(JOBQ_EBUSY,
                               "cannot store the outcome of job %s: another transaction has "
                               "locked the job",
                               scheduler->worker->job.id);
    return code;
}

int jobq__inline_finish(jobq_worker *worker)
{
    struct jobq__inline *state = worker->inline_state;
    jobq__scheduler *scheduler = state->scheduler;
    jobq__control_block *control_block = scheduler->control_block;
    bool flush_metrics;
    int code;

    jobq__inline_settle_remaining(state);
    /* run_next leaves metrics buffered in the handle, to avoid one write per job. */
    flush_metrics = !scheduler->control->single_job ||
                    jobq__metrics_flush_is_due(scheduler->metrics, jobq__clock_mono_ms());
    jobq__scheduler_deregister(scheduler, flush_metrics);
    jobq__ready_set(scheduler->worker, false);
    atomic_store(&control_block->dispatcher_done, 1);

    code = atomic_load(&control_block->exit_code);
    jobq__control_block_stop_message(control_block, worker->stop_message,
                                     sizeof(worker->stop_message));
    jobq__logger_tick(scheduler->logger, jobq__clock_mono_ms());
    jobq__logger_stopping(scheduler->logger, worker->stop_message,
                          atomic_load(&control_block->jobs_run), code);
    if (scheduler->control->single_job)
        code = run_next_result(scheduler, code);
    jobq__stdio_guard_free(&worker->stdio);
    free_inline(worker);
    return code;
}
