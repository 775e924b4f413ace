/* SPDX-License-Identifier: MIT */
#include "worker/engine/fetch/peers.h"

#include "core/record/failure_hook.h"

enum { PEERS_CACHE_MS = 1000 };

/* Reads the workers' records unless they are cached. After an error, the list is empty. */
static void refresh_peers(jobq__engine *engine)
{
    if (engine->peers->read_at_ms && engine->now_ms - engine->peers->read_at_ms < PEERS_CACHE_MS)
        return;
    jobq__batch_reset(&engine->peers->records);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__store_workers(engine->store, &engine->peers->records) < 0)
        jobq__batch_reset(&engine->peers->records);
    engine->peers->read_at_ms = engine->now_ms;
}

bool jobq__peers_have_handler(jobq__engine *engine, const jobq__delivery *delivery)
{
    /* Workers do not list their hook queues. */
    const jobq_slice queue =
        jobq__failure_hook_source_queue(jobq__slice(delivery->queue, delivery->queue_n));
    bool found = false;

    refresh_peers(engine);
    /* A worker's record lists its handlers as lines of the form "name@version". */
    jobq__buf_reset(&engine->buf);
    jobq__buf_addf(&engine->buf, "%s@%d", delivery->name, (int)delivery->version);
    for (const jobq_worker_record *peer = engine->peers->records.first_worker; peer && !found;
         peer = peer->next)
        found = jobq__lines_contain(peer->queues, queue.p, queue.n) &&
                jobq__lines_contain(peer->handlers, engine->buf.p, engine->buf.n);
    return found;
}

bool jobq__peers_ignore_queue(jobq__engine *engine, jobq_slice queue)
{
    refresh_peers(engine);
    for (const jobq_worker_record *peer = engine->peers->records.first_worker; peer;
         peer = peer->next)
        if (jobq__lines_contain(peer->queues, queue.p, queue.n))
            return false;
    return engine->peers->records.first_worker != NULL; /* at least this worker has a record */
}

/* Whether another worker on one of our queues has reserved more jobs than it is running. */
static bool peer_may_return_jobs(jobq__engine *engine)
{
    engine->peers->read_at_ms = 0; /* bypasses the cache */
    refresh_peers(engine);
    for (const jobq_worker_record *peer = engine->peers->records.first_worker; peer;
         peer = peer->next)
        for (size_t i = 0; peer->reserved > peer->running && i < engine->worker->queue_count; i++)
            if (jobq__lines_contain(peer->queues, engine->queues[i].p, engine->queues[i].n))
                return true;
    return false;
}

/* The queues may look empty only because another worker has prefetched the remaining jobs. Before
 * this worker exits because its queues are empty, it waits once for twice the prefetch timeout
 * (after which a worker returns its unstarted jobs) and fetches again. */
void jobq__peers_delay_empty_exit(jobq__engine *engine, size_t fetched, bool idle)
{
    jobq__policy_input *input = &engine->input;

    if (fetched > 0) {
        engine->peers->checked = false;
        input->limits.confirm_empty_at_ms = 0;
    }
    if (!input->limits.stop_when_empty || input->limits.once || engine->peers->checked || !idle)
        return;
    engine->peers->checked = true;
    if (peer_may_return_jobs(engine))
        input->limits.confirm_empty_at_ms =
            engine->now_ms + 2 * jobq__prefetch_timeout_ms(&engine->prefetch);
}
