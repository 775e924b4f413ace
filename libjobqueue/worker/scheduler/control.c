/* SPDX-License-Identifier: MIT
 *
 * Makes a worker obey an operator's requests to pause, restart or stop, and to cancel jobs.
 *
 * 1. Each request increments a counter in the store, the "control version".
 * 2. The store returns that version with every fetch and lease renewal, so noticing a request
 *    usually costs no extra call. jobq__control_record_version keeps it as seen_version.
 * 3. If it has changed, the worker's loop calls jobq__control_read (in the last section), which
 *    reads the requests and applies them with the sections on pauses, restarts and cancellation.
 *
 * The state is in three places:
 *
 *     scheduler->control        what this file has read from the store
 *     scheduler->input.control  its conclusions, from which policy.c selects the loop's next action
 *     scheduler->control_block  memory that all of the worker's processes share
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

    control->unpaused_queue_count = 0;
    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        control->unpaused_queue_count += !control->paused[i];
    jobq__active_set_pauses(scheduler, control->paused);
    scheduler->input.control.all_paused =
        control->unpaused_queue_count == 0 && scheduler->worker->queue_count > 0;
    /* Maintenance makes delayed jobs ready and recovers the jobs of dead workers. The worker
     * normally learns from its fetches when that is due, but it stops fetching once all queues are
     * paused. So maintenance runs now, and each run schedules the next. */
    if (scheduler->input.control.all_paused && was_serving)
        scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms;
}

int jobq__control_init(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    const size_t n = scheduler->worker->queue_count + 1; /* never 0 */

    /* pauses_version and cancels_version are the versions at which the pauses and the cancel
     * requests were last read. -1 means never. */
    control->seen_version = control->pauses_version = control->cancels_version = -1;
    control->requests.paused_until_ms = JOBQ__NOT_PAUSED;
    control->queue_paused_until_ms = jobq__zalloc(n * sizeof(*control->queue_paused_until_ms));
    control->paused = jobq__zalloc(n * sizeof(*control->paused));
    if (!control->queue_paused_until_ms || !control->paused)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        control->queue_paused_until_ms[i] = JOBQ__NOT_PAUSED;
    update_served_queues(scheduler);
    return 0;
}

void jobq__control_free(jobq__scheduler *scheduler)
{
    jobq__batch_free(&scheduler->control->batch);
    jobq__free(scheduler->control->queue_paused_until_ms);
    jobq__free(scheduler->control->paused);
}

/* ---- control version ------------------------------------------------------------------------- */

void jobq__control_record_version(jobq__scheduler *scheduler, int64_t version)
{
    scheduler->control->seen_version = version;
    scheduler->control->version_seen_ms = scheduler->now_ms;
}

/* Returns when to read the changes: a monotonic time, JOBQ__DUE_NOW, or 0 if there are none. */
static int64_t next_read_ms(const jobq__scheduler *scheduler)
{
    const jobq__control *control = scheduler->control;

    /* The store has woken the idle worker because of a request, or nothing has been read yet. */
    if (control->change_reported || control->pauses_version < 0)
        return JOBQ__DUE_NOW;
    return control->seen_version != control->pauses_version
               ? control->last_change_read_ms + MIN_READ_INTERVAL_MS
               : 0;
}

bool jobq__control_is_due(const jobq__scheduler *scheduler)
{
    const int64_t at_ms = next_read_ms(scheduler);

    return at_ms > 0 && scheduler->now_ms >= at_ms;
}

/* Tells the loop when to read known changes, and when to ask for the version if no other call has
 * returned it by then. A time of 0 means that there is no need. */
void jobq__control_update_input(jobq__scheduler *scheduler)
{
    /* A paused worker does not run `failed` callbacks ("hooks") either. */
    if (scheduler->control->is_worker_paused)
        scheduler->input.hooks.should_fetch = scheduler->input.hooks.pending = false;
    scheduler->input.control.read_at_ms = next_read_ms(scheduler);
    scheduler->input.control.poll_at_ms =
        scheduler->control->version_seen_ms ? scheduler->control->version_seen_ms + VERSION_POLL_MS
                                            : 0;
}

