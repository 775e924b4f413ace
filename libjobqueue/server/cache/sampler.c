/* SPDX-License-Identifier: MIT
 *
 * The sampler's thread refreshes the snapshot:
 *
 * - every two seconds while clients use the snapshot;
 * - at once when a request has changed the store, or is the first after an idle period. Requests
 *   then wait briefly for the new data;
 * - otherwise every five minutes, when a pass is forced.
 */
#include "server/cache/sampler.h"

#include <jobqueue/error.h>
#include <jobqueue/sys/binding.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "server/cache/refresh.h"
#include "util/clock.h"
#include "util/os/process.h"

enum {
    REFRESH_INTERVAL_MS = 2000,
    /* The sampler is idle if no request has used it for this long. */
    IDLE_AFTER_MS = 2 * JOBQ__MINUTE_MS,
};

struct jobq__sampler {
    jobq__snapshot_cache cache;
    jobq__refresher refresher;
    pthread_t thread;

    /* cache.lock also guards the fields below. */
    pthread_cond_t condition; /* signalled when a refresh is requested or completed, and to stop */
    /* Requests wait until the thread has finished the refresh that they asked for. */
    uint64_t refreshes_requested, refreshes_completed;

    /* These times are on the monotonic clock. */
    int64_t request_deadline_ms; /* when requests stop waiting for the refresh */
    /* Until when clients count as interested in the store's health (JOBQ__SAMPLE_HEALTH) and in the
     * counts (JOBQ__SAMPLE_QUEUES). Each use of the snapshot extends one of these. */
    int64_t active_until_ms[JOBQ__SAMPLE_QUEUES + 1];
    int64_t refresh_ended_ms;
};

/* Waits for the condition or a time on the monotonic clock. Not every system lets a condition
 * variable use that clock, so the time is converted. One millisecond is added so that rounding
 * does not end the wait early. */
static void wait_until(jobq__sampler *sampler, int64_t mono_ms)
{
    const int64_t at_ms = jobq__clock_wall_ms() + mono_ms - jobq__clock_mono_ms() + 1;
    const struct timespec until = {(time_t)(at_ms / 1000), (long)(at_ms % 1000) * 1000000};

    pthread_cond_timedwait(&sampler->condition, &sampler->cache.lock, &until);
}

static bool is_active(const jobq__sampler *sampler, int64_t now_ms)
{
    return now_ms < sampler->active_until_ms[JOBQ__SAMPLE_HEALTH] ||
           now_ms < sampler->active_until_ms[JOBQ__SAMPLE_QUEUES];
}

static int64_t next_refresh_ms(const jobq__sampler *sampler, int64_t now_ms)
{
    if (sampler->refreshes_completed != sampler->refreshes_requested)
        return now_ms;
    if (is_active(sampler, now_ms))
        return sampler->refresh_ended_ms + REFRESH_INTERVAL_MS;
    if (sampler->refresher.pass_forced_at_ms > sampler->refresh_ended_ms)
        return sampler->refresher.pass_forced_at_ms;
    /* The forced pass was already due at the last refresh, so it has failed. No client needs the
     * data, and the retry waits for a whole interval. */
    return sampler->refresh_ended_ms + JOBQ__MAX_PASS_INTERVAL_MS;
}

static void *run_sampler(void *argument)
{
    jobq__sampler *sampler = argument;

    pthread_mutex_lock(&sampler->cache.lock);
    while (!sampler->refresher.is_stopping) {
        const int64_t now_ms = jobq__clock_mono_ms();
        const int64_t due_ms = next_refresh_ms(sampler, now_ms);
        const uint64_t requested = sampler->refreshes_requested;
        const bool are_counts_wanted = now_ms < sampler->active_until_ms[JOBQ__SAMPLE_QUEUES];
        const bool is_pass_due =
            jobq__refresher_is_pass_due(&sampler->refresher, now_ms, are_counts_wanted);

        if (now_ms < due_ms) {
            wait_until(sampler, due_ms);
            continue;
        }
        pthread_mutex_unlock(&sampler->cache.lock);
        jobq__refresher_run(&sampler->refresher, is_pass_due);
        pthread_mutex_lock(&sampler->cache.lock);
        sampler->refresh_ended_ms = jobq__clock_mono_ms();
        sampler->refreshes_completed = requested;
        pthread_cond_broadcast(&sampler->condition);
    }
    pthread_mutex_unlock(&sampler->cache.lock);
    return NULL;
}

static void request_refresh(jobq__sampler *sampler)
{
    sampler->refreshes_requested++;
    sampler->request_deadline_ms = jobq__clock_mono_ms() + JOBQ__REFRESH_WAIT_MS;
    pthread_cond_broadcast(&sampler->condition);
}

/* Notes that a client uses this kind of data, and requests a refresh if none has used it lately.
 * The caller holds the lock. */
static void keep_active(jobq__sampler *sampler, jobq__sample_kind kind, int64_t now_ms)
{
    if (now_ms >= sampler->active_until_ms[kind])
        request_refresh(sampler);
    sampler->active_until_ms[kind] = now_ms + IDLE_AFTER_MS;
}

