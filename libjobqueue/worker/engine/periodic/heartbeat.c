/* SPDX-License-Identifier: MIT */
#include "worker/engine/periodic/heartbeat.h"

#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "core/control/worker_status.h"
#include "util/os/platform.h"
#include "worker/application/handlers.h"
#include "worker/application/schedules.h"
#include "worker/engine/children/children.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/control/control.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/settle/reconcile.h"

enum {
    MEMORY_MAX_AGE_MS = 1000,
    RENEWALS_PER_LEASE = 3,
    MIN_UNRESPONSIVE_MS = 2000, /* an idle master runs once a second */
    MAX_CHILDREN = 1024         /* the maximum of the option `processes` */
};

void jobq__heartbeat_init(jobq__engine *engine)
{
    if (gethostname(engine->heartbeat->host, sizeof(engine->heartbeat->host) - 1) != 0)
        memcpy(engine->heartbeat->host, "localhost", sizeof("localhost"));
    jobq__worker_list_handlers(engine->worker, &engine->heartbeat->handlers);
    jobq__worker_list_schedules(engine->worker, &engine->heartbeat->schedules);
    jobq__worker_list_queues(engine->worker, &engine->heartbeat->queues);
}

void jobq__heartbeat_free(jobq__engine *engine)
{
    jobq__buf_free(&engine->heartbeat->handlers);
    jobq__buf_free(&engine->heartbeat->schedules);
    jobq__buf_free(&engine->heartbeat->queues);
    jobq__buf_free(&engine->heartbeat->status);
}

static jobq_slice slice_of(const jobq__buf *buf)
{
    return jobq__slice(buf->p ? buf->p : "", buf->n);
}

/* ---- the status (core/control/worker_status.h) ----------------------------------------------- */

/* Returns the resident bytes of this process and the children. An inline worker renews for every
 * job, so a recent measurement is reused. */
static int64_t measure_memory(const jobq__engine *engine)
{
    jobq__heartbeat_state *heartbeat = engine->heartbeat;
    int64_t kb;

    if (heartbeat->memory_bytes > 0 &&
        engine->now_ms - heartbeat->memory_measured_ms < MEMORY_MAX_AGE_MS)
        return heartbeat->memory_bytes;
    kb = jobq__os_resident_kb();
    for (size_t i = 0; i < engine->child_count; i++)
        if (atomic_load(&engine->children[i].slot->state) == JOBQ__SLOT_LIVE)
            kb += jobq__os_resident_kb_of(atomic_load(&engine->children[i].slot->pid));
    heartbeat->memory_measured_ms = engine->now_ms;
    heartbeat->memory_bytes = kb * 1024;
    return heartbeat->memory_bytes;
}

/* Converts a job's start from the monotonic clock to the store's. The time comes from shared
 * memory, which a handler can corrupt, so an impossible value is replaced by the current time. */
static int64_t start_in_store_time(const jobq__engine *engine, const jobq__delivery *delivery,
                                   int64_t started_ms)
{
    if (started_ms < delivery->delivered_mono_ms || started_ms > engine->now_ms)
        started_ms = engine->now_ms;
    return delivery->delivered_at_ms + (started_ms - delivery->delivered_mono_ms);
}

static void add_running_job(const jobq__engine *engine, jobq__worker_status *status,
                            const jobq__delivery *delivery, int64_t started_ms, int64_t pid,
                            jobq_running_step step)
{
    if (delivery->is_hook_job)
        return;
    status->jobs[status->job_count++] =
        (jobq_running_job){.id = delivery->id,
                           .name = delivery->name,
                           .queue = delivery->queue,
                           .pid = pid,
                           .step = step,
                           .started_at_ms = start_in_store_time(engine, delivery, started_ms)};
}

/* Adds only the long jobs, whose end causes another heartbeat. A short one would seem to run until
 * the next. The jobs' steps are copied out of shared memory into `step_buffers`, which has an
 * element for each of status->jobs. */