/* ---- pauses ---------------------------------------------------------------------------------- */

/* A pause applies to one queue or to the whole worker, in which case all its queues count as
 * paused. Its end (until_ms) is a time on the store's clock, 0 for "until resumed", or
 * JOBQ__NOT_PAUSED. */

/* Whether a pause applies to a job that this worker has fetched. */
static bool is_job_paused(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    const jobq_slice queue = jobq__slice(inflight->delivery->queue, inflight->delivery->queue_n);

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        if (scheduler->control->paused[i] && jobq__slice_equal(scheduler->queues[i], queue))
            return true;
    return scheduler->control->is_worker_paused;
}

/* Moves the paused jobs that child processes have not started back to the prefetched jobs. */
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

/* Returns the paused jobs that have not started to the store. */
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

/* Updates control->paused for the queues with this kind of change. Returns whether any had it. */
static bool update_queue_pauses(jobq__scheduler *scheduler, pause_change change, bool should_report)
{
    jobq__control *control = scheduler->control;
    const int64_t store_now_ms = jobq__scheduler_store_now(scheduler);
    bool changed = false;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        const bool paused = control->is_worker_paused ||
                            jobq__pause_is_active(control->queue_paused_until_ms[i], store_now_ms);

        if (classify_change(control->paused[i], paused) != change)
            continue;
        control->paused[i] = paused;
        changed = true;
        if (should_report)
            report_queue_change(scheduler, scheduler->queues[i], paused);
    }
    return changed;
}

/* Returns the store's time at which the first pause of a queue expires, or 0. */
static int64_t earliest_queue_pause_end(const jobq__scheduler *scheduler)
{
    const jobq__control *control = scheduler->control;
    int64_t earliest = 0;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        const int64_t until_ms = control->paused[i] ? control->queue_paused_until_ms[i] : 0;

        if (until_ms > 0 && (earliest == 0 || until_ms < earliest))
            earliest = until_ms;
    }
    return earliest;
}

/* Returns the monotonic time at which the next pause expires, or 0. */
static int64_t next_pause_end_ms(const jobq__scheduler *scheduler)
{
    const jobq__control *control = scheduler->control;
    const int64_t end_ms = control->is_worker_paused ? control->requests.paused_until_ms
                                                     : earliest_queue_pause_end(scheduler);

    return end_ms ? scheduler->now_ms + (end_ms - jobq__scheduler_store_now(scheduler)) : 0;
}

/* Applies the start or end of a pause of this worker or its host. */
static pause_change update_worker_pause(jobq__scheduler *scheduler, bool should_report)
{
    jobq__control *control = scheduler->control;
    const bool paused = jobq__pause_is_active(control->requests.paused_until_ms,
                                              jobq__scheduler_store_now(scheduler));
    const pause_change change = classify_change(control->is_worker_paused, paused);

    /* The request names either this worker's id or its whole host. */
    scheduler->input.control.paused_by_id = paused && control->requests.is_paused_by_id;
    if (change == PAUSE_UNCHANGED)
        return change;
    if (should_report && !control->single_job)
        jobq__logger_note(scheduler->logger, "an operator's pause of this worker or its host %s",
                          paused ? "has begun" : "has ended");
    control->is_worker_paused = paused;
    scheduler->input.hooks.should_fetch = !paused; /* on resuming, look for `failed` callbacks */
    return change;
}

/* Applies the pauses that have begun or ended, and returns the unstarted jobs of paused queues to
 * the store. */
