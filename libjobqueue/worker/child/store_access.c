/* SPDX-License-Identifier: MIT
 *
 * Gets a running job's progress, result and steps into the store.
 */
#include <string.h>

#include "util/clock.h"
#include "worker/child/child.h"

enum { RESULT_RETAINED_MAX = 65536 }; /* a larger encoding buffer is freed after use */

/* ---- progress -------------------------------------------------------------------------------- */

/* The dispatcher polls the progress, so it needs no wakeup. */
int jobq__child_progress(jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;

    jobq__job_encode_result(job, /* with_result */ false, &child->result_data);
    if (child->result_data.n > 0 && child->result_data.n <= JOBQ__PROGRESS_SIZE)
        jobq__slot_write_progress(child->slot, job->concurrency_slot,
                                  child->attempts[job->concurrency_slot].delivery_number,
                                  child->result_data.p, child->result_data.n);
    return 0;
}

/* ---- results --------------------------------------------------------------------------------- */

/* Returns false if the worker is exiting and will store no more results. */
static bool wait_for_overflow_buffer(const jobq_worker *worker)
{
    jobq__slot *slot = worker->child->slot;

    for (;;) {
        const uint32_t seen_wakeups = atomic_load(&slot->wakeup);

        if (!atomic_load(&slot->large_result_owner))
            return true;
        if (!jobq__child_wait_for_dispatcher(worker, seen_wakeups))
            return false;
    }
}

/* Returns false if the result does not fit in the overflow buffer or the worker is exiting. */
static bool write_large_result(const jobq_worker *worker, uint64_t delivery_number,
                               const jobq__buf *result_data)
{
    const jobq__shared *shared = &worker->shared;
    jobq__slot *slot = worker->child->slot;

    if (result_data->n > shared->result_buffer_size || !wait_for_overflow_buffer(worker))
        return false;
    atomic_store(&slot->large_result_n, (int64_t)result_data->n);
    memcpy(jobq__slot_result_buffer(shared, worker->slot), result_data->p, result_data->n);
    atomic_store(&slot->large_result_owner, delivery_number);
    return true;
}

/* Large data moves to the overflow buffer. If that fails, the message gets the size 0. */
static void attach_data(const jobq_worker *worker, jobq__result_message *message, jobq__buf *data)
{
    message->result_n = (uint32_t)data->n;
    if (data->n <= JOBQ__RING_RESULT_MAX)
        return;

    message->result_in_overflow = write_large_result(worker, message->delivery_number, data);
    if (!message->result_in_overflow)
        message->result_n = 0;
    if (data->cap > RESULT_RETAINED_MAX)
        jobq__buf_free(data);
}

void jobq__child_encode_result(const jobq_worker *worker, const jobq_job *job,
                               jobq__result_message *result)
{
    jobq__job_encode_result(job, /* with_result */ true, &worker->child->result_data);
    attach_data(worker, result, &worker->child->result_data);
}

void jobq__child_encode_revision(const jobq_worker *worker, const jobq_job *job,
                                 jobq__result_message *result)
{
    jobq__buf_reset(&worker->child->result_data);
    jobq__buf_add(&worker->child->result_data, job->revision.p, job->revision.n);
    attach_data(worker, result, &worker->child->result_data);
    /* If the revision could not be passed on, STOPPED requeues the job without using a try. */
    if (result->result_n == 0)
        result->outcome = JOBQ_OUTCOME_STOPPED;
}

/* ---- the connections for steps and fenced statements ----------------------------------------- */

/* Locks and returns the first free connection, so that another is opened only when calls overlap.
 * Waits for one if all are busy. SQLite has one writer at a time, so it gets one connection. */
static jobq__child_connection *lock_connection(const jobq_worker *worker, const jobq_job *job)
{
    jobq__child_connection *connections = worker->child->connections;
    const bool is_sqlite = jobq__store_file(worker->queue->store) != NULL;
    const size_t count = is_sqlite ? 1 : JOBQ__CHILD_CONNECTIONS;

    for (size_t i = 0; i < count; i++)
        if (pthread_mutex_trylock(&connections[i].lock) == 0)
            return &connections[i];
    pthread_mutex_lock(&connections[job->concurrency_slot % count].lock);
    return &connections[job->concurrency_slot % count];
}

int jobq__child_acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    const jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;
    jobq__child_connection *connection;
    int rc = 0;

    access->store = worker->queue->store;
    access->lease_ms = worker->run_conf->s.lease_ms;
    access->worker = jobq__slice_text(worker->shared.control_block->worker_id);
    if (worker->shared.concurrency <= 1 && jobq__store_is_open(access->store))
        return 0; /* without concurrent jobs, the application's open connection can be shared */

    connection = lock_connection(worker, job);
    if (!connection->queue)
        rc = jobq_queue_clone(worker->queue, &connection->queue); /* has its own connection */
    if (rc < 0) {
        pthread_mutex_unlock(&connection->lock);
        return rc;
    }
    child->attempts[job->concurrency_slot].connection = connection;
    access->store = connection->queue->store;
    connection->used_ms = jobq__clock_mono_ms();
    return 0;
}

void jobq__child_release_store(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    jobq__child_attempt *attempt = &worker->child->attempts[job->concurrency_slot];

    if (attempt->connection)
        pthread_mutex_unlock(&attempt->connection->lock);
    attempt->connection = NULL;
}

void jobq__child_close_connections(jobq_worker *worker, int64_t min_idle_ms)
{
    if (worker->child->running != 0)
        return; /* a running job may be using a connection */
    for (size_t i = 0; i < JOBQ__CHILD_CONNECTIONS; i++) {
        const jobq__child_connection *connection = &worker->child->connections[i];

        if (connection->queue && jobq__clock_mono_ms() - connection->used_ms >= min_idle_ms)
            jobq__store_disconnect(connection->queue->store);
    }
}