static void add_jobs_of_child(const jobq__engine *engine, jobq__worker_status *status,
                              const jobq__child_state *child, jobq__step_report *step_buffers)
{
    for (const jobq__inflight *inflight = child->assigned.first; inflight;
         inflight = inflight->next) {
        const uint64_t number = inflight->delivery->number;
        const jobq__run *run;

        if (!inflight->is_long_running ||
            jobq__slot_delivery_state(child->slot, number) != JOBQ__RUNNING)
            continue;
        run = jobq__slot_find(child->slot, number);
        if (run && status->job_count < JOBQ_MAX_RUNNING_JOBS)
            add_running_job(engine, status, inflight->delivery, atomic_load(&run->started_ms),
                            atomic_load(&child->slot->pid),
                            jobq__slot_read_step(run, number, &step_buffers[status->job_count]));
    }
}

static bool is_master_unresponsive(const jobq__engine *engine)
{
    const bool has_master = engine->child_count > 0;
    const int64_t age_ms = engine->now_ms - atomic_load(&engine->control_block->master_alive_ms);

    return has_master && age_ms > MIN_UNRESPONSIVE_MS &&
           age_ms > engine->settings->lease_ms / RENEWALS_PER_LEASE;
}

static bool is_stopping_pool(const jobq__engine *engine)
{
    return engine->child_count > 0 && engine->input.control.stop != JOBQ__SHUTDOWN_NONE;
}

/* Returns how many children a stopping pool has left, or 0 for any other worker. The minimum is 1,
 * because 0 processes stand for an inline worker. */
static int64_t count_stopping_processes(const jobq__engine *engine)
{
    int64_t count = 0;

    if (!is_stopping_pool(engine))
        return 0;
    for (size_t i = 0; i < engine->child_count; i++)
        count += atomic_load(&engine->children[i].slot->state) == JOBQ__SLOT_LIVE;
    return jobq__max(count, 1);
}

bool jobq__heartbeat_is_outdated(const jobq__engine *engine)
{
    return count_stopping_processes(engine) != engine->heartbeat->sent_stopping_processes;
}

void jobq__heartbeat_update_input(jobq__engine *engine)
{
    jobq__heartbeat_state *heartbeat = engine->heartbeat;
    const bool is_paused = atomic_load(&engine->control_block->paused) & JOBQ__PAUSED_BY_SIGNAL;

    if (is_paused != heartbeat->is_paused)
        engine->input.deadlines.renew_at_ms = engine->now_ms;
    heartbeat->is_paused = is_paused;
    /* An idle worker has no job to lose to a step of the store's clock, and renews less often. */
    if (jobq__jobs_count(engine) > 0)
        engine->input.deadlines.renew_at_ms =
            jobq__min(engine->input.deadlines.renew_at_ms,
                      engine->now_ms + jobq__renewal_interval_ms(engine->input.lease_ms));
}

/* Returns the encoded status, which is valid until the next call. */
static jobq_slice encode_status(jobq__engine *engine, const jobq__inflight *current, int64_t pid)
{
    int64_t child_pids[MAX_CHILDREN];
    jobq__step_report step_buffers[JOBQ_MAX_RUNNING_JOBS];
    jobq__worker_status status = {.memory_bytes = measure_memory(engine),
                                  .child_pids = child_pids,
                                  .child_capacity = MAX_CHILDREN,
                                  .is_unresponsive = is_master_unresponsive(engine),
                                  .is_stopping = is_stopping_pool(engine),
                                  .is_paused = engine->heartbeat->is_paused};

    /* Laravel also refuses jobs because of queue:pause, which is reported as a pause. */
    status.is_in_maintenance = engine->input.fetch.vetoed && !engine->input.control.all_paused;
    if (current) /* an inline worker starts a job as soon as it is delivered */
        add_running_job(engine, &status, current->delivery, current->delivery->delivered_mono_ms,
                        pid, (jobq_running_step){0});
    for (size_t i = 0; i < engine->child_count; i++) {
        const jobq__child_state *child = &engine->children[i];

        add_jobs_of_child(engine, &status, child, step_buffers);
        if (jobq__child_is_live(child) && status.child_count < status.child_capacity)
            child_pids[status.child_count++] = atomic_load(&child->slot->pid);
    }
    engine->heartbeat->status.n = 0;
    jobq__worker_status_write(&status, &engine->heartbeat->status);
    return slice_of(&engine->heartbeat->status);
}

/* ---- renewing -------------------------------------------------------------------------------- */

