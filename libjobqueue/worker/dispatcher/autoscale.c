/* SPDX-License-Identifier: MIT */
#include "worker/dispatcher/autoscale.h"

#include "config/settings.h"
#include "util/str.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/engine.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/periodic/coordination.h"

enum { CHECK_INTERVAL_MS = 1000 };

static int64_t pool_size(const jobq__engine *engine)
{
    return atomic_load(&engine->control_block->pool_size);
}

static void resize(jobq__engine *engine, int64_t size, const char *reason)
{
    char message[160];
    const jobq_event_field data[] = {{.key = "processes", .number = (double)size},
                                     {.key = "message", .text = message}};

    jobq__format(message, sizeof(message), "Scaling %s to %lld %s: %s",
                 size > pool_size(engine) ? "up" : "down", (long long)size,
                 size == 1 ? "process" : "processes", reason);
    jobq__logger_info(engine->logger, "%s", message);
    jobq__event_queue_add(engine, "worker.scaled", jobq__slice(NULL, 0), data, 2);
    atomic_store(&engine->control_block->pool_size, (uint32_t)size);
    jobq__wake_master(&engine->worker->shared);
    /* Renew the worker's lease now, because that also reports the new size to the store. */
    engine->input.deadlines.renew_at_ms = engine->now_ms;
}

/* ---- growing --------------------------------------------------------------------------------- */

/* While a new child is still booting, the result is false, so that a slow boot causes no further
 * growth. A stuck child, which fails to pick up its next job, counts as busy. */
static bool are_all_busy(const jobq__engine *engine)
{
    int64_t started = 0;

    for (size_t i = 0; i < engine->child_count; i++)
        started += engine->children[i].accepts_jobs || engine->children[i].stuck;
    return engine->input.fetch.children_with_room == 0 && started >= pool_size(engine);
}

static bool has_prefetched_jobs(const jobq__engine *engine)
{
    size_t count = (size_t)engine->input.jobs.prefetched;

    for (size_t i = 0; i < engine->child_count; i++)
        count += jobq__demand_queued(&engine->children[i]);
    return count > 0;
}

/* Returns 1 if another child could start a job of the queue, 0 if not, or an error code. This lists
 * one job instead of counting them, because counting takes longer the more jobs there are. */
static int has_startable_job(jobq__engine *engine, jobq_slice queue)
{
    jobq_list_params list = {.queue = queue,
                             .state = JOBQ_READY,
                             .limit = 1,
                             .keys_only = true,
                             .out = &engine->scratch};
    int rc;

    /* Blocked jobs count if their limit would let one start now. */
    if (jobq__coordination_has_runnable(engine, queue))
        return 1;
    jobq__batch_reset(list.out);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_list(engine->store, &list);
    if (rc < 0 || !list.out->first)
        return rc;
    if (!jobq__coordination_must_block(engine, list.out->first))
        return 1;
    /* The job is listed as ready, but has yet to pass a limit, so another child might not be
     * allowed to start it. Have such jobs moved to "blocked", where the test above covers them next
     * time. */
    jobq__coordination_request_blocking(engine, queue);
    return 0;
}

static bool are_jobs_waiting(jobq__engine *engine)
{
    int rc = 0;

    if (has_prefetched_jobs(engine))
        return true;
    for (size_t i = 0; i < engine->active->queue_count && rc == 0; i++)
        rc = has_startable_job(engine, engine->active->queues[i]);
    /* An error is only logged. If the store is down, the worker's other calls will notice. */
    if (rc < 0 && jobq__engine_should_log(engine, "autoscale", engine->id))
        jobq__logger_warning(engine->logger, "cannot check whether to add processes: %s",
                             jobq_error_message(jobq_error_last()));
    return rc > 0;
}

static bool could_use_another_child(const jobq__engine *engine)
{
    const jobq__policy_input *input = &engine->input;
    const bool jobs_may_become_ready = input->fetch.round_pending;
    const bool has_child_without_work = input->fetch.children_with_room > 0 &&
                                        jobq__policy_queues_are_empty(input) &&
                                        !jobs_may_become_ready;

    if (has_child_without_work)
        return false;
    if (input->fetch.vetoed)
        return false;
    if (atomic_load(&engine->control_block->app_outage.since_ms))
        return false;
    return jobq__policy_may_fetch(input) && jobq__engine_is_connected(engine);
}

