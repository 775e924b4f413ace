/* SPDX-License-Identifier: MIT
 *
 * Applies pause, restart and cancel requests. Each request changes the store's control version, a
 * number that comes back with every lease renewal and every exchange (the call that acknowledges
 * and fetches jobs). The requests themselves are read only when that number changes.
 *
 * A pause applies to a queue, or to the whole worker. In the second case all its queues count as
 * paused. Results go into scheduler->input, from which policy.c selects the next actions.
 */
#include "worker/scheduler/control.h"

#include <stdio.h>

#include "api/admin/restarts.h"
#include "core/pauses.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/scheduler/active.h"
#include "worker/scheduler/event_queue.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/members.h"
#include "worker/scheduler/outage.h"

enum {
    VERSION_POLL_MS = 500,      /* polling interval when no other call returns the version */
    MIN_READ_INTERVAL_MS = 100, /* minimum interval between reads of changes */
    HANDLER_POLL_MS = 800       /* minimum polling interval while a handler blocks the loop */
};

/* ---- setup ----------------------------------------------------------------------------------- */

/* Recomputes which queues are served (not paused) after control->paused has changed. */
static void update_served_queues(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    const bool was_serving = !scheduler->input.control.all_paused;

    control->served_count = 0;
    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        control->served_count += !control->paused[i];
    jobq__active_set_pauses(scheduler, control->paused);
    scheduler->input.control.all_paused =
        control->served_count == 0 && scheduler->worker->queue_count > 0;
    /* Fetches normally report when maintenance is due. With the last queue paused there are no more
     * fetches, so run maintenance now, which also schedules its next run. */
    if (scheduler->input.control.all_paused && was_serving)
        scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms;
}

int jobq__control_init(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    const size_t n = scheduler->worker->queue_count + 1; /* never 0 */

    /* These are the latest version that the store has reported, and the versions at which the
     * pauses and the cancellations were last read. -1 means none yet. */
    control->seen_version = control->pauses_version = control->cancels_version = -1;
    control->requests.paused_until_ms = JOBQ__NOT_PAUSED;
    control->until_ms = jobq__zalloc(n * sizeof(*control->until_ms));
    control->paused = jobq__zalloc(n * sizeof(*control->paused));
    if (!control->until_ms || !control->paused)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        control->until_ms[i] = JOBQ__NOT_PAUSED;
    update_served_queues(scheduler);
    return 0;
}

void jobq__control_free(jobq__scheduler *scheduler)
{
    jobq__batch_free(&scheduler->control->batch);
    jobq__free(scheduler->control->until_ms);
    jobq__free(scheduler->control->paused);
}

/* ---- control version ------------------------------------------------------------------------- */

void jobq__control_record_version(jobq__scheduler *scheduler, int64_t version)
{
    scheduler->control->seen_version = version;
    scheduler->control->seen_ms = scheduler->now_ms;
}

/* Returns when to read the changes: a monotonic time, JOBQ__DUE_NOW, or 0 if there are none. */
static int64_t next_read_ms(const jobq__scheduler *scheduler)
{
    const jobq__control *control = scheduler->control;

    if (control->change_reported || control->pauses_version < 0)
        return JOBQ__DUE_NOW;
    return control->seen_version != control->pauses_version
               ? control->changed_ms + MIN_READ_INTERVAL_MS
               : 0;
}

bool jobq__control_is_due(const jobq__scheduler *scheduler)
{
    const int64_t at_ms = next_read_ms(scheduler);

    return at_ms > 0 && scheduler->now_ms >= at_ms;
}

void jobq__control_update_input(jobq__scheduler *scheduler)
{
    /* A paused worker does not run `failed` callbacks ("hooks") either. */
    if (scheduler->control->is_worker_paused)
        scheduler->input.hooks.poll = scheduler->input.hooks.pending = false;
    scheduler->input.control.changed_at_ms = next_read_ms(scheduler);
    scheduler->input.control.poll_at_ms =
        scheduler->control->seen_ms ? scheduler->control->seen_ms + VERSION_POLL_MS : 0;
}

/* ---- pauses ---------------------------------------------------------------------------------- */

static bool is_paused(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq_slice queue = jobq__slice(inflight->delivery->queue, inflight->delivery->queue_n);

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        if (scheduler->control->paused[i] && jobq__slice_equal(scheduler->queues[i], queue))
            return true;
    return scheduler->control->is_worker_paused;
}

