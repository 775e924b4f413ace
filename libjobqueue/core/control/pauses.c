/* SPDX-License-Identifier: MIT
 *
 * Evaluates and caches the store's list of pauses, which looks like this:
 *
 *     pause->queue                      until_ms  meaning
 *     "mail"                            10:30     that queue is paused until 10:30
 *     NULL                              0         all queues are paused until resumed ("global")
 *     ",pause,web-1"                    11:00     the workers on that host are paused until 11:00
 *     ",stop,web-1:4711:a1b2c3000f2e"   ...       the worker with that id must stop
 */
#include "core/control/pauses.h"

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

const char *jobq__pause_target(const jobq_pause *pause, const char *prefix)
{
    const char *name = pause->queue.p;

    return name && strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : NULL;
}

bool jobq__pause_is_for_workers(const jobq_pause *pause)
{
    return jobq__pause_target(pause, ",") != NULL;
}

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

        /* Find out whether this process is paused. A new id will do, because all ids of a process
         * have the same host and instance. */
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