static void grow_if_needed(jobq__autoscale *state, jobq__engine *engine)
{
    const int64_t size = pool_size(engine), max = engine->settings->max_processes;
    const bool waited_at_last_check = state->jobs_waited;

    if (size >= max || !could_use_another_child(engine)) {
        state->jobs_waited = false; /* the two checks start over */
        return;
    }

    /* A child that is merely between two jobs only postpones the check. */
    if (engine->now_ms < state->next_check_ms || !are_all_busy(engine))
        return;
    state->next_check_ms = engine->now_ms + CHECK_INTERVAL_MS;
    state->jobs_waited = are_jobs_waiting(engine);
    if (!waited_at_last_check || !state->jobs_waited)
        return;

    resize(engine, jobq__min(2 * size, max), "jobs are waiting");
    *state = (jobq__autoscale){0}; /* growing again takes two new checks */
}

/* ---- shrinking ------------------------------------------------------------------------------- */

/* Whether the pool has more children than its size, so that this child can exit without a resize.
 * That happens, for example, if an extra child was started to run event listeners while all others
 * were busy (engine/periodic/long_wait.c).
 *
 * A child that will soon be restarted (recycle_due) gets its replacement in advance. A pool of 4
 * may thus have 4 old and 4 new children, none of them surplus. Therefore an old child is counted
 * only with the old ones, and a new child with the new ones. */
static bool is_surplus(const jobq__engine *engine, const jobq__child_state *child)
{
    const uint32_t recycle_due = atomic_load(&child->slot->recycle_due);
    int64_t count = 0;

    for (size_t i = 0; i < engine->child_count; i++)
        count += jobq__child_is_live(&engine->children[i]) &&
                 atomic_load(&engine->children[i].slot->recycle_due) == recycle_due;
    return count > pool_size(engine);
}

/* Only this process assigns jobs, so the child cannot have received one in the meantime. */
static void request_exit(jobq__engine *engine, jobq__child_state *child)
{
    atomic_store(&child->slot->exit_requested, 1);
    jobq__slot_wake(child->slot);
    jobq__demand_refresh(engine);
}

static void handle_idle_timeout(jobq__engine *engine, jobq__child_state *child)
{
    char reason[64];

    if (is_surplus(engine, child)) {
        request_exit(engine, child);
    } else if (child->standby) {
        /* While an old child and its replacement both exist, one is on standby and gets no jobs. It
         * would be idle even in a busy pool, so only restart its timer. */
        child->retire_at_ms = 0;
    } else if (pool_size(engine) > engine->settings->processes) {
        jobq__format(reason, sizeof(reason), "child %d was idle for %g s",
                     (int)atomic_load(&child->slot->pid),
                     (double)engine->settings->scale_down_after_ms / 1000);
        /* The size is lowered first, or the master would replace the child. */
        resize(engine, pool_size(engine) - 1, reason);
        request_exit(engine, child);
    }
}

/* Keeps an idle timer per child (retire_at_ms, 0 while it is not idle). Acts on the timers that
 * have expired, and makes the dispatcher wake up for the earliest of the others. */
static void remove_idle_children(jobq__engine *engine)
{
    int64_t *poll_at_ms = &engine->input.deadlines.children_at_ms;

    for (size_t i = 0; i < engine->child_count; i++) {
        jobq__child_state *child = &engine->children[i];

        if (!jobq__child_is_live(child) || jobq__demand_load(child) > 0) {
            child->retire_at_ms = 0;
            continue;
        }
        if (child->retire_at_ms == 0)
            child->retire_at_ms = engine->now_ms + engine->settings->scale_down_after_ms;
        if (engine->now_ms < child->retire_at_ms) {
            if (*poll_at_ms == 0 || child->retire_at_ms < *poll_at_ms)
                *poll_at_ms = child->retire_at_ms;
        } else if (jobq__ring_is_empty(&child->slot->jobs)) {
            /* That ring buffer also carries events for listeners, which the child must read
             * first. */
            handle_idle_timeout(engine, child);
        }
    }
}

void jobq__autoscale_tick(jobq__autoscale *state, jobq__engine *engine)
{
    if (engine->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return;
    remove_idle_children(engine);
    if (engine->settings->max_processes > engine->settings->processes)
        grow_if_needed(state, engine);
}
