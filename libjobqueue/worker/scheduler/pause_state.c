/* SPDX-License-Identifier: MIT
 *
 * When a queue is paused, the worker stops fetching from it, and returns its unstarted jobs to the
 * store. Running jobs continue. If the whole worker is paused, all its queues count as paused.
 */
#include "worker/scheduler/pause_state.h"

#include <stdio.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/job_table.h"

static void update_served_queues(jobq__scheduler *scheduler)
{
    jobq__pause_state *pauses = scheduler->pauses;
    const bool was_serving = !scheduler->input.control.all_paused;

    pauses->unpaused_queue_count = 0;
    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        pauses->unpaused_queue_count += !pauses->paused[i];
    jobq__active_set_pauses(scheduler, pauses->paused);
    scheduler->input.control.all_paused =
        pauses->unpaused_queue_count == 0 && scheduler->worker->queue_count > 0;
    /* The worker normally learns from its fetches when maintenance is due, but it stops fetching
     * once all queues are paused. So maintenance runs now, and each run schedules the next. */
    if (scheduler->input.control.all_paused && was_serving)
        scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms;
}

int jobq__pause_state_init(jobq__scheduler *scheduler)
{
    jobq__pause_state *pauses = scheduler->pauses;
    const size_t n = scheduler->worker->queue_count + 1; /* never 0 */

    pauses->requests.paused_until_ms = JOBQ__NOT_PAUSED;
    pauses->queue_paused_until_ms = jobq__zalloc(n * sizeof(*pauses->queue_paused_until_ms));
    pauses->paused = jobq__zalloc(n * sizeof(*pauses->paused));
    if (!pauses->queue_paused_until_ms || !pauses->paused)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        pauses->queue_paused_until_ms[i] = JOBQ__NOT_PAUSED;
    update_served_queues(scheduler);
    return 0;
}

void jobq__pause_state_free(jobq__pause_state *pauses)
{
    jobq__free(pauses->queue_paused_until_ms);
    jobq__free(pauses->paused);
}

void jobq__pause_state_load(jobq__scheduler *scheduler, const jobq_pause *stored)
{
    jobq__pause_state *pauses = scheduler->pauses;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        pauses->queue_paused_until_ms[i] =
            jobq__pause_until(stored, scheduler->queues[i],
                              /* ignore_global */ scheduler->settings->force);
    pauses->requests = jobq__worker_requests_of(stored, scheduler->id.p);
}

/* ---- giving back the jobs of paused queues --------------------------------------------------- */

static bool is_job_paused(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq_slice queue = jobq__slice(inflight->delivery->queue, inflight->delivery->queue_n);

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        if (scheduler->pauses->paused[i] && jobq__slice_equal(scheduler->queues[i], queue))
            return true;
    return scheduler->pauses->is_worker_paused;
}

/* Each job goes to the front of the prefetched ones, so starting with the last preserves their
 * order. */
static void take_back_paused_jobs(jobq__scheduler *scheduler)
{
    jobq__inflight *inflight, *previous;

    for (size_t i = 0; i < scheduler->child_count; i++)
        for (inflight = scheduler->children[i].assigned.last; inflight; inflight = previous) {
            previous = inflight->prev;
            if (is_job_paused(scheduler, inflight))
                jobq__jobs_revoke(scheduler, inflight);
        }
}

static void requeue_paused_jobs(jobq__scheduler *scheduler)
{
    jobq__inflight *inflight, *next;

    take_back_paused_jobs(scheduler);
    for (inflight = scheduler->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (is_job_paused(scheduler, inflight))
            jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* ---- beginning and ending pauses ------------------------------------------------------------- */

static void report_queue_change(jobq__scheduler *scheduler, jobq_slice queue, bool paused)
{
    jobq__logger_paused(scheduler->logger, paused, queue);
    jobq__event_queue_add(scheduler, paused ? "queue.paused" : "queue.resumed", queue, NULL, 0);
}

typedef enum { PAUSE_UNCHANGED, PAUSE_BEGUN, PAUSE_ENDED } pause_change;

static pause_change classify_change(bool was_paused, bool paused)
{
    if (paused == was_paused)
        return PAUSE_UNCHANGED;
    return paused ? PAUSE_BEGUN : PAUSE_ENDED;
}

/* Updates pauses->paused for the queues with this kind of change. Returns whether any had it. */
static bool update_queue_pauses(jobq__scheduler *scheduler, pause_change change, bool should_report)
{
    jobq__pause_state *pauses = scheduler->pauses;
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);
    bool changed = false;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        const bool paused = pauses->is_worker_paused ||
                            jobq__pause_is_active(pauses->queue_paused_until_ms[i], store_now_ms);

        if (classify_change(pauses->paused[i], paused) != change)
            continue;
        pauses->paused[i] = paused;
        changed = true;
        if (should_report)
            report_queue_change(scheduler, scheduler->queues[i], paused);
    }
    return changed;
}

