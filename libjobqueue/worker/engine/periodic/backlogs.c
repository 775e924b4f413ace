/* SPDX-License-Identifier: MIT
 *
 * Schedules the samples of the backlogs. A sample is a store query, which delays the handing out of
 * jobs. A worker with child processes therefore queries only one queue per "tick", an iteration of
 * its loop. If the samples of the queues mail and sms are both due:
 *
 *     tick   action                        sample_at_ms afterwards
 *     1      selects both, samples mail    now
 *     2      samples sms                   now
 *     3      finds no sample due           when the next one is due
 */
#include "worker/engine/periodic/backlogs.h"

#include "util/rng.h"
#include "worker/engine/fetch/active.h"

enum { SELECT_INTERVAL_MS = 10000, ROUND_ROBIN_QUEUES = 2, SOON_MS = 1000 };

static void select_queues(jobq__engine *engine)
{
    jobq__backlogs *state = engine->backlogs;
    const size_t count = engine->worker->queue_count;

    if (state->next_selection_ms == 0)               /* the first selection */
        state->rotation = (uint16_t)jobq__rng_u64(); /* so that workers start at different queues */

    jobq__buf_reset(&state->queues);
    for (size_t i = 0; i < count; i++) {
        const jobq_slice *queue = &engine->queues[i];
        const bool is_in_rotation = (state->rotation + i) % count < ROUND_ROBIN_QUEUES;

        if (jobq__active_contains(engine, i) || is_in_rotation ||
            jobq__activity_has_backlog(&engine->metrics->activity, *queue))
            jobq__buf_add(&state->queues, queue, sizeof(*queue));
    }

    state->rotation += ROUND_ROBIN_QUEUES;
    state->next_selection_ms = engine->now_ms + SELECT_INTERVAL_MS;
    state->sample_at_ms = engine->now_ms;
}

/* A new selection waits until no sample is due (tick 3 above). Before that, it could drop a queue
 * that has not been sampled yet. */
static bool is_selection_due(const jobq__backlogs *state, int64_t now_ms)
{
    if (state->next_selection_ms == 0)
        return true;
    return now_ms >= state->next_selection_ms && now_ms < state->sample_at_ms;
}

void jobq__backlogs_tick(jobq__engine *engine)
{
    jobq__backlogs *state = engine->backlogs;

    engine->input.deadlines.backlogs_at_ms = 0; /* no wake-up, unless one is set below */
    if (engine->input.outage.failures > 0 || engine->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return;

    if (is_selection_due(state, engine->now_ms))
        select_queues(engine);
    if (engine->now_ms >= state->sample_at_ms) {
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        state->sample_at_ms = jobq__metrics_sample_backlogs(
            engine->metrics, engine->store, (const void *)state->queues.p,
            state->queues.n / sizeof(jobq_slice), /* one_queue */ engine->children != NULL);
    }

    /* Ask the loop to wake up only for a sample that is due soon. A later sample needs no timer,
     * because even an idle worker wakes up to renew its lease. */
    if (state->sample_at_ms < engine->now_ms + SOON_MS)
        engine->input.deadlines.backlogs_at_ms = state->sample_at_ms;
}