void jobq__sampler_note_change(jobq__sampler *sampler, const char *name)
{
    jobq__queue_sample *queue;

    pthread_mutex_lock(&sampler->cache.lock);
    queue = name ? jobq__snapshot_find(&sampler->cache.snapshot, name) : NULL;
    if (queue) {
        queue->is_changed = true;
        sampler->cache.snapshot.has_changed_queues = true;
    }
    request_refresh(sampler);
    pthread_mutex_unlock(&sampler->cache.lock);
}

int jobq__sampler_check_timeout(jobq__sampler *sampler, jobq__request *request)
{
    int rc = 0;

    pthread_mutex_lock(&sampler->cache.lock);
    /* The last check of an idle sampler can be minutes old. */
    if (sampler->cache.snapshot.has_timed_out && is_active(sampler, jobq__clock_mono_ms()))
        rc =
            jobq__request_fail(request, 503, "store_unavailable", "the store is not responding: %s",
                               sampler->cache.snapshot.store_error);
    pthread_mutex_unlock(&sampler->cache.lock);
    return rc;
}

const jobq__snapshot *jobq__sampler_lock(jobq__sampler *sampler, jobq__sample_kind kind)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (sampler->refresher.is_inline) {
        const bool is_pass_due =
            jobq__refresher_is_pass_due(&sampler->refresher, now_ms, /* is_wanted */ true);

        jobq__refresher_run(&sampler->refresher, is_pass_due);
        pthread_mutex_lock(&sampler->cache.lock);
        return &sampler->cache.snapshot;
    }

    pthread_mutex_lock(&sampler->cache.lock);
    keep_active(sampler, kind, now_ms);
    while (sampler->refreshes_completed != sampler->refreshes_requested &&
           jobq__clock_mono_ms() < sampler->request_deadline_ms)
        wait_until(sampler, sampler->request_deadline_ms);
    return &sampler->cache.snapshot;
}

const jobq__snapshot *jobq__sampler_lock_nowait(jobq__sampler *sampler)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    pthread_mutex_lock(&sampler->cache.lock);
    if (sampler->cache.snapshot.count > JOBQ__MANY_QUEUES)
        keep_active(sampler, JOBQ__SAMPLE_QUEUES, now_ms);
    return &sampler->cache.snapshot;
}

bool jobq__sampler_is_store_large(jobq__sampler *sampler)
{
    bool is_large;

    pthread_mutex_lock(&sampler->cache.lock);
    is_large = jobq__snapshot_is_large(&sampler->cache.snapshot);
    pthread_mutex_unlock(&sampler->cache.lock);
    return is_large;
}

void jobq__sampler_unlock(jobq__sampler *sampler)
{
    pthread_mutex_unlock(&sampler->cache.lock);
}

static void free_sampler(jobq__sampler *sampler)
{
    jobq__snapshot_free(&sampler->cache.snapshot);
    if (!sampler->refresher.is_inline) /* an inline sampler borrows its connection */
        jobq_queue_free(sampler->cache.store);
    pthread_cond_destroy(&sampler->condition);
    pthread_mutex_destroy(&sampler->cache.lock);
    free(sampler);
}

jobq__sampler *jobq__sampler_new(bool is_inline)
{
    jobq__sampler *sampler = calloc(1, sizeof(*sampler));

    if (!sampler)
        return NULL;
    jobq__refresher_init(&sampler->refresher, &sampler->cache, is_inline);
    pthread_mutex_init(&sampler->cache.lock, NULL);
    pthread_cond_init(&sampler->condition, NULL);
    return sampler;
}

void jobq__sampler_use_queue(jobq__sampler *sampler, jobq_queue *queue)
{
    sampler->cache.store = queue;
}

int jobq__sampler_start(jobq__server *server)
{
    jobq__sampler *sampler = jobq__sampler_new(/* is_inline */ false);
    int rc;

    if (!sampler)
        return jobq__server_fail(server, JOBQ_ENOMEM, "cannot start the sampler: out of memory");

    request_refresh(sampler);
    rc = jobq_queue_clone(server->queue, &sampler->cache.store);
    if (rc < 0)
        rc = jobq__server_fail(server, rc, "cannot open a second connection to the store: %s",
                               jobq_error_message(jobq_error_last()));
    else if (jobq__thread_start(&sampler->thread, run_sampler, sampler) != 0)
        rc = jobq__server_fail(server, JOBQ_ENOMEM,
                               "cannot start the sampler: no more threads can be created");
    if (rc < 0)
        free_sampler(sampler);
    else
        server->sampler = sampler;
    return rc;
}

void jobq__sampler_stop(jobq__sampler *sampler)
{
    if (!sampler)
        return;
    if (!sampler->refresher.is_inline) {
        pthread_mutex_lock(&sampler->cache.lock);
        sampler->refresher.is_stopping = true;
        pthread_cond_broadcast(&sampler->condition);
        pthread_mutex_unlock(&sampler->cache.lock);
        pthread_join(sampler->thread, NULL);
    }
    free_sampler(sampler);
}
