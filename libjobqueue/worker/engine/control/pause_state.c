/* SPDX-License-Identifier: MIT
 *
 * When a queue is paused, the worker stops fetching from it, and returns its unstarted jobs to the
 * store. Running jobs continue. If the whole worker is paused, all its queues count as paused.
 */
#include "worker/engine/control/pause_state.h"

#include <stdio.h>

#include "config/settings.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/job_table.h"

static void update_served_queues(jobq__engine *engine)
{
    jobq__pause_state *pauses = engine->pauses;
    const bool was_serving = !engine->input.control.all_paused;

    pauses->unpaused_queue_count = 0;
    for (size_t i = 0; i < engine->worker->queue_count; i++)
        pauses->unpaused_queue_count += !pauses->paused[i];
    jobq__active_set_pauses(engine, pauses->paused);
    engine->input.control.all_paused =
        pauses->unpaused_queue_count == 0 && engine->worker->queue_count > 0;
    /* The worker normally learns from its fetches when maintenance is due, but it stops fetching
     * once all queues are paused. So maintenance runs now, and each run schedules the next. */
    if (engine->input.control.all_paused && was_serving)
        engine->input.deadlines.maintain_at_ms = engine->now_ms;
}

int jobq__pause_state_init(jobq__engine *engine)
{
    jobq__pause_state *pauses = engine->pauses;
    const size_t n = engine->worker->queue_count + 1; /* never 0 */

    pauses->requests.paused_until_ms = JOBQ__NOT_PAUSED;
    pauses->queue_paused_until_ms = jobq__zalloc(n * sizeof(*pauses->queue_paused_until_ms));
    pauses->paused = jobq__zalloc(n * sizeof(*pauses->paused));
    if (!pauses->queue_paused_until_ms || !pauses->paused)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        pauses->queue_paused_until_ms[i] = JOBQ__NOT_PAUSED;
    update_served_queues(engine);
    return 0;
}

void jobq__pause_state_free(jobq__pause_state *pauses)
{
    jobq__free(pauses->queue_paused_until_ms);
    jobq__free(pauses->paused);
}

void jobq__pause_state_load(jobq__engine *engine, const jobq_pause *stored)
{
    jobq__pause_state *pauses = engine->pauses;

    for (size_t i = 0; i < engine->worker->queue_count; i++)
        pauses->queue_paused_until_ms[i] =
            jobq__pause_until(stored, engine->queues[i],
                              /* ignore_global */ engine->settings->force);
    pauses->requests = jobq__worker_requests_of(stored, engine->id.p);
}

/* ---- giving back the jobs of paused queues --------------------------------------------------- */

static bool is_job_paused(const jobq__engine *engine, const jobq__inflight *inflight)
{
    const jobq_slice queue = jobq__slice(inflight->delivery->queue, inflight->delivery->queue_n);

    for (size_t i = 0; i < engine->worker->queue_count; i++)
        if (engine->pauses->paused[i] && jobq__slice_equal(engine->queues[i], queue))
            return true;
    return engine->pauses->is_worker_paused;
}

/* Each job goes to the front of the prefetched ones, so starting with the last preserves their
 * order. */
static void take_back_paused_jobs(jobq__engine *engine)
{
    jobq__inflight *inflight, *previous;

    for (size_t i = 0; i < engine->child_count; i++)
        for (inflight = engine->children[i].assigned.last; inflight; inflight = previous) {
            previous = inflight->prev;
            if (is_job_paused(engine, inflight))
                jobq__jobs_revoke(engine, inflight);
        }
}

