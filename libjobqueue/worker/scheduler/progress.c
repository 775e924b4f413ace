/* SPDX-License-Identifier: MIT
 *
 * Optional store writes for in-flight jobs: results, progress and the release of unique keys. Also
 * flushes metrics and detects jobs that the application completed in its own transaction. Jobs that
 * use none of these features cost only a check of the child's progress counter.
 */
#include <string.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "worker/scheduler/scheduler.h"

enum { PROGRESS_INTERVAL_MS = 1000 /* minimum interval between writes */ };

/* ---- results --------------------------------------------------------------------------------- */

static char *result_buffer_of(const jobq__scheduler *scheduler, const jobq__child_state *child)
{
    const jobq__shared *shared = &scheduler->worker->shared;

    return shared->result_buffers +
           (size_t)(child - scheduler->children) * shared->result_buffer_size;
}

static void return_overflow(jobq__scheduler *scheduler, jobq__child_state *child)
{
    jobq__slot_release_result(child->slot, result_buffer_of(scheduler, child));
    jobq__slot_wake(child->slot); /* the child may be waiting for the buffer */
}

/* If the buffer no longer belongs to this delivery, its result has already been stored. */
static void take_from_overflow(jobq__scheduler *scheduler, const jobq__child_state *child,
                               jobq__inflight *inflight, const jobq__result_message *message)
{
    if (atomic_load(&child->slot->large_result_owner) != message->delivery ||
        message->result_n > scheduler->worker->shared.result_buffer_size)
        return;
    inflight->result_data = jobq__slice(result_buffer_of(scheduler, child), message->result_n);
    inflight->result_in_overflow = true;
}

void jobq__inflight_read_result(jobq__scheduler *scheduler, const jobq__child_state *child,
                                jobq__inflight *inflight, const jobq__result_message *message,
                                const char *trailer, size_t n)
{
    inflight->has_done_statement = message->has_done_statement;
    if (message->result_n == 0)
        return;
    if (message->result_in_overflow)
        take_from_overflow(scheduler, child, inflight, message);
    else if (message->result_n <= n)
        inflight->result_data = jobq__slice(trailer, message->result_n);
}

void jobq__inflight_copy_result(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                const jobq__buf *result_data)
{
    jobq__inflight_free_result(scheduler, inflight);
    inflight->own_result = result_data->n ? jobq__memdup(result_data->p, result_data->n) : NULL;
    inflight->result_data =
        jobq__slice(inflight->own_result, inflight->own_result ? result_data->n : 0);
}

/* Call before freeing the delivery. Otherwise a dispatcher crash could leave the overflow buffer
 * occupied forever. */
void jobq__inflight_free_result(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->result_in_overflow)
        return_overflow(scheduler, &scheduler->children[inflight->delivery->slot]);
    jobq__free(inflight->own_result);
    inflight->own_result = NULL;
    inflight->result_data = jobq__slice(NULL, 0);
    inflight->result_in_overflow = false;
}

/* ---- progress -------------------------------------------------------------------------------- */

void jobq__inflight_progress_record(jobq__scheduler *scheduler, jobq__inflight *inflight,
                                    const void *p, size_t n)
{
    if (inflight->progress.n == n && memcmp(inflight->progress.p, p, n) == 0)
        return; /* unchanged; another job in the child reported progress */
    jobq__buf_reset(&inflight->progress);
    jobq__buf_add(&inflight->progress, p, n);
    if (inflight->progress.failed || inflight->progress_dirty)
        return;
    inflight->progress_dirty = true;
    scheduler->progress_dirty_count++;
}

static void clear_dirty(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    scheduler->progress_dirty_count -= inflight->progress_dirty;
    inflight->progress_dirty = false;
}

void jobq__inflight_progress_end(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->progress_unsaved = inflight->progress_dirty;
    clear_dirty(scheduler, inflight);
}

