/* SPDX-License-Identifier: MIT
 *
 * Scheduler state: in-flight jobs, fetch batches, clocks, counters and the policy input.
 */
#include "worker/scheduler/scheduler.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/common/handlers.h"

/* ---- lists ----------------------------------------------------------------------------------- */

void jobq__inflight_list_append(jobq__inflight_list *list, jobq__inflight *inflight)
{
    inflight->next = NULL;
    inflight->prev = list->last;
    *(list->last ? &list->last->next : &list->first) = inflight;
    list->last = inflight;
    list->count++;
}

void jobq__inflight_list_prepend(jobq__inflight_list *list, jobq__inflight *inflight)
{
    inflight->prev = NULL;
    inflight->next = list->first;
    *(list->first ? &list->first->prev : &list->last) = inflight;
    list->first = inflight;
    list->count++;
}

void jobq__inflight_list_remove(jobq__inflight_list *list, jobq__inflight *inflight)
{
    *(inflight->prev ? &inflight->prev->next : &list->first) = inflight->next;
    *(inflight->next ? &inflight->next->prev : &list->last) = inflight->prev;
    inflight->next = inflight->prev = NULL;
    list->count--;
}

/* ---- in-flight jobs and fetch batches -------------------------------------------------------- */

jobq__inflight *jobq__scheduler_allocate(jobq__scheduler *scheduler)
{
    jobq__inflight *inflight = scheduler->unused.first;
    jobq__delivery *delivery;
    jobq__buf progress;

    if (!inflight)
        return NULL;
    jobq__inflight_list_remove(&scheduler->unused, inflight);
    delivery = inflight->delivery;
    progress = inflight->progress;
    memset(inflight, 0, sizeof(*inflight));
    inflight->delivery = delivery;
    inflight->progress = progress;
    jobq__buf_reset(&inflight->progress);
    inflight->delay_ms = inflight->ran_us = -1;
    return inflight;
}

static void remove_from_child(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__child_state *child =
        scheduler->children ? &scheduler->children[inflight->delivery->slot] : NULL;

    scheduler->assigned--;
    if (!child)
        return;
    jobq__inflight_list_remove(&child->assigned, inflight);
    if (child->by_number[inflight->delivery->number % JOBQ__SLOT_CAPACITY] == inflight)
        child->by_number[inflight->delivery->number % JOBQ__SLOT_CAPACITY] = NULL;
}

/* Removes the job from the list for its phase. */
static void unlink_inflight(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->phase == JOBQ__INFLIGHT_PREFETCHED)
        jobq__inflight_list_remove(&scheduler->held, inflight);
    else if (inflight->phase == JOBQ__INFLIGHT_ASSIGNED)
        remove_from_child(scheduler, inflight);
    else if (inflight->phase == JOBQ__INFLIGHT_ENDED)
        jobq__inflight_list_remove(&scheduler->ended, inflight);
    if (inflight->progress_dirty)
        jobq__inflight_progress_end(scheduler, inflight);
    if (inflight->delivery->hook && (inflight->phase == JOBQ__INFLIGHT_PREFETCHED ||
                                     inflight->phase == JOBQ__INFLIGHT_ASSIGNED))
        scheduler->s.hooks_open--;
    if (inflight->phase == JOBQ__INFLIGHT_ENDED && inflight->counted_in_child)
        scheduler->children[inflight->delivery->slot].unsettled--;
}

void jobq__scheduler_drop(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    unlink_inflight(scheduler, inflight);
    scheduler->hooks -= inflight->delivery->hook;
    if (inflight->listed)
        scheduler->list_changed = true;
    if (inflight->ran)
        scheduler->ran--;
    if (inflight->ran)
        atomic_fetch_add_explicit(&scheduler->control_block->jobs_run, 1, memory_order_relaxed);
    if (inflight->fetch && --inflight->fetch->jobs == 0)
        jobq__scheduler_release_batch(scheduler, inflight->fetch);
    jobq__inflight_free_result(scheduler, inflight);
    jobq__free(inflight->own_job_error);
    inflight->own_job_error = NULL;
    inflight->fetch = NULL;
    inflight->record = NULL;
    inflight->phase = JOBQ__INFLIGHT_FREE;
    atomic_store(&inflight->delivery->state, JOBQ__DELIVERY_NONE);
    jobq__inflight_list_prepend(&scheduler->unused, inflight);
}

/* The shared counter is incremented only when the entry is freed. A replacement dispatcher reads
 * unsettled results again and would otherwise count them twice. */
void jobq__delivery_ran(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->delivery->hook)
        return;
    inflight->ran = true;
    scheduler->ran++;
}

