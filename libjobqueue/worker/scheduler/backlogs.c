/* SPDX-License-Identifier: MIT
 *
 * Decides when the worker records the backlogs of which queues (rule N9).
 */
#include "worker/scheduler/backlogs.h"

#include "util/rng.h"
#include "worker/scheduler/active.h"

enum { SELECT_INTERVAL_MS = 10000, TURNS_PER_SELECTION = 2, SOON_MS = 1000 };

/* A queue that is not active (active.h) can have delayed or blocked jobs. Such queues take turns,
 * and stay selected for as long as they have a backlog. */
static void select_queues(jobq__scheduler *scheduler)
{
    jobq__backlogs *state = scheduler->backlogs;
    const size_t count = scheduler->worker->queue_count;

    if (state->select_at_ms == 0)
        state->next_in_turn = (uint16_t)jobq__rng_u64();
    jobq__buf_reset(&state->queues);
    for (size_t i = 0; i < count; i++)
        if (scheduler->active->since_ms[i] ||
            (state->next_in_turn + i) % count < TURNS_PER_SELECTION ||
            jobq__activity_has_backlog(&scheduler->metrics->activity, scheduler->queues[i]))
            jobq__buf_add(&state->queues, &scheduler->queues[i], sizeof(jobq_slice));
    state->next_in_turn += TURNS_PER_SELECTION;
    state->select_at_ms = scheduler->now_ms + SELECT_INTERVAL_MS;
    state->sample_at_ms = scheduler->now_ms;
}

void jobq__backlogs_tick(jobq__scheduler *scheduler)
{
    jobq__backlogs *state = scheduler->backlogs;

    scheduler->input.deadlines.backlogs_at_ms = 0;
    if (scheduler->input.outage.failures > 0 ||
        scheduler->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return;
    if (state->select_at_ms == 0 ||
        (scheduler->now_ms >= state->select_at_ms && scheduler->now_ms < state->sample_at_ms))
        select_queues(scheduler);
    if (scheduler->now_ms >= state->sample_at_ms) {
        jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
        state->sample_at_ms = jobq__metrics_sample_backlogs(
            scheduler->metrics, scheduler->store, (const void *)state->queues.p,
            state->queues.n / sizeof(jobq_slice), /* one_step */ scheduler->children != NULL);
    }
    /* Only the next step needs a timer, because even an idle worker wakes up to renew its lease. */
    if (state->sample_at_ms < scheduler->now_ms + SOON_MS)
        scheduler->input.deadlines.backlogs_at_ms = state->sample_at_ms;
}
