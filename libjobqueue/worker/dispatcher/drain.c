/* SPDX-License-Identifier: MIT */
#include "worker/dispatcher/drain.h"

#include "worker/engine/children/demand.h"
#include "worker/engine/event_queue.h"

enum { START_TIMEOUT_MS = 10000 }; /* how long the pool's exit waits for the requested child */

/* A child stays until its outcomes are stored, because that raises events such as job.retrying. */
static void remove_idle_children(jobq__drain *state, jobq__engine *engine)
{
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        if (!jobq__child_is_live(child) || child->assigned.count > 0 || child->unsettled > 0)
            continue;
        atomic_store(&child->slot->exit_requested, 1);
        jobq__slot_wake(child->slot);
        state->has_removed_child = true;
    }
}

/* False once the requested child has failed to start. The master clears the request only after it
 * has taken a slot. */
static bool is_child_coming(const jobq__engine *engine)
{
    if (atomic_load(&engine->control_block->needs_event_child))
        return true;
    for (size_t i = 0; i < engine->child_count; i++)
        if (atomic_load(&engine->children[i].slot->state) == JOBQ__SLOT_STARTING ||
            jobq__child_is_live(&engine->children[i]))
            return true;
    return false;
}

/* Requests one child, and returns whether the pool must still wait for it. */
static bool await_child(jobq__drain *state, jobq__engine *engine)
{
    if (!state->requested_child_ms) {
        state->requested_child_ms = engine->now_ms;
        atomic_store(&engine->control_block->needs_event_child, 1);
        jobq__wake_master(&engine->worker->shared);
    }
    return engine->now_ms < state->requested_child_ms + START_TIMEOUT_MS && is_child_coming(engine);
}

void jobq__drain_tick(jobq__drain *state, jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;

    if (input->control.stop == JOBQ__SHUTDOWN_NONE)
        return;
    input->hooks.awaits_child = false;
    if (!engine->events->first) {
        state->requested_child_ms = 0;
        /* Without jobs, the whole pool is about to exit. */
        if (input->jobs.assigned > 0 && !input->control.stop_requested)
            remove_idle_children(state, engine);
    } else if (state->has_removed_child && input->control.stop == JOBQ__SHUTDOWN_DRAIN) {
        input->hooks.awaits_child = await_child(state, engine);
    }
}
