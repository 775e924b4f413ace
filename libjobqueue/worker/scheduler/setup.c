/* SPDX-License-Identifier: MIT
 *
 * Creates and frees the scheduler.
 */
#include "api/limits/declared.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/backlogs.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/coordination.h"
#include "worker/scheduler/declarations.h"
#include "worker/scheduler/demand.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/failure_hooks.h"
#include "worker/scheduler/heartbeat.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/long_wait.h"
#include "worker/scheduler/maintenance.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/pause_state.h"
#include "worker/scheduler/peers.h"
#include "worker/scheduler/postponed.h"
#include "worker/scheduler/progress.h"
#include "worker/scheduler/reconcile.h"
#include "worker/scheduler/resolve.h"
#include "worker/scheduler/running_log.h"
#include "worker/scheduler/scheduler.h"
#include "worker/scheduler/settlement.h"
#include "worker/scheduler/weights.h"
#include "worker/scheduler/write_ahead.h"

/* The common state and the state of each module, in one allocation. `common` comes first, so that
 * freeing it frees the whole. */
typedef struct {
    jobq__scheduler common;
    jobq__active active;
    jobq__backlogs backlogs;
    jobq__control control;
    jobq__coordination coordination;
    jobq__declarations declarations;
    jobq__demand demand;
    jobq__event_queue events;
    jobq__heartbeat_state heartbeat;
    jobq__hooks hooks;
    jobq__job_table jobs;
    jobq__long_wait long_wait;
    jobq__maintenance maintenance;
    jobq__outage outage;
    jobq__pause_state pauses;
    jobq__peers peers;
    jobq__postponed postponed;
    jobq__progress progress;
    jobq__reconcile reconcile;
    jobq__resolve_cache resolved;
    jobq__running_log running_log;
    jobq__settlements settlements;
    jobq__weights weights;
    jobq__write_ahead write_ahead;
} storage;

static jobq__scheduler *allocate(void)
{
    storage *all = jobq__zalloc(sizeof(*all));

    if (!all)
        return NULL;
    all->common.active = &all->active;
    all->common.backlogs = &all->backlogs;
    all->common.control = &all->control;
    all->common.coordination = &all->coordination;
    all->common.declarations = &all->declarations;
    all->common.demand = &all->demand;
    all->common.events = &all->events;
    all->common.heartbeat = &all->heartbeat;
    all->common.hooks = &all->hooks;
    all->common.jobs = &all->jobs;
    all->common.long_wait = &all->long_wait;
    all->common.maintenance = &all->maintenance;
    all->common.outage = &all->outage;
    all->common.pauses = &all->pauses;
    all->common.peers = &all->peers;
    all->common.postponed = &all->postponed;
    all->common.progress = &all->progress;
    all->common.reconcile = &all->reconcile;
    all->common.resolved = &all->resolved;
    all->common.running_log = &all->running_log;
    all->common.settlements = &all->settlements;
    all->common.weights = &all->weights;
    all->common.write_ahead = &all->write_ahead;
    return &all->common;
}

static void set_limits(jobq__scheduler *scheduler)
{
    const jobq__settings *settings = scheduler->settings;
    jobq__policy_input *input = &scheduler->input;

    input->limits.once = settings->once;
    input->limits.stop_when_empty = settings->stop_when_empty;
    input->limits.stop_when_empty_for_ms = settings->stop_when_empty_for_ms;
    input->limits.max_jobs = settings->max_jobs;
    input->limits.max_time_ms = settings->max_time_ms;
    input->limits.max_reserve_failures = settings->max_reserve_failures;
    input->lease_ms = settings->lease_ms;
    input->limits.started_ms = scheduler->worker->started_mono_ms;
}

static int init_modules(jobq__scheduler *scheduler, jobq__delivery *deliveries, size_t capacity)
{
    const jobq_worker *worker = scheduler->worker;
    const size_t array_length = worker->queue_count + 1; /* never 0 */
    int rc;

    scheduler->queues = jobq__zalloc(array_length * sizeof(*scheduler->queues));
    scheduler->write_ahead->running_tokens = jobq__zalloc(capacity * sizeof(jobq_lease_token));
    if (!scheduler->queues || !scheduler->write_ahead->running_tokens)
        return jobq__error_nomem();
    for (size_t i = 0; i < worker->queue_count; i++)
        scheduler->queues[i] = jobq__slice_text(worker->queues[i]);
    scheduler->outage->exit_code = 1; /* used only if the worker gives up on a failing store */
    /* This process may replace a crashed one that had already connected. */
    scheduler->outage->ever_connected = atomic_load(&scheduler->control_block->registered);

    jobq__heartbeat_init(scheduler);
    jobq__weights_init(scheduler);
    rc = jobq__hooks_init(scheduler);
    if (rc >= 0)
        rc = jobq__active_init(scheduler, scheduler->hooks->queues);
    if (rc >= 0)
        rc = jobq__control_init(scheduler);
    if (rc >= 0)
        rc = jobq__coordination_init(scheduler);
    if (rc >= 0)
        rc = jobq__long_wait_init(scheduler);
    if (rc >= 0)
        rc = jobq__declared_limits_serve(worker->queue, scheduler->queues, worker->queue_count);
    if (rc >= 0)
        rc = jobq__settlements_init(scheduler, capacity);
    if (rc < 0)
        return rc;
    return jobq__jobs_init(scheduler, deliveries, capacity);
}

int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out)
{
    jobq__scheduler *scheduler = allocate();
    int rc;

    if (!scheduler)
        return jobq__error_nomem();
    scheduler->worker = worker;
    scheduler->store = worker->queue->store;
    scheduler->control_block = worker->shared.control_block;
    scheduler->metrics = &worker->queue->metrics;
    scheduler->settings = &worker->run_conf->s;
    scheduler->id = jobq__slice_text(scheduler->control_block->worker_id);
    /* A worker that rests between jobs, or runs only one, does not prefetch. */
    scheduler->prefetch.fixed_count = scheduler->settings->rest_ms > 0 || scheduler->settings->once
                                          ? 0
                                          : scheduler->settings->prefetch;
    scheduler->now_ms = jobq__clock_mono_ms();
    set_limits(scheduler);
    rc = init_modules(scheduler, deliveries, n);
    if (rc < 0) {
        jobq__scheduler_free(scheduler);
        return rc;
    }
    *scheduler_out = scheduler;
    return 0;
}

void jobq__scheduler_free(jobq__scheduler *scheduler)
{
    if (!scheduler)
        return;
    jobq__jobs_free(scheduler);
    jobq__settlements_free(scheduler);
    jobq__active_free(scheduler);
    jobq__control_free(scheduler);
    jobq__coordination_free(scheduler);
    jobq__hooks_free(scheduler);
    jobq__long_wait_free(scheduler);
    jobq__heartbeat_free(scheduler);
    while (scheduler->events->first)
        jobq__event_queue_drop(scheduler);
    jobq__batch_free(&scheduler->peers->records);
    jobq__free(scheduler->resolved->entries);
    jobq__free(scheduler->write_ahead->running_tokens);
    jobq__batch_free(&scheduler->scratch);
    jobq__arena_free(&scheduler->arena);
    jobq__buf_free(&scheduler->backlogs->queues);
    jobq__buf_free(&scheduler->buf);
    jobq__free(scheduler->queues);
    jobq__free(scheduler->children);
    jobq__free(scheduler);
}
