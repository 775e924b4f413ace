/* SPDX-License-Identifier: MIT
 *
 * Evaluates queue pauses and caches them for jobq_queue_reserve. The cache is valid until the
 * store's control version changes. That number comes back with each fetch and changes with every
 * pause, resume, restart or cancel request.
 *
 * A request to pause or stop a worker is stored like the pause of a queue, under a name such as
 * ",stop,TARGET". No queue name contains a comma. The target is a host or a worker id.
 *
 * The end of a pause (`until_ms`) is a time on the store's clock, 0 for "until resumed", or
 * JOBQ__NOT_PAUSED (-1). A pause without a queue name is global: it applies to all queues.
 *
 * A jobq_queue is the application's handle for the whole store, and not a single queue.
 */
#include "core/pauses.h"

#include <string.h>

#include "util/clock.h"
#include "util/error.h"

enum { POLL_MS = 500 /* used when no fetch reports the control version */ };

/* ---- evaluating the list of pauses ----------------------------------------------------------- */

/* Returns the later of two expiry times, where 0 means "never". */
static int64_t later_expiry(int64_t a, int64_t b)
{
    if (a == 0 || b == 0)
        return 0;
    return a > b ? a : b;
}

int64_t jobq__pause_until(const jobq_pause *pauses, jobq_slice queue, bool ignore_global)
{
    int64_t until_ms = JOBQ__NOT_PAUSED;

    for (const jobq_pause *pause = pauses; pause; pause = pause->next) {
        const bool is_global = !pause->queue.p;
        const bool applies = is_global ? !ignore_global : jobq__slice_equal(pause->queue, queue);

        if (applies)
            until_ms = later_expiry(until_ms, pause->until_ms);
    }
    return until_ms;
}

/* Returns "web-1" for the name ",stop,web-1" and the prefix ",stop,". NULL means no match. */
const char *jobq__pause_target(const jobq_pause *pause, const char *prefix)
{
    const char *name = pause->queue.p;

    return name && strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : NULL;
}

bool jobq__pause_is_for_workers(const jobq_pause *pause)
{
    return jobq__pause_target(pause, ",") != NULL;
}

/* Whether a request for `target` applies to the worker. A target that is a worker id also covers
 * the other ids of the same process or supervised pool (its instance; see job/id.h). */
bool jobq__target_covers(const char *target, const char *worker_id)
{
    return jobq__id_has_host(worker_id, target) || jobq__id_is_same_instance(worker_id, target);
}

jobq__worker_requests jobq__worker_requests_of(const jobq_pause *pauses, const char *worker_id)
{
    jobq__worker_requests requests = {.paused_until_ms = JOBQ__NOT_PAUSED};

    for (const jobq_pause *pause = pauses; pause; pause = pause->next) {
        const char *paused = jobq__pause_target(pause, JOBQ__PAUSE_WORKER);
        const char *stopped = jobq__pause_target(pause, JOBQ__STOP_WORKER);

        if (paused && jobq__target_covers(paused, worker_id)) {
            requests.paused_until_ms = later_expiry(requests.paused_until_ms, pause->until_ms);
            requests.is_paused_by_id |= jobq__id_is_same_instance(worker_id, paused);
        }
        requests.must_stop |= stopped && jobq__target_covers(stopped, worker_id);
    }
    return requests;
}

/* ---- storing a pause ------------------------------------------------------------------------- */

/* The attribution says who has paused the queue, and why. */
int jobq__pause_check(int64_t ttl_ms, jobq_attribution attribution)
{
    jobq__error_clear();
    if (ttl_ms < 0 || ttl_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("ttl",
                                   "ttl must be 0 (until resumed) to 315619200 seconds, got "
                                   "%lld ms",
                                   (long long)ttl_ms);
    return jobq__attribution_check(attribution);
}

int jobq__pause_store(jobq_queue *queue, jobq_slice name, int64_t ttl_ms,
                      jobq_attribution attribution)
{
    jobq_control control = {
        .action = JOBQ_CONTROL_PAUSE, .queue = name, .ttl_ms = ttl_ms, .out = &queue->batch};
    jobq__buf encoded = {0};
    int64_t now_ms = 0;
    int rc = jobq__store_now(queue->store, &now_ms);

    if (rc < 0)
        return jobq__count_if_failed(queue, rc);
    jobq__attribution_encode(&encoded, attribution, now_ms);
    control.attribution = jobq__slice(encoded.p, encoded.n);
    jobq__batch_reset(control.out);
    rc = encoded.failed ? jobq__error_nomem() : jobq__store_control(queue->store, &control);
    jobq__buf_free(&encoded);
    return jobq__count_if_failed(queue, rc);
}

/* ---- the cache ------------------------------------------------------------------------------- */

/* A caller whose queues are all paused does not fetch jobs, and so does not know the control
 * version. It passes -1, and the cache then expires by age. */
static bool is_current(const jobq__pause_cache *cache, int64_t control_version, int64_t mono_ms)
{
    if (!cache->known)
        return false;
    if (control_version < 0)
        return mono_ms - cache->read_mono_ms < POLL_MS;
    return control_version == cache->control_version;
}

int jobq__pauses_refresh(jobq_queue *queue, int64_t control_version)
{
    jobq__pause_cache *cache = &queue->pauses;
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &cache->batch};
    int rc;

    if (is_current(cache, control_version, jobq__clock_mono_ms()))
        return 0;
    cache->known = false;
    cache->first = NULL;
    jobq__batch_reset(control.out);
    rc = jobq__count_if_failed(queue, jobq__store_control(queue->store, &control));
    if (rc < 0)
        return rc;
    *cache = (jobq__pause_cache){.batch = cache->batch,
                                 .first = control.pauses,
                                 .control_version = control.control_version,
                                 .known = true,
                                 .read_mono_ms = jobq__clock_mono_ms(),
                                 .store_ms = control.now_ms};
    if (control.pauses) {
        char id[JOBQ__WORKER_ID_SIZE];

        /* Find out whether this process is paused. Any id that it generates matches the same
         * targets. */
        jobq__id_new_worker(id);
        cache->caller_until_ms = jobq__worker_requests_of(control.pauses, id).paused_until_ms;
    }
    return 0;
}

static int64_t store_now_ms(const jobq__pause_cache *cache)
{
    return cache->store_ms + jobq__clock_mono_ms() - cache->read_mono_ms;
}

bool jobq__pauses_apply_to_caller(const jobq_queue *queue)
{
    const jobq__pause_cache *cache = &queue->pauses;

    return cache->first && jobq__pause_is_active(cache->caller_until_ms, store_now_ms(cache));
}

bool jobq__pauses_apply_to(const jobq_queue *queue, jobq_slice name)
{
    const jobq__pause_cache *cache = &queue->pauses;

    return cache->first &&
           jobq__pause_is_active(jobq__pause_until(cache->first, name, /* ignore_global */ false),
                                 store_now_ms(cache));
}
