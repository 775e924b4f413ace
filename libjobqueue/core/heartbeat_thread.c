/* SPDX-License-Identifier: MIT */
#include "core/heartbeat_thread.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>

#include "config/settings.h"
#include "core/queue.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"
#include "util/os/platform.h"
#include "util/os/process.h"

enum { RETRY_MS = 1000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

typedef struct {
    jobq__heartbeat_list *list;
    jobq__store *store; /* a connection of its own */
    pthread_t id;
} renewal_thread;

struct jobq__heartbeat_list {
    int64_t fork_generation; /* of the process that created the list; a fork changes it */
    atomic_int references;   /* the queue handle and each heartbeat */
    pthread_mutex_t lock;    /* guards the fields below, and the changing ones of each heartbeat */
    pthread_cond_t changed;
    jobq__heartbeat *first;
    renewal_thread *thread; /* NULL if the list is empty; clearing it stops the thread */
};

struct jobq__heartbeat {
    jobq__heartbeat_list *list;
    jobq__heartbeat *next;
    jobq_slice worker_id, job_queue;
    jobq_lease_token token;
    int64_t lease_ms, due_mono_ms;
    bool renewing; /* in a store call, for which the lock is released */
    atomic_bool lost_lease;
};

/* ---- the thread ------------------------------------------------------------------------------ */

static void wait_for_change(jobq__heartbeat_list *list, int64_t timeout_ms)
{
    struct timespec until;
    int64_t ns;

    clock_gettime(CLOCK_MONOTONIC, &until);
    ns = until.tv_nsec + timeout_ms * NS_PER_MS;
    until.tv_sec += (time_t)(ns / NS_PER_S);
    until.tv_nsec = (long)(ns % NS_PER_S);
    jobq__os_cond_wait(&list->changed, &list->lock, &until);
}

static jobq__heartbeat *find_next_due(const jobq__heartbeat_list *list)
{
    jobq__heartbeat *earliest = NULL;

    for (jobq__heartbeat *heartbeat = list->first; heartbeat; heartbeat = heartbeat->next)
        if (!atomic_load(&heartbeat->lost_lease) &&
            (!earliest || heartbeat->due_mono_ms < earliest->due_mono_ms))
            earliest = heartbeat;
    return earliest;
}

/* Renews one lease and schedules the next renewal, sooner after an error. The caller holds the
 * list's lock, which is released during the store call. */
static void renew(const renewal_thread *thread, jobq__heartbeat *heartbeat)
{
    jobq__heartbeat_list *list = thread->list;
    const int64_t interval_ms = jobq__renewal_interval_ms(heartbeat->lease_ms);
    jobq_renewal renewal = {.worker = heartbeat->worker_id,
                            .lease_ms = heartbeat->lease_ms,
                            .running = &heartbeat->token,
                            .running_count = 1,
                            .running_queue = heartbeat->job_queue};
    int rc;

    heartbeat->renewing = true;
    pthread_mutex_unlock(&list->lock);
    rc = jobq__store_renew(thread->store, &renewal);
    pthread_mutex_lock(&list->lock);
    heartbeat->renewing = false;
    atomic_store(&heartbeat->lost_lease, rc == JOBQ_ELEASE);
    heartbeat->due_mono_ms =
        jobq__clock_mono_ms() + (rc < 0 && RETRY_MS < interval_ms ? RETRY_MS : interval_ms);
    pthread_cond_broadcast(&list->changed);
}

static void *renew_until_stopped(void *argument)
{
    const renewal_thread *thread = argument;
    jobq__heartbeat_list *list = thread->list;

    pthread_mutex_lock(&list->lock);
    while (list->thread == thread) {
        jobq__heartbeat *heartbeat = find_next_due(list);
        const int64_t wait_ms =
            heartbeat ? heartbeat->due_mono_ms - jobq__clock_mono_ms() : RETRY_MS;

        if (heartbeat && wait_ms <= 0)
            renew(thread, heartbeat);
        else
            wait_for_change(list, wait_ms);
    }
    pthread_mutex_unlock(&list->lock);
    jobq__store_free(thread->store);
    return NULL;
}

static int clone_store(const jobq_queue *queue, jobq__store **store_out)
{
    jobq_conf *conf = jobq__conf_copy(queue->conf); /* jobq__store_clone rewrites it */
    const int rc = conf ? jobq__store_clone(queue->store, conf, store_out) : jobq__error_nomem();

    jobq_conf_free(conf);
    return rc;
}

/* The caller holds the list's lock. */
static int start_thread(jobq__heartbeat_list *list, const jobq_queue *queue)
{
    renewal_thread *thread = jobq__zalloc(sizeof(*thread));
    int rc;

    if (!thread)
        return jobq__error_nomem();
    thread->list = list;
    rc = clone_store(queue, &thread->store);
    if (rc < 0) {
        jobq__free(thread);
        return rc;
    }
    rc = jobq__thread_start(&thread->id, renew_until_stopped, thread);
    if (rc == 0) {
        list->thread = thread;
        return 0;
    }
    jobq__store_free(thread->store);
    jobq__free(thread);
    return jobq__error_set(JOBQ_ENOMEM, "cannot start a thread to renew the lease: %s",
                           strerror(rc));
}

/* ---- the list -------------------------------------------------------------------------------- */

/* False for NULL, and for a list that was inherited through fork(). Such a list must be neither
 * used nor freed: its thread does not exist in the child, and its lock may be held. */
static bool belongs_to_this_process(const jobq__heartbeat_list *list)
{
    return list && list->fork_generation == jobq__fork_generation();
}

static jobq__heartbeat_list *get_or_create_list(jobq_queue *queue)
{
    jobq__heartbeat_list *list = queue->heartbeats;

    if (belongs_to_this_process(list))
        return list;
    queue->heartbeats = list = jobq__zalloc(sizeof(*list));
    if (list) {
        list->fork_generation = jobq__fork_generation();
        atomic_init(&list->references, 1);
        pthread_mutex_init(&list->lock, NULL);
        jobq__os_cond_init(&list->changed);
    }
    return list;
}

void jobq__heartbeat_list_release(jobq__heartbeat_list *list)
{
    if (!belongs_to_this_process(list) || atomic_fetch_sub(&list->references, 1) > 1)
        return;
    pthread_cond_destroy(&list->changed);
    pthread_mutex_destroy(&list->lock);
    jobq__free(list);
}

int jobq__heartbeat_start(jobq_queue *queue, jobq_slice worker_id, jobq_slice job_queue,
                          jobq_lease_token token, int64_t lease_ms, jobq__heartbeat **heartbeat_out)
{
    jobq__heartbeat_list *list;
    jobq__heartbeat *heartbeat;
    int rc;

    /* No other process can take over the jobs of an in-memory store. */
    if (!(jobq__store_driver(queue->store)->features & JOBQ_FEATURE_SHARED))
        return 0;
    list = get_or_create_list(queue);
    heartbeat = list ? jobq__zalloc(sizeof(*heartbeat)) : NULL;
    if (!heartbeat)
        return jobq__error_nomem();
    heartbeat->list = list;
    heartbeat->worker_id = worker_id;
    heartbeat->job_queue = job_queue;
    heartbeat->token = token;
    heartbeat->lease_ms = lease_ms;
    heartbeat->due_mono_ms = jobq__clock_mono_ms() + jobq__renewal_interval_ms(lease_ms);

    pthread_mutex_lock(&list->lock);
    rc = list->thread ? 0 : start_thread(list, queue);
    if (rc == 0) {
        atomic_fetch_add(&list->references, 1);
        heartbeat->next = list->first;
        list->first = *heartbeat_out = heartbeat;
        pthread_cond_broadcast(&list->changed);
    }
    pthread_mutex_unlock(&list->lock);
    if (rc < 0)
        jobq__free(heartbeat);
    return rc;
}

bool jobq__heartbeat_lost_lease(const jobq__heartbeat *heartbeat)
{
    return heartbeat && atomic_load(&heartbeat->lost_lease);
}

void jobq__heartbeat_stop(jobq__heartbeat *heartbeat)
{
    jobq__heartbeat_list *list = heartbeat ? heartbeat->list : NULL;
    renewal_thread *stopped_thread = NULL;
    jobq__heartbeat **link;

    if (!belongs_to_this_process(list))
        return;
    pthread_mutex_lock(&list->lock);
    for (link = &list->first; *link != heartbeat;)
        link = &(*link)->next;
    *link = heartbeat->next;
    while (heartbeat->renewing)
        pthread_cond_wait(&list->changed, &list->lock);
    if (!list->first) {
        stopped_thread = list->thread;
        list->thread = NULL;
        pthread_cond_broadcast(&list->changed);
    }
    pthread_mutex_unlock(&list->lock);
    if (stopped_thread)
        pthread_join(stopped_thread->id, NULL);
    jobq__free(stopped_thread);
    jobq__free(heartbeat);
    jobq__heartbeat_list_release(list);
}