/* Returns the store's time at which the first pause of a queue expires, or 0. */
static int64_t earliest_queue_pause_end(const jobq__scheduler *scheduler)
{
    const jobq__pause_state *pauses = scheduler->pauses;
    int64_t earliest = 0;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        const int64_t until_ms = pauses->paused[i] ? pauses->queue_paused_until_ms[i] : 0;

        if (until_ms > 0 && (earliest == 0 || until_ms < earliest))
            earliest = until_ms;
    }
    return earliest;
}

/* Returns the monotonic time at which the next pause expires, or 0. */
static int64_t next_pause_end_ms(const jobq__scheduler *scheduler)
{
    const jobq__pause_state *pauses = scheduler->pauses;
    const int64_t end_ms = pauses->is_worker_paused ? pauses->requests.paused_until_ms
                                                    : earliest_queue_pause_end(scheduler);

    return end_ms ? scheduler->now_ms + (end_ms - jobq__scheduler_store_now(scheduler)) : 0;
}

/* Applies the start or end of a pause of this worker or its host. */
static pause_change update_worker_pause(jobq__scheduler *scheduler, bool should_report)
{
    jobq__pause_state *pauses = scheduler->pauses;
    const bool paused = jobq__pause_is_active(pauses->requests.paused_until_ms,
                                              jobq__scheduler_store_now(scheduler));
    const pause_change change = classify_change(pauses->is_worker_paused, paused);

    /* The request names either this worker's id or its whole host. */
    scheduler->input.control.paused_by_id = paused && pauses->requests.is_paused_by_id;
    if (change == PAUSE_UNCHANGED)
        return change;
    if (should_report)
        jobq__logger_note(scheduler->logger, "an operator's pause of this worker or its host %s",
                          paused ? "has begun" : "has ended");
    pauses->is_worker_paused = paused;
    scheduler->input.hooks.should_fetch = !paused;
    return change;
}

void jobq__pause_state_apply(jobq__scheduler *scheduler, jobq__pause_reports reports)
{
    const pause_change worker_change = update_worker_pause(scheduler, reports.worker);
    /* A pause of the whole worker is reported once, and not again for each queue. */
    const bool should_report_queues = reports.queues && worker_change == PAUSE_UNCHANGED;
    /* There are two passes, so that all resumed queues are reported before the paused ones. */
    const bool ended = update_queue_pauses(scheduler, PAUSE_ENDED, should_report_queues);
    const bool begun = update_queue_pauses(scheduler, PAUSE_BEGUN, should_report_queues) ||
                       worker_change == PAUSE_BEGUN;

    scheduler->input.control.pause_end_ms = next_pause_end_ms(scheduler);
    if (!ended && !begun)
        return;
    update_served_queues(scheduler);
    /* The last fetch may have found nothing, but it covered a different set of queues. */
    jobq__scheduler_request_fetch(scheduler);
    if (begun)
        requeue_paused_jobs(scheduler);
}

/* ---- the stop message ------------------------------------------------------------------------ */

/* Appends `head` and the paused (or unpaused) queues, and returns their number. */
static size_t append_queue_names(const jobq__scheduler *scheduler, jobq__buf *text,
                                 const char *head, bool paused)
{
    size_t n = 0;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        if (scheduler->pauses->paused[i] != paused)
            continue;
        jobq__buf_adds(text, n++ ? ", " : head);
        jobq__buf_add(text, scheduler->queues[i].p, scheduler->queues[i].n);
    }
    return n;
}

void jobq__pause_state_describe(const jobq__scheduler *scheduler, char *out, size_t size)
{
    jobq__buf text = {0};
    size_t n = append_queue_names(scheduler, &text, " (paused: ", /* paused */ true);

    if (scheduler->input.fetch.vetoed)
        n += append_queue_names(scheduler, &text,
                                n ? "; vetoed: " : " (vetoed: ", /* paused */ false);
    if (n && !text.failed && text.n + sizeof(")") > size) {
        text.n = jobq__utf8_truncate(text.p, text.n, size - sizeof("...)"));
        jobq__buf_adds(&text, "...");
    }
    jobq__buf_adds(&text, n ? ")" : "");
    snprintf(out, size, "%s", text.failed ? "" : jobq__buf_text(&text));
    jobq__buf_free(&text);
}
