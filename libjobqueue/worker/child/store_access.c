/* SPDX-License-Identifier: MIT
 *
 * Progress reports, results and fenced statements of jobs that run in a child process. Progress and
 * results go to the dispatcher process through shared memory (the child's slot).
 *
 * The connection for steps and statements is opened on first use and closed when the child is idle,
 * so that idle children occupy no server connections. Handlers may close any descriptor, so the
 * connection's descriptors are verified before each use, after each job and before closing them.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <poll.h>
#include <string.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/child/child.h"

enum { RESULT_RETAINED_MAX = 65536, PROBE_SIZE = 64 };

/* ---- progress -------------------------------------------------------------------------------- */

/* No wakeup is needed, because the dispatcher polls while jobs are running. */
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

/* Waits until the previous large result is stored. Returns false if the worker is exiting and will
 * store no more results. */
static bool wait_for_result_buffer(const jobq_worker *worker)
{
    jobq__slot *slot = worker->child->slot;

    for (;;) {
        const uint32_t seen = atomic_load(&slot->wakeup);

        if (!atomic_load(&slot->large_result_owner))
            return true;
        if (!jobq__child_wait_for_dispatcher(worker, seen))
            return false;
    }
}

static bool write_large_result(const jobq_worker *worker, uint64_t delivery_number,
                               const jobq__buf *result_data)
{
    const jobq__shared *shared = &worker->shared;
    jobq__slot *slot = worker->child->slot;

    if (result_data->n > shared->result_buffer_size || !wait_for_result_buffer(worker))
        return false;
    atomic_store(&slot->large_result_n, (int64_t)result_data->n);
    memcpy(jobq__slot_result_buffer(shared, worker->slot), result_data->p, result_data->n);
    atomic_store(&slot->large_result_owner, delivery_number);
    return true;
}

void jobq__child_encode_result(const jobq_worker *worker, const jobq_job *job,
                               jobq__result_message *result)
{
    struct jobq__child *child = worker->child;

    jobq__job_encode_result(job, /* with_result */ true, &child->result_data);
    result->result_n = (uint32_t)child->result_data.n;
    if (child->result_data.n <= JOBQ__RESULT_RING / 4)
        return;
    result->result_in_overflow = write_large_result(worker, result->delivery, &child->result_data);
    if (!result->result_in_overflow)
        result->result_n = 0;
    if (child->result_data.cap > RESULT_RETAINED_MAX)
        jobq__buf_free(&child->result_data);
}

/* ---- the connection for steps and fenced statements ------------------------------------------ */

/* Marks the descriptors that are not open with POLLNVAL, in one system call. */
static bool probe_fds(struct pollfd *fds, size_t n)
{
    int rc;

    while ((rc = poll(fds, (nfds_t)n, 0)) < 0 && errno == EINTR)
        ;
    return rc >= 0;
}

/* Before a store call: notes the lowest free descriptors, which are the ones that it would open. */
static void find_free_fds(jobq__child_connection *connection)
{
    struct pollfd block[PROBE_SIZE];
    size_t n = 0;

    for (int first = 3; n < JOBQ_ARRAY_LENGTH(connection->free_fds); first += PROBE_SIZE) {
        for (int i = 0; i < PROBE_SIZE; i++)
            block[i] = (struct pollfd){.fd = first + i};
        if (!probe_fds(block, PROBE_SIZE))
            break;
        for (int i = 0; i < PROBE_SIZE && n < JOBQ_ARRAY_LENGTH(connection->free_fds); i++)
            if (block[i].revents & POLLNVAL)
                connection->free_fds[n++] = block[i].fd;
    }
    connection->free_count = n;
}

/* Does nothing if the descriptor is not open. */
static void record_fd(jobq__child_connection *connection, int fd)
{
    const size_t n = connection->count;

    if (n < JOBQ_ARRAY_LENGTH(connection->fds) &&
        jobq__fd_identify(fd, &connection->fds[n].identity))
        connection->fds[connection->count++].fd = fd;
}

/* After a store call that connected: records which descriptors belong to the connection, so that
 * is_intact() can detect later that a handler has closed one. These are the descriptors that the
 * call opened and those recorded earlier. The earlier ones are identified again, because the driver
 * may have reconnected under the same descriptor number. */
static void record_fds(jobq__child_connection *connection)
{
    const size_t old_count = connection->count;

    connection->count = 0;
    for (size_t i = 0; i < old_count; i++)
        record_fd(connection, connection->fds[i].fd);
    for (size_t i = 0; i < connection->free_count; i++)
        record_fd(connection, connection->free_fds[i]);
}

static bool is_intact(const jobq__child_connection *connection)
{
    for (size_t i = 0; i < connection->count; i++)
        if (!jobq__fd_is(connection->fds[i].fd, &connection->fds[i].identity))
            return false;
    return true;
}

/* The connection is dropped without closing its descriptors, which may have been reused. A
 * file-based store keeps per-process state that is then invalid, so the child is recycled. */
void jobq__child_check_connection(jobq_worker *worker)
{
    jobq__child_connection *connection = &worker->child->connection;

    if (is_intact(connection))
        return;
    jobq__store_abandon(connection->queue->store);
    connection->count = 0;
    if (!(jobq__store_driver(connection->queue->store)->features & JOBQ_FEATURE_FILE))
        return;
    connection->broken = true;
    jobq__child_recycle(worker, "a handler closed the connection to the store");
}

int jobq__child_acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    jobq_worker *worker = job->owner;
    jobq__child_connection *connection = &worker->child->connection;
    int rc;

    jobq__child_check_connection(worker);
    if (connection->broken)
        return jobq__error_set(JOBQ_EIO,
                               "job %s: the application closed the store's file descriptor; the "
                               "child process will be replaced after this job",
                               job->id);
    access->store = worker->queue->store;
    access->lease_ms = worker->run_conf->s.lease_ms;
    access->worker = jobq__slice_text(worker->shared.control_block->worker_id);
    if (jobq__store_is_open(access->store)) /* the application has a connection already */
        return 0;
    if (!connection->queue && (rc = jobq_queue_clone(worker->queue, &connection->queue)) < 0)
        return rc;
    access->store = connection->queue->store;
    connection->used_ms = jobq__clock_mono_ms();
    find_free_fds(connection);
    return 0;
}

/* Descriptors are recorded only if the connection is new or has changed. Otherwise one that another
 * thread opened during the call would be mistaken for a part of it. */
void jobq__child_release_store(const jobq_job *job, const jobq__job_store_access *access)
{
    const jobq_worker *worker = job->owner;
    jobq__child_connection *connection = &worker->child->connection;

    if (access->store != worker->queue->store && (connection->count == 0 || !is_intact(connection)))
        record_fds(connection);
}

void jobq__child_close_connection(jobq_worker *worker, int64_t min_idle_ms)
{
    jobq__child_connection *connection = &worker->child->connection;

    if (!connection->queue || worker->child->running > 0 ||
        jobq__clock_mono_ms() - connection->used_ms < min_idle_ms)
        return;
    jobq__child_check_connection(worker);
    jobq__store_disconnect(connection->queue->store);
    connection->count = 0;
}