static void requeue_paused_jobs(jobq__engine *engine)
{
    jobq__inflight *inflight, *next;

    take_back_paused_jobs(engine);
    for (inflight = engine->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (is_job_paused(engine, inflight))
            jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* ---- beginning and ending pauses ------------------------------------------------------------- */

static void report_queue_change(jobq__engine *engine, jobq_slice queue, bool paused)
{
    jobq__logger_paused(engine->logger, paused, queue);
    jobq__event_queue_add(engine, paused ? "queue.paused" : "queue.resumed", queue, NULL, 0);
}

typedef enum { PAUSE_UNCHANGED, PAUSE_BEGUN, PAUSE_ENDED } pause_change;

static pause_change classify_change(bool was_paused, bool paused)
{
    if (paused == was_paused)
        return PAUSE_UNCHANGED;
    return paused ? PAUSE_BEGUN : PAUSE_ENDED;
}

/* Updates pauses->paused for the queues with this kind of change. Returns whether any had it. */
static bool update_queue_pauses(jobq__engine *engine, pause_change change, bool should_report)
{
    jobq__pause_state *pauses = engine->pauses;
    const int64_t store_now_ms = jobq__engine_store_now(engine);
    bool changed = false;

    for (size_t i = 0; i < engine->worker->queue_count; i++) {
        const bool paused = pauses->is_worker_paused ||
                            jobq__pause_is_active(pauses->queue_paused_until_ms[i], store_now_ms);

        if (classify_change(pauses->paused[i], paused) != change)
            continue;
        pauses->paused[i] = paused;
        changed = true;
        if (should_report)
            report_queue_change(engine, engine->queues[i], paused);
    }
    return changed;
}

/* Returns the store's time at which the first pause of a queue expires, or 0. */
static int64_t earliest_queue_pause_end(const jobq__engine *engine)
{
    const jobq__pause_state *pauses = engine->pauses;
    int64_t earliest = 0;

    for (size_t i = 0; i < engine->worker->queue_count; i++) {
        const int64_t until_ms = pauses->paused[i] ? pauses->queue_paused_until_ms[i] : 0;

        if (until_ms > 0 && (earliest == 0 || until_ms < earliest))
            earliest = until_ms;
    }
    return earliest;
}

/* Returns the monotonic time at which the next pause expires, or 0. */
static int64_t next_pause_end_ms(const jobq__engine *engine)
{
    const jobq__pause_state *pauses = engine->pauses;
    const int64_t end_ms = pauses->is_worker_paused ? pauses->requests.paused_until_ms
                                                    : earliest_queue_pause_end(engine);

    return end_ms ? engine->now_ms + (end_ms - jobq__engine_store_now(engine)) : 0;
}

/* Applies the start or end of a pause of this worker or its host. */
static pause_change update_worker_pause(jobq__engine *engine, bool should_report)
{
    jobq__pause_state *pauses = engine->pauses;
    const bool paused =
        jobq__pause_is_active(pauses->requests.paused_until_ms, jobq__engine_store_now(engine));
    const pause_change change = classify_change(pauses->is_worker_paused, paused);

    /* The request names either this worker's id or its whole host. */
    engine->input.control.paused_by_id = paused && pauses->requests.is_paused_by_id;
    if (change == PAUSE_UNCHANGED)
        return change;
    if (should_report)
        jobq__logger_note(engine->logger, "an operator's pause of this worker or its host %s",
                          paused ? "has begun" : "has ended");
    pauses->is_worker_paused = paused;
    engine->input.hooks.should_fetch = !paused;
    return change;
}

void jobq__pause_state_apply(jobq__engine *engine, jobq__pause_reports reports)
{
    const pause_change worker_change = update_worker_pause(engine, reports.worker);
    /* A pause of the whole worker is reported once, and not again for each queue. */
    const bool should_report_queues = reports.queues && worker_change == PAUSE_UNCHANGED;
    /* There are two passes, so that all resumed queues are reported before the paused ones. */
    const bool ended = update_queue_pauses(engine, PAUSE_ENDED, should_report_queues);
    const bool begun = update_queue_pauses(engine, PAUSE_BEGUN, should_report_queues) ||
                       worker_change == PAUSE_BEGUN;

    engine->input.control.pause_end_ms = next_pause_end_ms(engine);
    if (!ended && !begun)
        return;
    update_served_queues(engine);
    /* The last fetch may have found nothing, but it covered a different set of queues. */
    jobq__engine_request_fetch(engine);
    if (begun)
        requeue_paused_jobs(engine);
}

/* ---- the stop message ------------------------------------------------------------------------ */

/* Appends `head` and the paused (or unpaused) queues, and returns their number. */
static size_t append_queue_names(const jobq__engine *engine, jobq__buf *text, const char *head,
                                 bool paused)
{
    size_t n = 0;

    for (size_t i = 0; i < engine->worker->queue_count; i++) {
        if (engine->pauses->paused[i] != paused)
            continue;
        jobq__buf_adds(text, n++ ? ", " : head);
        jobq__buf_add(text, engine->queues[i].p, engine->queues[i].n);
    }
    return n;
}

void jobq__pause_state_describe(const jobq__engine *engine, char *out, size_t size)
{
    jobq__buf text = {0};
    size_t n = append_queue_names(engine, &text, " (paused: ", /* paused */ true);

    if (engine->input.fetch.vetoed)
        n += append_queue_names(engine, &text, n ? "; vetoed: " : " (vetoed: ", /* paused */ false);
    if (n && !text.failed && text.n + sizeof(")") > size) {
        text.n = jobq__utf8_truncate(text.p, text.n, size - sizeof("...)"));
        jobq__buf_adds(&text, "...");
    }
    jobq__buf_adds(&text, n ? ")" : "");
    snprintf(out, size, "%s", text.failed ? "" : jobq__buf_text(&text));
    jobq__buf_free(&text);
}
