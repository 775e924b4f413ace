/* SPDX-License-Identifier: MIT
 *
 * Writes that must reach the store before a job starts.
 *
 * If a whole worker dies, the store charges a crash to the jobs in the worker's running list and
 * returns the others uncharged. A final attempt must therefore be in that list before it starts, or
 * it could run twice. It must not be listed earlier than necessary, or it could be marked dead
 * without having run. The scheduler requests the write only when a concurrency slot is free, and
 * the next exchange stores it together with the result of that slot's previous job. At most one
 * job per slot is then in doubt. Keys that are unique until the start are freed in the same step.
 */
#include "worker/scheduler/scheduler.h"

uint8_t jobq__write_ahead_needs(const jobq__scheduler *scheduler, const jobq__delivery *delivery,
                                bool rescued)
{
    uint8_t needs = 0;

    if (rescued || scheduler->settings->record_starts ||
        jobq__retry_must_record_start(&delivery->policy, &delivery->counters))
        needs |= JOBQ__WRITE_AHEAD_START;
    if (jobq__retry_frees_key(&delivery->policy, &delivery->counters))
        needs |= JOBQ__WRITE_AHEAD_KEY;
    return needs;
}

static bool records_start(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_START;
}

bool jobq__write_ahead_is_unsafe(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    return records_start(inflight) &&
           inflight->delivery->delivered_mono_ms <= scheduler->last_failure_ms;
}

bool jobq__write_ahead_request(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->has_slot = true;
    inflight->key_wanted =
        inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_KEY && !inflight->key_freed;
    if (!inflight->key_wanted && (inflight->listed || !records_start(inflight)))
        return false;
    scheduler->pending_starts++;
    return true;
}

void jobq__write_ahead_clear_requests(jobq__scheduler *scheduler)
{
    for (jobq__inflight *inflight = scheduler->held.first; inflight; inflight = inflight->next)
        inflight->has_slot = inflight->key_wanted = false;
    scheduler->pending_starts = 0;
}

void jobq__write_ahead_unlist(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    scheduler->lists_unstarted_job |= inflight->listed;
    inflight->listed = false;
}

/* ---- the running list ------------------------------------------------------------------------ */

static size_t add_listed(jobq__scheduler *scheduler, const jobq__inflight_list *inflights, size_t n)
{
    for (const jobq__inflight *inflight = inflights->first; inflight; inflight = inflight->next)
        if (inflight->listed && !inflight->lost)
            scheduler->running[n++] = inflight->delivery->token;
    return n;
}

static size_t list_unfinished(jobq__scheduler *scheduler)
{
    size_t n = add_listed(scheduler, &scheduler->held, 0);

    for (size_t i = 0; i < scheduler->child_count; i++)
        n = add_listed(scheduler, &scheduler->children[i].assigned, n);
    return n;
}

size_t jobq__write_ahead_list_running(jobq__scheduler *scheduler)
{
    size_t n = list_unfinished(scheduler);

    /* A finished attempt stays listed until its result is stored. */
    for (const jobq__inflight *inflight = scheduler->ended.first; inflight;
         inflight = inflight->next)
        if (inflight->listed && !inflight->lost && records_start(inflight) &&
            jobq__outcome_was_started(inflight->outcome))
            scheduler->running[n++] = inflight->delivery->token;
    return n;
}

static bool is_requested(const jobq__inflight *inflight)
{
    return inflight->has_slot && records_start(inflight) && !inflight->listed;
}

void jobq__write_ahead_attach(jobq__scheduler *scheduler, jobq_exchange *x)
{
    size_t listed, n;

    if (scheduler->pending_starts == 0)
        return;
    listed = n = list_unfinished(scheduler);
    for (const jobq__inflight *inflight = scheduler->held.first; inflight;
         inflight = inflight->next)
        if (is_requested(inflight))
            scheduler->running[n++] = inflight->delivery->token;
    x->running = scheduler->running;
    x->running_count = n > listed ? n : 0;
}

void jobq__write_ahead_complete(jobq__scheduler *scheduler, const jobq_exchange *x)
{
    if (x->running_count == 0)
        return;
    if (!x->running_stored) {
        /* The lease was lost or the exchange failed. The next renewal reports a lost lease, and
         * corrects the list if it was stored after all. */
        scheduler->lists_unstarted_job = true;
        jobq__assign_requeue_held(scheduler);
        return;
    }
    for (jobq__inflight *inflight = scheduler->held.first; inflight; inflight = inflight->next)
        inflight->listed |= is_requested(inflight);
}