static void requeue_paused_jobs(jobq__scheduler *scheduler)
{
    jobq__inflight *inflight, *other;

    for (size_t i = 0; i < scheduler->child_count; i++)
        for (inflight = scheduler->children[i].assigned.last; inflight; inflight = other) {
            other = inflight->prev;
            if (is_paused(scheduler, inflight))
                jobq__jobs_revoke(scheduler, inflight);
        }
    for (inflight = scheduler->jobs->prefetched.first; inflight; inflight = other) {
        other = inflight->next;
        if (is_paused(scheduler, inflight))
            jobq__jobs_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* Applies pauses that have begun (or ended, if `paused` is false). Returns whether any did. */
static bool update_paused_queues(jobq__scheduler *scheduler, bool paused)
{
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);
    bool changed = false;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        const bool is_active = scheduler->control->is_worker_paused ||
                               jobq__pause_is_active(scheduler->control->until_ms[i], store_now_ms);

        if (is_active != paused || scheduler->control->paused[i] == paused)
            continue;
        scheduler->control->paused[i] = paused;
        changed = true;
        if (scheduler->control->silent)
            continue;
        jobq__logger_paused(scheduler->logger, paused, scheduler->queues[i]);
        jobq__event_queue_add(scheduler, paused ? "queue.paused" : "queue.resumed",
                              scheduler->queues[i], NULL, 0);
    }
    return changed;
}

/* Returns the monotonic time at which the next pause expires, or 0. */
static int64_t next_pause_end_ms(const jobq__scheduler *scheduler)
{
    const jobq__control *control = scheduler->control;
    int64_t next = control->is_worker_paused ? control->requests.paused_until_ms : 0;

    for (size_t i = 0; i < scheduler->worker->queue_count && !control->is_worker_paused; i++) {
        const int64_t until_ms =
            scheduler->control->paused[i] ? scheduler->control->until_ms[i] : 0;

        if (until_ms > 0 && (next == 0 || until_ms < next))
            next = until_ms;
    }
    return next ? scheduler->now_ms + (next - jobq__scheduler_store_now(scheduler)) : 0;
}

/* Applies the start or end of a pause of this worker or its host. Returns true if such a pause has
 * just begun. */
static bool update_worker_pause(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    const bool paused = jobq__pause_is_active(control->requests.paused_until_ms,
                                              jobq__scheduler_store_now(scheduler));

    scheduler->input.control.paused_by_id = paused && control->requests.is_paused_by_id;
    if (paused == control->is_worker_paused)
        return false;
    if (!control->silent && !control->single_job)
        jobq__logger_note(scheduler->logger, "an operator's pause of this worker or its host %s",
                          paused ? "has begun" : "has ended");
    control->is_worker_paused = paused;
    control->silent = true; /* see apply_pauses */
    scheduler->input.hooks.poll = !paused;
    return paused;
}

/* Applies the pauses that have begun or ended, and returns the unstarted jobs of paused queues to
 * the store.
 *
 * control->silent suppresses the log lines and events about queues for one call. It is set when the
 * whole worker is paused or resumed, because the queues themselves have not changed. It is also set
 * when this process replaces a crashed one, which has already reported the pauses. */
static void apply_pauses(jobq__scheduler *scheduler)
{
    const bool worker_paused = update_worker_pause(scheduler);
    const bool ended = update_paused_queues(scheduler, /* paused */ false),
               begun = update_paused_queues(scheduler, /* paused */ true) || worker_paused;

    scheduler->control->silent = false;
    scheduler->input.control.pause_end_ms = next_pause_end_ms(scheduler);
    if (!ended && !begun)
        return;
    update_served_queues(scheduler);
    /* The last fetch may have found nothing, but it covered a different set of queues. */
    jobq__scheduler_request_fetch(scheduler);
    if (begun)
        requeue_paused_jobs(scheduler);
}

void jobq__control_tick(jobq__scheduler *scheduler)
{
    if (scheduler->input.control.pause_end_ms &&
        scheduler->now_ms >= scheduler->input.control.pause_end_ms)
        apply_pauses(scheduler);
}

/* Appends `head` and the paused (or unpaused) queues, and returns their number. The stop message
 * lists them because a worker that exits when its queues are empty treats paused queues, and those
 * vetoed by a `looping` listener, as empty. */
