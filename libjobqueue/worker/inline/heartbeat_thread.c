/* SPDX-License-Identifier: MIT
 *
 * A thread that renews the lease of an inline worker (one that runs handlers in its own process)
 * while a job without a timeout blocks the worker's loop.
 */
#include "worker/inline/heartbeat_thread.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <time.h>

#include "core/queue.h"
#include "util/alloc.h"
#include "util/fork.h"
#include "util/platform.h"

enum { RETRY_MS = 1000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

struct jobq__heartbeat_thread {
    const jobq_queue *queue;
    jobq_slice worker_id;
    jobq_lease_token token;
    int64_t lease_ms;
    int64_t fork_generation;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool stopping; /* guarded by lock */
    atomic_bool lost_lease;
};

/* Returns false if the heartbeat was stopped before the delay had passed. */
static bool sleep_for(jobq__heartbeat_thread *heartbeat, int64_t delay_ms)
{
    struct timespec until;
    int64_t ns;
    bool stopping;
    int rc = 0;

    clock_gettime(CLOCK_MONOTONIC, &until);
    ns = until.tv_nsec + delay_ms * NS_PER_MS;
    until.tv_sec += (time_t)(ns / NS_PER_S);
    until.tv_nsec = (long)(ns % NS_PER_S);
    pthread_mutex_lock(&heartbeat->lock);
    while (!heartbeat->stopping && rc == 0)
        rc = jobq__os_cond_wait(&heartbeat->wake, &heartbeat->lock, &until);
    stopping = heartbeat->stopping;
    pthread_mutex_unlock(&heartbeat->lock);
    return !stopping;
}

static void *renew_until_stopped(void *argument)
{
    jobq__heartbeat_thread *heartbeat = argument;
    const int64_t interval_ms = heartbeat->lease_ms / 3 + 1;
    const int64_t retry_ms = interval_ms < RETRY_MS ? interval_ms : RETRY_MS;
    jobq_queue *connection = NULL;
    int rc = 0;

    while (rc != JOBQ_ELEASE && sleep_for(heartbeat, rc < 0 ? retry_ms : interval_ms)) {
        jobq_renewal renewal = {.worker = heartbeat->worker_id,
                                .lease_ms = heartbeat->lease_ms,
                                .running = &heartbeat->token,
                                .running_count = 1};

        if (!connection)
            rc = jobq_queue_clone(heartbeat->queue, &connection);
        if (connection)
            rc = jobq__store_renew(connection->store, &renewal);
    }
    atomic_store(&heartbeat->lost_lease, rc == JOBQ_ELEASE);
    jobq_queue_free(connection);
    return NULL;
}

static void free_heartbeat(jobq__heartbeat_thread *heartbeat)
{
    pthread_cond_destroy(&heartbeat->wake);
    pthread_mutex_destroy(&heartbeat->lock);
    jobq__free(heartbeat);
}

jobq__heartbeat_thread *jobq__heartbeat_thread_start(const jobq_queue *queue, jobq_slice worker_id,
                                                     jobq_lease_token token, int64_t lease_ms)
{
    jobq__heartbeat_thread *heartbeat = jobq__zalloc(sizeof(*heartbeat));
    sigset_t all, previous;
    int rc;

    if (!heartbeat)
        return NULL;
    heartbeat->queue = queue;
    heartbeat->worker_id = worker_id;
    heartbeat->token = token;
    heartbeat->lease_ms = lease_ms;
    heartbeat->fork_generation = jobq__fork_generation();
    pthread_mutex_init(&heartbeat->lock, NULL);
    jobq__os_cond_init(&heartbeat->wake);

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    rc = pthread_create(&heartbeat->thread, NULL, renew_until_stopped, heartbeat);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (rc == 0)
        return heartbeat;
    free_heartbeat(heartbeat);
    return NULL;
}

bool jobq__heartbeat_thread_lost_lease(const jobq__heartbeat_thread *heartbeat)
{
    return heartbeat && atomic_load(&heartbeat->lost_lease);
}

void jobq__heartbeat_thread_stop(jobq__heartbeat_thread *heartbeat)
{
    if (!heartbeat || heartbeat->fork_generation != jobq__fork_generation())
        return;
    pthread_mutex_lock(&heartbeat->lock);
    heartbeat->stopping = true;
    pthread_cond_signal(&heartbeat->wake);
    pthread_mutex_unlock(&heartbeat->lock);
    pthread_join(heartbeat->thread, NULL);
    free_heartbeat(heartbeat);
}