/* A report that is being written is picked up in the next round. */
void jobq__inflight_progress_poll(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const uint32_t used = atomic_load_explicit(&child->slot->used, memory_order_acquire);
    char bytes[JOBQ__PROGRESS_SIZE];

    child->progress_updates = atomic_load(&child->slot->progress_updates);
    for (uint32_t i = 0; i < used && i < scheduler->worker->shared.concurrency; i++) {
        uint64_t number = 0;
        const size_t n = jobq__slot_read_progress(child->slot, i, &number, bytes);
        jobq__inflight *inflight = n ? child->by_number[number % JOBQ__SLOT_CAPACITY] : NULL;

        if (inflight && inflight->delivery->number == number &&
            inflight->phase == JOBQ__INFLIGHT_ASSIGNED)
            jobq__inflight_progress_record(scheduler, inflight, bytes, n);
    }
}

/* ---- interim settlements, which do not end the job ------------------------------------------- */

static void add_settlement(jobq__scheduler *scheduler, size_t n, jobq__inflight *inflight,
                           uint8_t op)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq_settlement *out = &scheduler->settlements[n];

    *out = (jobq_settlement){.token = delivery->token, .op = op, .counters = delivery->counters};
    out->id = jobq__slice(delivery->id, strlen(delivery->id));
    out->queue = jobq__slice(delivery->queue, delivery->queue_n);
    if (op == JOBQ_OP_PROGRESS)
        out->stored_result = jobq__slice(inflight->progress.p, inflight->progress.n);
    scheduler->settling[n] = inflight;
}

static size_t add_keys(jobq__scheduler *scheduler, size_t n)
{
    for (jobq__inflight *inflight = scheduler->held.first; inflight && n < scheduler->settle_max;
         inflight = inflight->next)
        if (inflight->key_wanted)
            add_settlement(scheduler, n++, inflight, JOBQ_OP_FREE_KEY);
    return n;
}

static size_t add_progress(jobq__scheduler *scheduler, size_t n)
{
    scheduler->progress_stored_ms = scheduler->now_ms;
    for (size_t i = 0; i < scheduler->child_count; i++)
        for (jobq__inflight *inflight = scheduler->children[i].assigned.first;
             inflight && n < scheduler->settle_max; inflight = inflight->next)
            if (inflight->progress_dirty)
                add_settlement(scheduler, n++, inflight, JOBQ_OP_PROGRESS);
    return n;
}

size_t jobq__interim_add_settlements(jobq__scheduler *scheduler, size_t n)
{
    if (scheduler->pending_starts > 0)
        n = add_keys(scheduler, n);
    if (scheduler->progress_dirty_count > 0 &&
        scheduler->now_ms - scheduler->progress_stored_ms >= PROGRESS_INTERVAL_MS)
        n = add_progress(scheduler, n);
    return n;
}

bool jobq__settlement_is_interim(const jobq_settlement *settlement)
{
    return settlement->op == JOBQ_OP_FREE_KEY || settlement->op == JOBQ_OP_PROGRESS;
}

/* A job whose key could not be freed must not start. */
void jobq__interim_complete(jobq__scheduler *scheduler, jobq__inflight *inflight,
                            const jobq_settlement *settlement)
{
    const bool is_key = settlement->op == JOBQ_OP_FREE_KEY;

    if (is_key)
        inflight->key_wanted = false;
    else
        clear_dirty(scheduler, inflight);
    if (settlement->result == 0) {
        inflight->key_freed |= is_key;
    } else if (settlement->result == JOBQ_ELEASE) {
        jobq__scheduler_count(scheduler, JOBQ__COUNT_LEASE_REJECTED, 1);
        if (is_key || !jobq__inflight_has_done_statement(scheduler, inflight))
            jobq__scheduler_lose(scheduler, inflight);
    } else if (is_key) {
        jobq__delivery_end(scheduler, inflight, JOBQ_OUTCOME_UNSTARTED);
    }
}

/* ---- immediate writes in inline mode --------------------------------------------------------- */