void jobq__delivery_end(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_outcome outcome)
{
    unlink_inflight(scheduler, inflight);
    inflight->phase = JOBQ__INFLIGHT_ENDED;
    inflight->outcome = outcome;
    if (inflight->ended_mono_ms == 0)
        inflight->ended_mono_ms = scheduler->now_ms;
    jobq__inflight_list_append(&scheduler->ended, inflight);
}

jobq__fetch_batch *jobq__scheduler_acquire_batch(jobq__scheduler *scheduler)
{
    jobq__fetch_batch *fetch = scheduler->fetches;

    if (fetch)
        scheduler->fetches = fetch->next;
    else
        fetch = jobq__zalloc(sizeof(*fetch));
    if (fetch)
        fetch->next = NULL;
    return fetch;
}

void jobq__scheduler_release_batch(jobq__scheduler *scheduler, jobq__fetch_batch *fetch)
{
    jobq__batch_reset(&fetch->batch);
    fetch->jobs = 0;
    fetch->next = scheduler->fetches;
    scheduler->fetches = fetch;
}

void jobq__scheduler_detach_record(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    const jobq_record *record = inflight->record;
    jobq__fetch_batch *own = record && inflight->fetch->batch.count > 1
                                 ? jobq__scheduler_acquire_batch(scheduler)
                                 : NULL;
    jobq_record *copy;

    if (!own)
        return;
    /* After the start, only the header and the body are read from the record. */
    copy = jobq_batch_add(&own->batch);
    if (copy) {
        copy->header = jobq_batch_copy(&own->batch, record->header.p, record->header.n);
        copy->body = jobq_batch_copy(&own->batch, record->body.p, record->body.n);
    }
    if (!copy || !copy->header.p || !copy->body.p) {
        jobq__scheduler_release_batch(scheduler, own);
        return;
    }
    if (--inflight->fetch->jobs == 0)
        jobq__scheduler_release_batch(scheduler, inflight->fetch);
    own->jobs = 1;
    inflight->fetch = own;
    inflight->record = copy;
}

/* ---- setup and teardown ---------------------------------------------------------------------- */

static int make_queues(jobq__scheduler *scheduler)
{
    jobq_worker *worker = scheduler->worker;

    scheduler->queues = jobq__zalloc((worker->queue_count + 1) * sizeof(*scheduler->queues));
    if (!scheduler->queues)
        return jobq__error_nomem();
    for (size_t i = 0; i < worker->queue_count; i++)
        scheduler->queues[i] = jobq__slice_text(worker->queues[i]);
    return jobq__hooks_new(scheduler);
}

static int make_inflights(jobq__scheduler *scheduler, jobq__delivery *deliveries, size_t n)
{
    size_t max = jobq__store_driver(scheduler->store)->max_batch;

    scheduler->inflights = jobq__zalloc(n * sizeof(*scheduler->inflights));
    scheduler->settlements = jobq__zalloc(n * sizeof(*scheduler->settlements));
    scheduler->settling = jobq__zalloc(n * sizeof(jobq__inflight *));
    scheduler->running = jobq__zalloc(n * sizeof(*scheduler->running));
    if (!scheduler->inflights || !scheduler->settlements || !scheduler->settling ||
        !scheduler->running)
        return jobq__error_nomem();
    scheduler->inflight_count = n;
    /* A larger exchange would be split into several calls, making a partial failure ambiguous. */
    scheduler->settle_max = max > 0 && max < n ? max : n;
    for (size_t i = 0; i < n; i++) {
        scheduler->inflights[i].delivery = &deliveries[i];
        jobq__inflight_list_append(&scheduler->unused, &scheduler->inflights[i]);
    }
    return 0;
}

enum { HOST_MAX = 64 };

/* Prepares the strings for the worker's record. The host is stored as "host (name)", with the name
 * truncated to fit the column. */
static void describe(jobq__scheduler *scheduler)
{
    const char *name = scheduler->settings->name;
    char host[HOST_MAX + 1] = "";

    if (gethostname(host, HOST_MAX) != 0)
        memcpy(host, "localhost", sizeof("localhost"));
    snprintf(
        scheduler->host, sizeof(scheduler->host), name ? "%s (%.*s)" : "%s", host,
        name ? (int)jobq__utf8_truncate(name, strlen(name), sizeof(scheduler->host) - HOST_MAX - 4)
             : 0,
        name);
    jobq__worker_list_handlers(scheduler->worker, &scheduler->names);
    jobq__worker_list_queues(scheduler->worker, &scheduler->queue_names);
}