static void mark_all_jobs_lost(jobq__engine *engine)
{
    jobq__logger_error(engine->logger,
                       "the lease of worker %s expired; other workers will run its jobs",
                       engine->control_block->worker_id);
    for (size_t i = 0; i < engine->jobs->capacity; i++)
        if (engine->jobs->entries[i].phase != JOBQ__INFLIGHT_FREE)
            jobq__jobs_lose_lease(engine, &engine->jobs->entries[i]);
}

/* What a successful renewal means in an outage depends on which calls have failed:
 *
 *     only renewals      The outage is over.
 *     other calls        Fetches may still time out, so the outage continues. `renewals_succeed`
 *                        exempts renewals from the backoff, so that the lease does not expire. */

static bool other_calls_work(const jobq__engine *engine)
{
    return engine->input.outage.failures == 0 || engine->outage->renewals_only;
}

static void record_failed_renewal(jobq__engine *engine, int rc)
{
    const bool renewals_only = other_calls_work(engine);

    jobq__outage_record_failure(engine, rc); /* clears renewals_only */
    engine->outage->renewals_only = renewals_only;
    engine->input.outage.renewals_succeed = false; /* the next renewal waits for the backoff */
}

static void record_successful_renewal(jobq__engine *engine, int64_t store_ms)
{
    if (other_calls_work(engine)) {
        jobq__outage_record_success(engine, store_ms);
    } else {
        jobq__engine_set_clock(engine, store_ms);
        engine->input.outage.renewals_succeed = true;
    }
}

static void list_running_jobs(jobq__engine *engine, const jobq__inflight *current,
                              jobq_renewal *renewal)
{
    size_t count = jobq__write_ahead_list_running(engine);

    if (current && count < engine->jobs->capacity)
        engine->write_ahead->running_tokens[count++] = current->delivery->token;
    renewal->running = engine->write_ahead->running_tokens;
    renewal->running_count = count;
}

static void describe_worker(jobq__engine *engine, const jobq__inflight *current,
                            jobq_renewal *renewal)
{
    renewal->pid = engine->child_count > 0 ? engine->worker->master_pid : getpid();
    renewal->status = encode_status(engine, current, renewal->pid);
    renewal->host = jobq__slice_text(engine->heartbeat->host);
    renewal->queues = slice_of(&engine->heartbeat->queues);
    renewal->handlers = slice_of(&engine->heartbeat->handlers);
    renewal->schedules = slice_of(&engine->heartbeat->schedules);
    renewal->label = jobq__slice_text(engine->settings->name);
    renewal->processes = is_stopping_pool(engine) ? count_stopping_processes(engine)
                                                  : atomic_load(&engine->control_block->pool_size);
}

static void mark_as_sent(jobq__engine *engine, const jobq_renewal *renewal)
{
    engine->registered = true;
    engine->jobs->running_list_changed = false;
    engine->jobs->running_list_is_stale = false;
    engine->heartbeat->sent_ms = engine->now_ms;
    engine->heartbeat->sent_stopping_processes = is_stopping_pool(engine) ? renewal->processes : 0;
}

static void schedule_next_renewal(jobq__engine *engine)
{
    engine->input.deadlines.renew_at_ms =
        engine->now_ms + jobq__max(engine->input.lease_ms / RENEWALS_PER_LEASE, 1);
}

int jobq__heartbeat_send(jobq__engine *engine, int64_t lease_ms, const jobq__inflight *current)
{
    jobq_renewal renewal = {.worker = engine->id, .lease_ms = lease_ms};
    const bool was_registered = engine->registered;
    int rc;

    list_running_jobs(engine, current, &renewal);
    describe_worker(engine, current, &renewal);

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_renew(engine->store, &renewal);
    if (rc < 0 && rc != JOBQ_ELEASE) {
        record_failed_renewal(engine, rc);
        return rc;
    }

    record_successful_renewal(engine, renewal.now_ms);
    mark_as_sent(engine, &renewal);
    if (!current) /* an inline worker's renewal for a job does not postpone the periodic one */
        schedule_next_renewal(engine);

    if (rc == 0) {
        jobq__control_record_version(engine, renewal.control_version);
        jobq__reconcile_compare_counts(engine, renewal.reserved);
    } else if (rc == JOBQ_ELEASE && was_registered) {
        mark_all_jobs_lost(engine);
    }
    return rc;
}
