/* SPDX-License-Identifier: MIT */
#include "worker/engine/periodic/unserved.h"

#include <string.h>

#include "config/settings.h"
#include "core/control/pauses.h"
#include "util/error.h"
#include "util/shell.h"
#include "worker/engine/fetch/peers.h"
#include "worker/engine/periodic/long_wait.h"

enum {
    FIRST_PASS_MS = 5000, /* workers that start together have registered by then */
    PASS_INTERVAL_MS = 60000,
    QUEUES_PER_TICK = 8 /* jobs are dispatched between ticks */
};

/* Whether the handler declares a queue that neither this worker nor an earlier handler has. */
static bool declares_further_queue(const jobq_worker *worker, size_t index)
{
    const char *queue = worker->handlers[index].queue;

    if (!queue)
        return false;
    for (size_t i = 0; i < worker->queue_count; i++)
        if (strcmp(worker->queues[i], queue) == 0)
            return false;
    for (size_t i = 0; i < index; i++)
        if (worker->handlers[i].queue && strcmp(worker->handlers[i].queue, queue) == 0)
            return false;
    return true;
}

/* Returns 1, 0 or an error code. Without a worker, a delayed job may stay so after it is due. */
static int has_due_job(jobq__engine *engine, jobq_slice queue)
{
    static const uint8_t states[] = {JOBQ_READY, JOBQ_BLOCKED, JOBQ_DELAYED};

    for (size_t i = 0; i < sizeof(states); i++) {
        const jobq_record *job;
        const int rc = jobq__read_first_job(engine, queue, states[i], &job);

        if (rc < 0)
            return rc;
        if (job && job->available_at_ms <= jobq__engine_store_now(engine))
            return 1;
    }
    return 0;
}

/* Returns 0 or an error code. The worker keeps the pauses of only its own queues. */
static int warn_unless_paused(jobq__engine *engine, const char *queue)
{
    jobq_control read = {.action = JOBQ_CONTROL_READ, .out = &engine->scratch};
    char word[JOBQ__SHELL_WORD_SIZE];
    int64_t until_ms;
    int rc;

    jobq__batch_reset(read.out);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_control(engine->store, &read);
    if (rc < 0)
        return rc;

    until_ms = jobq__pause_until(read.pauses, jobq__slice_text(queue), /* ignore_global */ false);
    if (!jobq__pause_is_active(until_ms, read.now_ms))
        jobq__logger_warning(engine->logger,
                             "jobs are waiting in the queue \"%s\", which no worker serves; start "
                             "a worker with --queue=%s",
                             queue, jobq__shell_quote(queue, word));
    return 0;
}

static int check_queue(jobq__engine *engine, const char *queue)
{
    int rc = 0;

    if (jobq__peers_ignore_queue(engine, jobq__slice_text(queue)))
        rc = has_due_job(engine, jobq__slice_text(queue));
    return rc > 0 ? warn_unless_paused(engine, queue) : rc;
}

/* An error ends only the pass. The worker's other store calls detect an outage. */
static void continue_pass(jobq__engine *engine)
{
    const jobq_worker *worker = engine->worker;
    jobq__unserved *state = engine->unserved;

    for (int checked = 0; state->unvisited > 0 && checked < QUEUES_PER_TICK;) {
        const size_t i = worker->handler_count - state->unvisited;

        state->unvisited--;
        if (!declares_further_queue(worker, i))
            continue;
        checked++;
        if (check_queue(engine, worker->handlers[i].queue) < 0) {
            jobq__logger_warning(engine->logger, "cannot check for jobs without a worker: %s",
                                 jobq_error_message(jobq_error_last()));
            state->unvisited = 0;
        }
    }
}

void jobq__unserved_tick(jobq__engine *engine)
{
    jobq__unserved *state = engine->unserved;

    if (!engine->settings->default_queues || engine->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return;
    if (state->next_pass_ms == 0)
        state->next_pass_ms = engine->now_ms + FIRST_PASS_MS;
    if (state->unvisited == 0 && engine->now_ms >= state->next_pass_ms) {
        state->next_pass_ms = engine->now_ms + PASS_INTERVAL_MS;
        state->unvisited = engine->worker->handler_count;
    }
    continue_pass(engine);
}