static size_t list_queues(const jobq__scheduler *scheduler, jobq__buf *text, const char *head,
                          bool paused)
{
    size_t n = 0;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        if (scheduler->control->paused[i] != paused)
            continue;
        jobq__buf_adds(text, n++ ? ", " : head);
        jobq__buf_add(text, scheduler->queues[i].p, scheduler->queues[i].n);
    }
    return n;
}

void jobq__control_describe_pauses(const jobq__scheduler *scheduler, char *out, size_t size)
{
    jobq__buf text = {0};
    size_t n = list_queues(scheduler, &text, " (paused: ", /* paused */ true);

    if (scheduler->input.fetch.vetoed)
        n += list_queues(scheduler, &text, n ? "; vetoed: " : " (vetoed: ", /* paused */ false);
    if (n && !text.failed && text.n + 2 > size) {
        text.n = jobq__utf8_truncate(text.p, text.n, size - sizeof("...)"));
        jobq__buf_adds(&text, "...");
    }
    jobq__buf_adds(&text, n ? ")" : "");
    snprintf(out, size, "%s", text.failed ? "" : jobq__buf_text(&text));
    jobq__buf_free(&text);
}

/* ---- restart --------------------------------------------------------------------------------- */

/* Returns the control version of the latest restart request for this worker's queues or name, 0 if
 * there is none, or an error code. */
static int64_t read_targeted_restart(jobq__scheduler *scheduler)
{
    const char *name = scheduler->settings->name;

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    return jobq__restart_latest(scheduler->store, scheduler->queues, scheduler->worker->queue_count,
                                jobq__slice_text(name ? name : ""));
}

/* Sets input.control.restart if a restart has been requested since the worker started. Returns 0 or
 * an error code. `mark` holds two counters of the store from the time of that start:
 * - `generation` is incremented by a request to restart all workers.
 * - `control_version` is compared with the version of a request for certain queues or worker
 *   names. */
static int apply_restart_requests(jobq__scheduler *scheduler, const jobq_control *current)
{
    jobq__shared_mark *shared = &scheduler->control_block->restart_mark;
    jobq_restart_mark mark = jobq__shared_mark_get(shared);
    int64_t request_version = scheduler->control->targeted_restart;

    if (scheduler->control->single_job)
        return 0;

    /* The first read sets the mark. Counters below the mark mean that the store was replaced or
     * emptied. The worker then adopts them, or it would miss the next request. */
    if (mark.generation == JOBQ__RESTART_MARK_UNKNOWN || current->generation < mark.generation)
        mark.generation = current->generation;
    if (mark.control_version < 0 || current->control_version < mark.control_version)
        mark.control_version = current->control_version;
    jobq__shared_mark_set(shared, mark);

    /* Targeted requests take another store call, which is made only if the version has changed. */
    if (current->control_version == mark.control_version)
        request_version = 0;
    else if (current->control_version != scheduler->control->pauses_version)
        request_version = read_targeted_restart(scheduler);
    if (request_version < 0)
        return (int)request_version;
    scheduler->control->targeted_restart = request_version;
    if (current->generation > mark.generation || request_version > mark.control_version)
        scheduler->input.control.restart = true;

    /* The worker that replaces this one ignores the requests up to seen_mark. */
    mark.generation = current->generation;
    mark.control_version = jobq__max(request_version, mark.control_version);
    jobq__shared_mark_set(&scheduler->control_block->seen_mark, mark);
    return 0;
}

static void apply_stop_request(jobq__scheduler *scheduler)
{
    if (scheduler->control->requests.must_stop && !scheduler->control->single_job &&
        jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_COMMAND,
                                 /* number */ 0))
        jobq__wake_master(&scheduler->worker->shared);
}

/* ---- cancellation ---------------------------------------------------------------------------- */

/* Cancels a job that was sent to a child process. If it has not started, it is taken back and
 * ended. Otherwise it is flagged in the child's shared memory (`slot`), where its handler can
 * notice the request. For a "hard" cancellation, the master process also interrupts the handler. */