static void apply_pauses(jobq__scheduler *scheduler)
{
    /* A process that replaces a crashed one must not report the same pauses again. */
    const bool should_report = !scheduler->control->skip_pause_report;
    const pause_change worker_change = update_worker_pause(scheduler, should_report);
    /* A pause of the whole worker is reported once, and not again for each queue. */
    const bool should_report_queues = should_report && worker_change == PAUSE_UNCHANGED;
    const bool ended = update_queue_pauses(scheduler, PAUSE_ENDED, should_report_queues);
    const bool begun = update_queue_pauses(scheduler, PAUSE_BEGUN, should_report_queues) ||
                       worker_change == PAUSE_BEGUN;

    scheduler->control->skip_pause_report = false;
    scheduler->input.control.pause_end_ms = next_pause_end_ms(scheduler);
    if (!ended && !begun)
        return;
    update_served_queues(scheduler);
    /* The last fetch may have found nothing, but it covered a different set of queues. */
    jobq__scheduler_request_fetch(scheduler);
    if (begun)
        requeue_paused_jobs(scheduler);
}

/* Ends the pauses that have expired. No request announces that, so the loop calls this
 * regularly. */
void jobq__control_end_expired_pauses(jobq__scheduler *scheduler)
{
    if (scheduler->input.control.pause_end_ms &&
        scheduler->now_ms >= scheduler->input.control.pause_end_ms)
        apply_pauses(scheduler);
}

/* Appends `head` and the paused (or unpaused) queues, and returns their number. */
static size_t append_queue_names(const jobq__scheduler *scheduler, jobq__buf *text,
                                 const char *head, bool paused)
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

/* Formats a suffix such as " (paused: mail; vetoed: default)" for the message that the worker stops
 * because its queues are empty. The listed queues may still have jobs. Queues are "vetoed" while a
 * listener of the application's `looping` event forbids new jobs. */
void jobq__control_describe_pauses(const jobq__scheduler *scheduler, char *out, size_t size)
{
    jobq__buf text = {0};
    size_t n = append_queue_names(scheduler, &text, " (paused: ", /* paused */ true);

    if (scheduler->input.fetch.vetoed)
        n += append_queue_names(scheduler, &text,
                                n ? "; vetoed: " : " (vetoed: ", /* paused */ false);
    if (n && !text.failed && text.n + 2 > size) {
        text.n = jobq__utf8_truncate(text.p, text.n, size - sizeof("...)"));
        jobq__buf_adds(&text, "...");
    }
    jobq__buf_adds(&text, n ? ")" : "");
    snprintf(out, size, "%s", text.failed ? "" : jobq__buf_text(&text));
    jobq__buf_free(&text);
}

/* ---- restart and stop ------------------------------------------------------------------------ */

/* The store records two kinds of restart requests:
 *
 * - A request for all workers increments the counter `generation`.
 * - A "targeted" request, for certain queues or worker names, is stored with its control version.
 *
 * A "mark" records both numbers at one moment. The worker restarts for any request after the mark
 * at which it started. If that is (generation 2, version 40), it restarts for generation 3, or for
 * a request for one of its queues with version 41. */

/* Returns the mark at which the worker started, and sets it if it is unknown. If the store has
 * been emptied, its counters are below the mark. The mark is then lowered, or the worker would miss
 * the next request. */
static jobq_restart_mark update_start_mark(jobq__scheduler *scheduler, const jobq_control *current)
{
    jobq__shared_mark *shared = &scheduler->control_block->restart_mark;
    jobq_restart_mark mark = jobq__shared_mark_get(shared);

    if (mark.generation == JOBQ__RESTART_MARK_UNKNOWN || current->generation < mark.generation)
        mark.generation = current->generation;
    if (mark.control_version < 0 || current->control_version < mark.control_version)
        mark.control_version = current->control_version;
    jobq__shared_mark_set(shared, mark);
    return mark;
}

/* Returns the control version of the latest restart request for this worker's queues or name, 0 if
 * there is none, or an error code. */
