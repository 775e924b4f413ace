/* SPDX-License-Identifier: MIT
 *
 * Reads an operator's requests. The worker keeps three copies of the control version. After a
 * request has raised it from 7 to 8:
 *
 *                                            seen_version   applied_version   cancels_version
 *     1. a fetch returns the version         8              7                 7
 *     2. pauses, restarts, stops are read    8              8                 7
 *     3. cancel requests are read            8              8                 8
 *
 * The worker's loop calls jobq__control_read for steps 2 and 3. While a handler blocks that loop,
 * jobq__control_poll_cancellations does step 3 alone, which is why it has its own copy.
 */
#include "worker/engine/control/control.h"

#include "api/control/restarts.h"
#include "config/settings.h"
#include "util/clock.h"
#include "worker/engine/control/cancellation.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"
#include "worker/engine/state.h"

enum {
    VERSION_POLL_MS = 500,      /* polling interval when no other call returns the version */
    MIN_READ_INTERVAL_MS = 100, /* minimum interval between reads of changes */
    HANDLER_POLL_MS = 800       /* minimum polling interval while a handler blocks the loop */
};

/* ---- restart requests ------------------------------------------------------------------------ */

/* The store records two kinds of restart requests:
 *
 * - A request for all workers increments the counter `generation`.
 * - A "targeted" request, for certain queues or worker names, is stored with the current control
 *   version.
 *
 * The worker restarts for any request after the restart mark at which it started. If that is
 * (generation 2, version 40), it restarts for generation 3, or for a request for one of its queues
 * with version 41. */

/* Returns the mark at which the worker started, and sets it if it is unknown. If the store has
 * been emptied, its counters are below the mark. The mark is then lowered, or the worker would miss
 * the next request. */
