/* SPDX-License-Identifier: MIT
 *
 * Records the start of a job's last allowed attempt in the store before the job runs, so that it
 * cannot run twice if the whole worker dies. The store keeps a list of each worker's running jobs
 * (the running list), and counts a crash for them if the worker dies. The job is added to it by the
 * next exchange (the store call that acknowledges and fetches jobs). write_ahead.h explains the
 * rules.
 */
#include "worker/scheduler/write_ahead.h"

#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"

uint8_t jobq__write_ahead_flags(const jobq__delivery *delivery, bool rescued)
{
    uint8_t flags = 0;

    if (rescued || jobq__retry_must_record_start(&delivery->policy, &delivery->counters))
        flags |= JOBQ__WRITE_AHEAD_START;
    if (jobq__retry_frees_key(&delivery->policy, &delivery->counters))
        flags |= JOBQ__WRITE_AHEAD_KEY;
    if (delivery->admission & JOBQ_ADMISSION_RATE_LIMITED)
        flags |= JOBQ__WRITE_AHEAD_RATE;
    return flags;
}

static bool records_start(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_START;
}

bool jobq__write_ahead_is_unsafe(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    return records_start(inflight) &&
           inflight->delivery->delivered_mono_ms <= scheduler->outage->last_failure_ms;
}

uint8_t jobq__write_ahead_missing(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & (JOBQ__WRITE_AHEAD_KEY | JOBQ__WRITE_AHEAD_RATE) &
           (uint8_t)~inflight->writes_done;
}

bool jobq__write_ahead_request(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->has_free_slot = true;
    inflight->writes_wanted = jobq__write_ahead_missing(inflight);
    if (!inflight->writes_wanted && (inflight->marked_running || !records_start(inflight)))
        return false;
    scheduler->write_ahead->pending++;
    return true;
}

void jobq__write_ahead_clear_requests(jobq__scheduler *scheduler)
{
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next) {
        inflight->has_free_slot = false;
        inflight->writes_wanted = 0;
    }
    scheduler->write_ahead->pending = 0;
}

/* ---- the running list ------------------------------------------------------------------------ */

/* Appends the jobs that the store already knows as running to the list, which has n entries.
 * Returns its new length. */
static size_t add_marked(jobq__scheduler *scheduler, const jobq__inflight_list *inflights, size_t n)
{
    for (const jobq__inflight *inflight = inflights->first; inflight; inflight = inflight->next)
        if (inflight->marked_running && !inflight->lost)
            scheduler->write_ahead->running[n++] = inflight->delivery->token;
    return n;
}

static size_t list_unfinished(jobq__scheduler *scheduler)
{
    size_t n = add_marked(scheduler, &scheduler->jobs->prefetched, 0);

    for (size_t i = 0; i < scheduler->child_count; i++)
        n = add_marked(scheduler, &scheduler->children[i].assigned, n);
    return n;
}

/* A finished attempt stays listed until its result is stored. */
static size_t add_ended(jobq__scheduler *scheduler, size_t n, bool only_postponed)
{
    for (const jobq__inflight *inflight = scheduler->jobs->ended.first; inflight;
         inflight = inflight->next)
        if (inflight->marked_running && !inflight->lost && records_start(inflight) &&
            jobq__outcome_was_started(inflight->outcome) &&
            (inflight->postponed || !only_postponed))
            scheduler->write_ahead->running[n++] = inflight->delivery->token;
    return n;
}

size_t jobq__write_ahead_list_running(jobq__scheduler *scheduler)
{
    return add_ended(scheduler, list_unfinished(scheduler), /* only_postponed */ false);
}

/* Whether a child has room for the job, and its start has yet to be recorded. */
static bool is_requested(const jobq__inflight *inflight)
{
    return inflight->has_free_slot && records_start(inflight) && !inflight->marked_running;
}

void jobq__write_ahead_attach(jobq__scheduler *scheduler, jobq_exchange *exchange)
{
    size_t marked, n;

    if (scheduler->write_ahead->pending == 0)
        return;
    marked = n = add_ended(scheduler, list_unfinished(scheduler), /* only_postponed */ true);
    for (const jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        if (is_requested(inflight))
            scheduler->write_ahead->running[n++] = inflight->delivery->token;
    exchange->running = scheduler->write_ahead->running;
    exchange->running_count = n > marked ? n : 0; /* sent only if it has a new job */
}

void jobq__write_ahead_complete(jobq__scheduler *scheduler, const jobq_exchange *exchange)
{
    if (exchange->running_count == 0)
        return;
    if (!exchange->running_stored) {
        /* The lease was lost or the exchange failed, so these jobs must not start. Requeue them and
         * request a lease renewal. The renewal detects a lost lease. It also overwrites the running
         * list, in case the failed exchange did store it. */
        scheduler->jobs->running_list_is_stale = true;
        jobq__jobs_requeue_prefetched(scheduler);
        return;
    }
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next)
        inflight->marked_running |= is_requested(inflight);
}