static void set_limits(jobq__scheduler *scheduler)
{
    const jobq__settings *settings = scheduler->settings;
    jobq__policy_input *s = &scheduler->s;

    s->once = settings->once;
    s->stop_when_empty = settings->stop_when_empty;
    s->stop_when_empty_for_ms = settings->stop_when_empty_for_ms;
    s->max_jobs = settings->max_jobs;
    s->max_time_ms = settings->max_time_ms;
    s->max_reserve_failures = settings->max_reserve_failures;
    s->lease_ms = settings->lease_ms;
    s->started_ms = scheduler->worker->started_mono_ms;
}

int jobq__scheduler_new(jobq_worker *worker, jobq__delivery *deliveries, size_t n,
                        jobq__scheduler **scheduler_out)
{
    jobq__scheduler *scheduler = jobq__zalloc(sizeof(*scheduler));
    int rc;

    if (!scheduler)
        return jobq__error_nomem();
    scheduler->worker = worker;
    scheduler->store = worker->queue->store;
    scheduler->control_block = worker->shared.control_block;
    scheduler->tally = &worker->queue->metrics;
    scheduler->settings = &worker->run_conf->s;
    scheduler->id = jobq__slice_text(scheduler->control_block->worker_id);
    scheduler->prefetch.fixed_count = scheduler->settings->rest_ms > 0 || scheduler->settings->once
                                          ? 0
                                          : scheduler->settings->prefetch;
    scheduler->failure_exit = 1;
    scheduler->ever_connected =
        atomic_load(&scheduler->control_block->registered) != 0; /* by an earlier dispatcher */
    scheduler->now_ms = jobq__clock_mono_ms();
    set_limits(scheduler);
    rc = make_queues(scheduler);
    if (rc == 0)
        rc = jobq__control_new(scheduler);
    if (rc == 0)
        rc = make_inflights(scheduler, deliveries, n);
    if (rc == 0)
        describe(scheduler);
    if (rc != 0) {
        jobq__scheduler_free(scheduler);
        return rc;
    }
    *scheduler_out = scheduler;
    return 0;
}

static void free_fetches(jobq__scheduler *scheduler)
{
    while (scheduler->fetches) {
        jobq__fetch_batch *next = scheduler->fetches->next;

        jobq__batch_free(&scheduler->fetches->batch);
        jobq__free(scheduler->fetches);
        scheduler->fetches = next;
    }
}

void jobq__scheduler_free(jobq__scheduler *scheduler)
{
    if (!scheduler)
        return;
    for (size_t i = 0; i < scheduler->inflight_count; i++) {
        if (scheduler->inflights[i].phase != JOBQ__INFLIGHT_FREE)
            jobq__scheduler_drop(scheduler, &scheduler->inflights[i]);
        jobq__buf_free(&scheduler->inflights[i].progress);
    }
    free_fetches(scheduler);
    jobq__free(scheduler->resolved);
    while (scheduler->events)
        jobq__event_queue_drop(scheduler);
    jobq__control_free(scheduler);
    jobq__batch_free(&scheduler->scratch);
    jobq__batch_free(&scheduler->peers);
    jobq__arena_free(&scheduler->arena);
    jobq__buf_free(&scheduler->buf);
    jobq__buf_free(&scheduler->names);
    jobq__buf_free(&scheduler->queue_names);
    jobq__hooks_free(scheduler);
    jobq__free(scheduler->queues);
    jobq__free(scheduler->inflights);
    jobq__free(scheduler->settlements);
    jobq__free(scheduler->settling);
    jobq__free(scheduler->running);
    jobq__free(scheduler->children);
    jobq__free(scheduler);
}

/* ---- clocks and counters --------------------------------------------------------------------- */

int64_t jobq__scheduler_store_now(const jobq__scheduler *scheduler)
{
    return scheduler->store_ms + (scheduler->now_ms - scheduler->store_mono_ms);
}

void jobq__scheduler_set_clock(jobq__scheduler *scheduler, int64_t store_ms)
{
    scheduler->now_ms = jobq__clock_mono_ms();
    scheduler->store_ms = store_ms;
    scheduler->store_mono_ms = scheduler->now_ms;
}

int64_t jobq__scheduler_call_budget(const jobq__scheduler *scheduler)
{
    const jobq__settings *connection = &scheduler->worker->queue->conf->s;

    return 2 * (connection->read_timeout_ms + connection->connect_timeout_ms) + 20000;
}

void jobq__scheduler_extend_watchdog(jobq__scheduler *scheduler, int64_t budget_ms)
{
    atomic_store(&scheduler->control_block->watchdog_deadline_ms,
                 jobq__clock_mono_ms() + budget_ms);
}