static void cancel_assigned(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const uint64_t number = inflight->delivery->number;
    jobq__slot *slot =
        scheduler->children ? scheduler->children[inflight->delivery->slot].slot : NULL;

    if (!slot)
        return; /* without children, the handler reads inflight->cancel */
    if (jobq__slot_revoke(slot, number)) {
        jobq__members_end_cancelled(scheduler, inflight);
        return;
    }
    jobq__slot_mark(slot, number, JOBQ__MARK_CANCELLED);
    if (inflight->cancel != JOBQ_CANCEL_HARD)
        return;
    jobq__slot_mark(slot, number, JOBQ__MARK_HARD_CANCEL);
    jobq__wake_master(&scheduler->worker->shared);
}

/* `cancel` is a JOBQ_CANCEL_* level, ordered NONE < SOFT < HARD. Only a higher level than before
 * has an effect. A job that awaits_exit has already finished. */
static void cancel_job(jobq__scheduler *scheduler, jobq__inflight *inflight, uint8_t cancel)
{
    if (cancel <= inflight->cancel)
        return;
    inflight->cancel = cancel;
    if (inflight->phase == JOBQ__INFLIGHT_PREFETCHED)
        jobq__members_end_cancelled(scheduler, inflight);
    else if (inflight->phase == JOBQ__INFLIGHT_ASSIGNED && !inflight->awaits_exit)
        cancel_assigned(scheduler, inflight);
}

void jobq__control_apply_cancellations(jobq__scheduler *scheduler, const jobq_batch *reserved)
{
    for (const jobq_record *record = reserved->first; record; record = record->next) {
        jobq__inflight *inflight =
            record->cancel ? jobq__jobs_find(scheduler, record->token) : NULL;

        if (inflight)
            cancel_job(scheduler, inflight, record->cancel);
    }
}

static int read_and_apply_cancellations(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    const int64_t version = control->seen_version;
    int rc = 0;

    jobq__batch_reset(&control->batch);
    if (jobq__jobs_count(scheduler) > 0) {
        jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
        rc = jobq__store_list_reserved(scheduler->store, scheduler->id, &control->batch);
    }
    if (rc < 0)
        return rc;
    jobq__control_apply_cancellations(scheduler, &control->batch);
    control->cancels_version = version;
    return 0;
}

/* ---- reading from the store ------------------------------------------------------------------ */

static int read_control(jobq__scheduler *scheduler, jobq_control *params)
{
    *params = (jobq_control){.action = JOBQ_CONTROL_READ, .out = &scheduler->control->batch};
    jobq__batch_reset(params->out);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    return jobq__store_control(scheduler->store, params);
}

int jobq__control_read(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    jobq_control params;
    int rc = read_control(scheduler, &params);

    if (rc >= 0)
        rc = apply_restart_requests(scheduler, &params);
    if (rc < 0)
        return jobq__outage_record_failure(scheduler, rc);

    if (params.now_ms)
        jobq__scheduler_set_clock(scheduler, params.now_ms);
    jobq__control_record_version(scheduler, params.control_version);
    if (control->pauses_version >= 0 && control->pauses_version != params.control_version)
        control->changed_ms = scheduler->now_ms;
    control->pauses_version = params.control_version;
    control->change_reported = false;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        control->until_ms[i] =
            jobq__pause_until(params.pauses, scheduler->queues[i], scheduler->settings->force);
    control->requests = jobq__worker_requests_of(params.pauses, scheduler->id.p);
    apply_stop_request(scheduler);
    apply_pauses(scheduler);

    if (control->seen_version == control->cancels_version)
        return 0;
    rc = read_and_apply_cancellations(scheduler);
    return rc < 0 ? jobq__outage_record_failure(scheduler, rc) : 0;
}

/* Looks for cancel requests while a handler runs in this process and so blocks the main loop. Store
 * errors are ignored, because the main loop handles outages. */
void jobq__control_poll_cancellations(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    jobq_control params;

    scheduler->now_ms = jobq__clock_mono_ms();
    if (!scheduler->registered || jobq__outage_is_backing_off(scheduler) ||
        (control->seen_version == control->cancels_version &&
         scheduler->now_ms - control->seen_ms < HANDLER_POLL_MS))
        return;
    if (scheduler->now_ms - control->seen_ms >= HANDLER_POLL_MS) {
        control->seen_ms = scheduler->now_ms;
        if (read_control(scheduler, &params) < 0)
            return;
        jobq__control_record_version(scheduler, params.control_version);
    }
    if (control->seen_version != control->cancels_version)
        read_and_apply_cancellations(scheduler);
}