static int64_t find_targeted_restart(jobq__scheduler *scheduler, int64_t start_version,
                                     int64_t current_version)
{
    const char *name = scheduler->settings->name;

    if (current_version == start_version) /* no request since the worker started */
        return 0;
    if (current_version == scheduler->control->pauses_version) /* no request since the last read */
        return scheduler->control->targeted_restart_version;
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    return jobq__restart_latest(scheduler->store, scheduler->queues, scheduler->worker->queue_count,
                                jobq__slice_text(name ? name : ""));
}

/* Sets input.control.restart if a restart has been requested since the worker started. Returns 0 or
 * an error code. */
static int apply_restart_requests(jobq__scheduler *scheduler, const jobq_control *current)
{
    jobq_restart_mark start, seen;
    int64_t request_version;

    if (scheduler->control->single_job) /* the worker stops after one job anyway */
        return 0;

    start = update_start_mark(scheduler, current);
    request_version =
        find_targeted_restart(scheduler, start.control_version, current->control_version);
    if (request_version < 0)
        return (int)request_version;
    scheduler->control->targeted_restart_version = request_version;
    if (current->generation > start.generation || request_version > start.control_version)
        scheduler->input.control.restart = true;

    /* The worker that replaces this one must not restart again for the same requests. */
    seen =
        (jobq_restart_mark){.generation = current->generation,
                            .control_version = jobq__max(request_version, start.control_version)};
    jobq__shared_mark_set(&scheduler->control_block->seen_mark, seen);
    return 0;
}

/* Begins a graceful shutdown if an operator has asked this worker or its host to stop. */
static void apply_stop_request(jobq__scheduler *scheduler)
{
    if (!scheduler->control->requests.must_stop || scheduler->control->single_job)
        return;
    if (jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_COMMAND,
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
        return; /* the handler runs in this process, and reads inflight->cancel */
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

/* `reserved` has the store's records of this worker's jobs, each with its cancel request, if
 * any. */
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

/* Reads the store's pauses, restart counter and control version into `reply`. */
static int fetch_requests(jobq__scheduler *scheduler, jobq_control *reply)
{
    *reply = (jobq_control){.action = JOBQ_CONTROL_READ, .out = &scheduler->control->batch};
    jobq__batch_reset(reply->out);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    return jobq__store_control(scheduler->store, reply);
}

/* Reads and applies all kinds of requests. Store errors go to outage.c, which decides on a
 * retry. */
int jobq__control_read(jobq__scheduler *scheduler)
{
    jobq__control *control = scheduler->control;
    jobq_control reply;
    int rc = fetch_requests(scheduler, &reply);

    if (rc >= 0)
        rc = apply_restart_requests(scheduler, &reply);
    if (rc < 0)
        return jobq__outage_record_failure(scheduler, rc);

    if (reply.now_ms)
        jobq__scheduler_set_clock(scheduler, reply.now_ms);
    jobq__control_record_version(scheduler, reply.control_version);
    if (control->pauses_version >= 0 && control->pauses_version != reply.control_version)
        control->last_change_read_ms = scheduler->now_ms;
    control->pauses_version = reply.control_version;
    control->change_reported = false;

    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        control->queue_paused_until_ms[i] =
            jobq__pause_until(reply.pauses, scheduler->queues[i],
                              /* ignore_global */ scheduler->settings->force);
    control->requests = jobq__worker_requests_of(reply.pauses, scheduler->id.p);
    apply_stop_request(scheduler);
    apply_pauses(scheduler);

    /* Cancel requests are stored with the jobs, so reading them takes a second call. */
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
    jobq_control reply;

    scheduler->now_ms = jobq__clock_mono_ms();
    if (!scheduler->registered || jobq__outage_is_backing_off(scheduler))
        return;
    if (scheduler->now_ms - control->version_seen_ms >= HANDLER_POLL_MS) {
        control->version_seen_ms = scheduler->now_ms;
        if (fetch_requests(scheduler, &reply) < 0)
            return;
        jobq__control_record_version(scheduler, reply.control_version);
    }
    if (control->seen_version != control->cancels_version)
        read_and_apply_cancellations(scheduler);
}