void jobq__scheduler_count(jobq__scheduler *scheduler, int which, int64_t n)
{
    atomic_fetch_add_explicit(&scheduler->control_block->counters[which], n, memory_order_relaxed);
}

enum { LOG_INTERVAL_MS = 60000 };

bool jobq__scheduler_should_log(jobq__scheduler *scheduler, const char *what, jobq_slice name)
{
    size_t oldest = 0;
    char text[sizeof(scheduler->lines[0].name)];

    snprintf(text, sizeof(text), "%s %.*s", what, (int)(name.n > 48 ? 48 : name.n),
             (const char *)name.p);
    for (size_t i = 0; i < sizeof(scheduler->lines) / sizeof(scheduler->lines[0]); i++) {
        if (scheduler->lines[i].at_ms && strcmp(scheduler->lines[i].name, text) == 0) {
            if (scheduler->now_ms - scheduler->lines[i].at_ms < LOG_INTERVAL_MS)
                return false;
            oldest = i;
            break;
        }
        if (scheduler->lines[i].at_ms < scheduler->lines[oldest].at_ms)
            oldest = i;
    }
    memcpy(scheduler->lines[oldest].name, text, sizeof(text));
    scheduler->lines[oldest].at_ms = scheduler->now_ms;
    return true;
}

/* ---- policy input ---------------------------------------------------------------------------- */

/* Paused and vetoed queues count as empty. */
static bool is_idle(const jobq__policy_input *s)
{
    const bool none_ready =
        s->vetoed || s->all_paused || (s->store_empty && !s->skipped_locked && !s->woken);

    return none_ready && s->jobs_assigned == 0 && s->held == 0 && s->unsettled == 0;
}

static int64_t count_results(const jobq__scheduler *scheduler)
{
    int64_t n = 0;

    for (const jobq__inflight *inflight = scheduler->ended.first; inflight;
         inflight = inflight->next)
        n += inflight->outcome != JOBQ_OUTCOME_UNSTARTED;
    return n;
}

void jobq__scheduler_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *s = &scheduler->s;

    s->now_ms = scheduler->now_ms;
    if (s->confirm_empty_at_ms > 0 && s->now_ms >= s->confirm_empty_at_ms) {
        s->confirm_empty_at_ms = 0;
        s->woken = true;
    }
    jobq__hooks_update_input(scheduler);
    s->stop = atomic_load(&scheduler->control_block->stop);
    s->stop_requested = atomic_load(&scheduler->control_block->stop_requested) != 0;
    s->paused = atomic_load(&scheduler->control_block->paused) != 0;
    s->jobs_run = atomic_load(&scheduler->control_block->jobs_run) + scheduler->ran;
    s->jobs_assigned = (int64_t)scheduler->assigned;
    s->held = (int64_t)scheduler->held.count;
    s->events_pending = jobq__event_queue_pending(scheduler);
    s->in_doubt = scheduler->needs_reconcile;
    jobq__control_update_input(scheduler);
    jobq__interim_update_input(scheduler);
    s->unsettled = (int64_t)scheduler->ended.count;
    s->results = s->reserve_failures > 0 ? count_results(scheduler) : s->unsettled;
    if (!is_idle(s))
        s->empty_since_ms = 0;
    else if (s->empty_since_ms == 0)
        s->empty_since_ms = s->now_ms;
    if (s->stop == JOBQ__SHUTDOWN_NONE || s->jobs_assigned > 0)
        s->idle_since_ms = 0;
    else if (s->idle_since_ms == 0)
        s->idle_since_ms = s->now_ms;
}

void jobq__scheduler_apply_stop(jobq__scheduler *scheduler, const jobq__actions *actions)
{
    uint32_t reason = actions->stop_reason;
    int code = actions->exit_code;

    if (reason == JOBQ__STOP_STORE_FAILURES)
        code = scheduler->failure_exit;
    if (reason == JOBQ__STOP_STORE_FAILURES && code == 2) /* a configuration error */
        reason = JOBQ__STOP_BAD_CONFIGURATION;
    if (code != 0)
        jobq__control_block_set_exit_code(scheduler->control_block, code);
    if (actions->stop_reason == JOBQ__STOP_EMPTY)
        jobq__control_stop_note(scheduler, scheduler->control_block->stop_detail,
                                sizeof(scheduler->control_block->stop_detail));
    if (actions->stop_reason)
        jobq__control_block_stop(scheduler->control_block, JOBQ__SHUTDOWN_DRAIN, reason,
                                 actions->stop_number);
}
