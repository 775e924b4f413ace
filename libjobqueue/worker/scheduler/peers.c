/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/peers.h"

#include "core/record/failure_hook.h"

enum { PEERS_CACHE_MS = 1000 };

/* Reads the workers' records unless they are cached. After an error, the list is empty. */
static void refresh_peers(jobq__scheduler *scheduler)
{
    if (scheduler->peers->read_at_ms &&
        scheduler->now_ms - scheduler->peers->read_at_ms < PEERS_CACHE_MS)
        return;
    jobq__batch_reset(&scheduler->peers->records);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__store_workers(scheduler->store, &scheduler->peers->records) < 0)
        jobq__batch_reset(&scheduler->peers->records);
    scheduler->peers->read_at_ms = scheduler->now_ms;
}

bool jobq__peers_have_handler(jobq__scheduler *scheduler, const jobq__delivery *delivery)
{
    /* Workers do not list their hook queues. */
    const jobq_slice queue =
        jobq__failure_hook_source_queue(jobq__slice(delivery->queue, delivery->queue_n));
    bool found = false;

    refresh_peers(scheduler);
    /* A worker's record lists its handlers as lines of the form "name@version". */
    jobq__buf_reset(&scheduler->buf);
    jobq__buf_addf(&scheduler->buf, "%s@%d", delivery->name, (int)delivery->version);
    for (const jobq_worker_record *peer = scheduler->peers->records.first_worker; peer && !found;
         peer = peer->next)
        found = jobq__lines_contain(peer->queues, queue.p, queue.n) &&
                jobq__lines_contain(peer->handlers, scheduler->buf.p, scheduler->buf.n);
    return found;
}

/* Whether another worker on one of our queues has reserved more jobs than it is running. */
static bool peer_may_return_jobs(jobq__scheduler *scheduler)
{
    scheduler->peers->read_at_ms = 0; /* bypasses the cache */
    refresh_peers(scheduler);
    for (const jobq_worker_record *peer = scheduler->peers->records.first_worker; peer;
         peer = peer->next)
        for (size_t i = 0; peer->reserved > peer->running && i < scheduler->worker->queue_count;
             i++)
            if (jobq__lines_contain(peer->queues, scheduler->queues[i].p, scheduler->queues[i].n))
                return true;
    return false;
}

/* The queues may look empty only because another worker has prefetched the remaining jobs. Before
 * this worker exits because its queues are empty, it waits once for twice the prefetch timeout
 * (after which a worker returns its unstarted jobs) and fetches again. */
void jobq__peers_delay_empty_exit(jobq__scheduler *scheduler, size_t fetched, bool idle)
{
    jobq__policy_input *input = &scheduler->input;

    if (fetched > 0) {
        scheduler->peers->checked = false;
        input->limits.confirm_empty_at_ms = 0;
    }
    if (!input->limits.stop_when_empty || input->limits.once || scheduler->peers->checked || !idle)
        return;
    scheduler->peers->checked = true;
    if (peer_may_return_jobs(scheduler))
        input->limits.confirm_empty_at_ms =
            scheduler->now_ms + 2 * jobq__prefetch_timeout_ms(&scheduler->prefetch);
}
