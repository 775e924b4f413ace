/* SPDX-License-Identifier: MIT
 *
 * Tracks the writes that must reach the store before a job starts. There are three kinds
 * (JOBQ__WRITE_AHEAD_*):
 * - START adds the job to the running list, the store's list of this worker's running jobs. If the
 *   worker dies, only listed jobs count as crashed. A job's last allowed attempt must be listed, or
 *   it could run twice. So must a job that was "rescued" from a dead worker, which it may have
 *   killed.
 * - KEY releases the unique key of a job that is unique only until it starts.
 * - RATE reports the start to the job's rate limit.
 *
 * assign.c requests the writes when a child process has room for the job. They are sent in the next
 * exchange (the store call that acknowledges and fetches jobs). This file adds START to that call,
 * and progress.c adds the other two.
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

static bool must_be_listed(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & JOBQ__WRITE_AHEAD_START;
}

/* Whether a store call has failed since a job that needs START was fetched. Its reservation may
 * have been lost, so it must be fetched again. */
bool jobq__write_ahead_is_unsafe(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    return must_be_listed(inflight) &&
           inflight->delivery->delivered_mono_ms <= scheduler->outage->last_failure_ms;
}

/* Returns the KEY and RATE writes that the job still needs. marked_running tracks START. */
uint8_t jobq__write_ahead_missing(const jobq__inflight *inflight)
{
    return inflight->delivery->write_ahead & (JOBQ__WRITE_AHEAD_KEY | JOBQ__WRITE_AHEAD_RATE) &
           (uint8_t)~inflight->writes_done;
}

/* Notes that a child has room for the job, and requests the writes that it still needs. Returns
 * true if there are any, so that the job must wait for the next exchange. */
bool jobq__write_ahead_request(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    inflight->has_room_in_child = true;
    inflight->writes_wanted = jobq__write_ahead_missing(inflight);
    if (!inflight->writes_wanted && (inflight->marked_running || !must_be_listed(inflight)))
        return false;
    scheduler->write_ahead->pending++;
    return true;
}

void jobq__write_ahead_clear_requests(jobq__scheduler *scheduler)
{
    for (jobq__inflight *inflight = scheduler->jobs->prefetched.first; inflight;
         inflight = inflight->next) {
        inflight->has_room_in_child = false;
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

/* Appends the finished attempts, which stay listed until their outcome is stored, and returns the
 * list's new length. An exchange passes only_postponed, because it stores all outcomes itself,
 * except those that were postponed by a database lock. */
static size_t add_ended(jobq__scheduler *scheduler, size_t n, bool only_postponed)
{
    for (const jobq__inflight *inflight = scheduler->jobs->ended.first; inflight;
         inflight = inflight->next)
        if (inflight->marked_running && !inflight->lost && must_be_listed(inflight) &&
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
    return inflight->has_room_in_child && must_be_listed(inflight) && !inflight->marked_running;
}

/* Adds the requested starts to the exchange. The store replaces the whole running list, so the jobs
 * that are listed already are sent again. */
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