static jobq_restart_mark update_start_mark(jobq__engine *engine, const jobq_control *current)
{
    jobq__shared_mark *shared = &engine->control_block->restart_mark;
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
static int64_t find_targeted_restart(jobq__engine *engine, int64_t start_version,
                                     int64_t current_version, const int64_t *cached)
{
    const char *name = engine->settings->name;

    if (current_version == start_version) /* no request since the worker started */
        return 0;
    if (cached)
        return *cached;
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    return jobq__restart_latest(engine->store, engine->queues, engine->worker->queue_count,
                                jobq__slice_text(name ? name : ""));
}

/* Sets input.control.restart if the worker must restart. Returns the result of
 * find_targeted_restart, which the caller may pass as `cached` until the next request. */
static int64_t check_restart(jobq__engine *engine, const jobq_control *current,
                             const int64_t *cached)
{
    jobq_restart_mark start;
    int64_t request_version;

    start = update_start_mark(engine, current);
    request_version =
        find_targeted_restart(engine, start.control_version, current->control_version, cached);
    if (request_version < 0)
        return request_version;
    if (current->generation > start.generation || request_version > start.control_version)
        engine->input.control.restart = true;
    return request_version;
}

/* ---- reading the requests -------------------------------------------------------------------- */

int jobq__control_init(jobq__engine *engine)
{
    jobq__control *control = engine->control;

    control->seen_version = control->applied_version = control->cancels_version = -1; /* none yet */
    return jobq__pause_state_init(engine);
}

void jobq__control_free(jobq__engine *engine)
{
    jobq__batch_free(&engine->control->batch);
    jobq__pause_state_free(engine->pauses);
}

void jobq__control_record_version(jobq__engine *engine, int64_t version)
{
    engine->control->seen_version = version;
    engine->control->version_seen_ms = engine->now_ms;
}

/* Returns when to read the changes: a monotonic time, JOBQ__DUE_NOW, or 0 if there are none. */
static int64_t next_read_ms(const jobq__engine *engine)
{
    const jobq__control *control = engine->control;

    if (control->change_reported || control->applied_version < 0)
        return JOBQ__DUE_NOW;
    if (control->seen_version == control->applied_version)
        return 0;
    return control->last_change_read_ms + MIN_READ_INTERVAL_MS;
}

bool jobq__control_is_due(const jobq__engine *engine)
{
    const int64_t at_ms = next_read_ms(engine);

    return at_ms > 0 && engine->now_ms >= at_ms;
}

void jobq__control_update_input(jobq__engine *engine)
{
    /* A paused worker runs no hook jobs either. */
    if (engine->pauses->is_worker_paused)
        engine->input.hooks.should_fetch = engine->input.hooks.pending = false;
    engine->input.control.read_at_ms = next_read_ms(engine);
    engine->input.control.poll_at_ms =
        engine->control->version_seen_ms ? engine->control->version_seen_ms + VERSION_POLL_MS : 0;
}

static void apply_pauses(jobq__engine *engine)
{
    jobq__control *control = engine->control;
    const bool should_report = !control->skip_pause_report;
    const jobq__pause_reports reports = {.worker = should_report && !control->single_job,
                                         .queues = should_report};

    control->skip_pause_report = false;
    jobq__pause_state_apply(engine, reports);
}

void jobq__control_end_expired_pauses(jobq__engine *engine)
{
    if (engine->input.control.pause_end_ms && engine->now_ms >= engine->input.control.pause_end_ms)
        apply_pauses(engine);
}

/* `reply` shows only the restart requests for all workers. Finding a targeted one takes another
 * query, whose result is cached until the control version changes. */
static int apply_restart_requests(jobq__engine *engine, const jobq_control *reply)
{
    jobq__control *control = engine->control;
    const bool is_unchanged = reply->control_version == control->applied_version;
    const int64_t *cached = is_unchanged ? &control->targeted_restart_version : NULL;
    int64_t version_or_error;

    if (control->single_job) /* the worker stops after one job anyway */
        return 0;
    version_or_error = check_restart(engine, reply, cached);
    if (version_or_error < 0)
        return (int)version_or_error;
    control->targeted_restart_version = version_or_error;
    return 0;
}

/* The store lists stop requests among the pauses. */
static void apply_stop_request(jobq__engine *engine)
{
    if (!engine->pauses->requests.must_stop || engine->control->single_job)
        return;
    if (jobq__control_block_stop(engine->control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_COMMAND,
                                 /* number */ 0))
        jobq__wake_master(&engine->worker->shared);
}

/* A cancel request is stored with its job, so this lists the jobs that the worker has reserved. */
static int read_and_apply_cancellations(jobq__engine *engine)
{
    jobq__control *control = engine->control;
    const int64_t version = control->seen_version;
    int rc = 0;

    jobq__batch_reset(&control->batch);
    if (jobq__jobs_count(engine) > 0) {
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        rc = jobq__store_list_reserved(engine->store, engine->id, &control->batch);
    }
    if (rc < 0)
        return rc;
    jobq__cancellation_apply(engine, &control->batch);
    control->cancels_version = version;
    return 0;
}

/* Reads the store's pauses, restart counter and control version into `reply`. */
static int fetch_requests(jobq__engine *engine, jobq_control *reply)
{
    *reply = (jobq_control){.action = JOBQ_CONTROL_READ, .out = &engine->control->batch};
    jobq__batch_reset(reply->out);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    return jobq__store_control(engine->store, reply);
}

int jobq__control_read(jobq__engine *engine)
{
    jobq__control *control = engine->control;
    jobq_control reply;
    int rc = fetch_requests(engine, &reply);

    if (rc >= 0)
        rc = apply_restart_requests(engine, &reply);
    if (rc < 0)
        return jobq__outage_record_failure(engine, rc);

    if (reply.now_ms)
        jobq__engine_set_clock(engine, reply.now_ms);
    jobq__control_record_version(engine, reply.control_version);
    /* Only a read that finds a new request delays the next by MIN_READ_INTERVAL_MS. */
    if (control->applied_version >= 0 && control->applied_version != reply.control_version)
        control->last_change_read_ms = engine->now_ms;
    control->applied_version = reply.control_version;
    control->change_reported = false;

    jobq__pause_state_load(engine, reply.pauses);
    apply_stop_request(engine);
    apply_pauses(engine);

    if (control->seen_version == control->cancels_version)
        return 0;
    rc = read_and_apply_cancellations(engine);
    return rc < 0 ? jobq__outage_record_failure(engine, rc) : 0;
}

/* Store errors are ignored, because the main loop handles outages. */
void jobq__control_poll_cancellations(jobq__engine *engine)
{
    jobq__control *control = engine->control;
    jobq_control reply;

    engine->now_ms = jobq__clock_mono_ms();
    if (!engine->registered || jobq__outage_is_backing_off(engine))
        return;
    if (engine->now_ms - control->version_seen_ms >= HANDLER_POLL_MS) {
        control->version_seen_ms = engine->now_ms;
        if (fetch_requests(engine, &reply) < 0)
            return;
        jobq__control_record_version(engine, reply.control_version);
    }
    if (control->seen_version != control->cancels_version)
        read_and_apply_cancellations(engine);
}