/* On failure the job may already have been ended or freed. */
bool jobq__inflight_free_key(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (!(inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_KEY) || inflight->key_freed)
        return true;
    inflight->key_wanted = true;
    scheduler->pending_starts = 1;
    jobq__scheduler_exchange(scheduler, 0, 0);
    jobq__write_ahead_clear_requests(scheduler);
    return inflight->phase == JOBQ__INFLIGHT_PREFETCHED && inflight->key_freed;
}

int jobq__inflight_progress_flush(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq_exchange x = {.worker = scheduler->id,
                       .lease_ms = scheduler->settings->lease_ms,
                       .settle = scheduler->settlements,
                       .settle_count = 1,
                       .out = &scheduler->scratch};

    scheduler->now_ms = jobq__clock_mono_ms();
    if (!inflight->progress_dirty ||
        scheduler->now_ms - scheduler->progress_stored_ms < PROGRESS_INTERVAL_MS ||
        jobq__scheduler_is_backing_off(scheduler))
        return 0;
    scheduler->progress_stored_ms = scheduler->now_ms;
    add_settlement(scheduler, 0, inflight, JOBQ_OP_PROGRESS);
    jobq__batch_reset(&scheduler->scratch);
    if (jobq__store_exchange(scheduler->store, &x) < 0)
        return 0;
    jobq__control_record_version(scheduler, x.control_version);
    jobq__interim_complete(scheduler, inflight, scheduler->settlements);
    return scheduler->settlements[0].result == JOBQ_ELEASE ? JOBQ_ELEASE : 0;
}

/* ---- policy input ---------------------------------------------------------------------------- */

void jobq__interim_update_input(jobq__scheduler *scheduler)
{
    jobq__policy_input *s = &scheduler->s;
    const int64_t next_ms = scheduler->progress_stored_ms + PROGRESS_INTERVAL_MS;

    s->pending_starts = (int64_t)scheduler->pending_starts;
    s->progress_at_ms = scheduler->progress_dirty_count == 0 ? 0 : next_ms > 0 ? next_ms : 1;
    s->metrics_at_ms = jobq__metrics_next_flush(scheduler->tally, scheduler->now_ms);
}

/* ---- completion by the application's transaction --------------------------------------------- */

bool jobq__inflight_has_done_statement(const jobq__scheduler *scheduler,
                                       const jobq__inflight *inflight)
{
    const jobq__slot *slot =
        scheduler->children ? scheduler->children[inflight->delivery->slot].slot : NULL;
    const uint32_t used = slot ? atomic_load_explicit(&slot->used, memory_order_acquire) : 0;

    for (uint32_t i = 0; i < used && i < scheduler->worker->shared.concurrency; i++)
        if (atomic_load(&jobq__slot_run(slot, i)->has_done_statement) == inflight->delivery->number)
            return true;
    return inflight->has_done_statement;
}

/* After a real lease loss the done statement fails, so the handler would not have succeeded. */
bool jobq__inflight_done_by_statement(const jobq__inflight *inflight)
{
    return inflight->has_done_statement && inflight->status == JOBQ_ELEASE &&
           (inflight->outcome == JOBQ_OUTCOME_DONE ||
            (!inflight->lost && !inflight->maybe_settled));
}

/* ---- metrics --------------------------------------------------------------------------------- */

/* Errors are not logged during an outage, which has already been reported. */
void jobq__scheduler_flush_metrics(jobq__scheduler *scheduler)
{
    jobq__scheduler_extend_watchdog(scheduler, jobq__scheduler_call_budget(scheduler));
    if (jobq__metrics_buffer_flush(scheduler->tally, scheduler->store) == 0)
        return;
    if (scheduler->s.reserve_failures == 0 &&
        jobq__scheduler_should_log(scheduler, "book", jobq__slice("", 0)))
        jobq__logger_error(scheduler->logger,
                           "could not store what happened in the last minutes: %s",
                           jobq_error_message(jobq_error_last()));
}
