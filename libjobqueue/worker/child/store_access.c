/* SPDX-License-Identifier: MIT
 *
 * Progress reports, results and fenced statements of jobs that run in a child process. Progress and
 * results go to the dispatcher process through shared memory (the child's slot).
 *
 * The connection for statements is opened on first use and closed when the job ends, so that idle
 * children occupy no server connections. Handlers may close any descriptor, so the connection's
 * descriptors are verified before each use and before closing them.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/error.h"
#include "util/process.h"
#include "util/str.h"
#include "worker/child/child.h"

enum { RESULT_RETAINED_MAX = 65536 };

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

/* ---- the connection for fenced statements ---------------------------------------------------- */

static int add_fd(void *user_data, int fd)
{
    jobq__fd_set *set = user_data;

    if (fd > 2 && fd < JOBQ__FD_SET_SIZE)
        set->bits[fd / 64] |= (uint64_t)1 << fd % 64;
    return 0;
}

static void list_fds(jobq__fd_set *set)
{
    memset(set, 0, sizeof(*set));
    jobq__process_each_fd(add_fd, set);
}

static bool contains_fd(const jobq__fd_set *set, int fd)
{
    return set->bits[fd / 64] >> fd % 64 & 1;
}

static void record_fd(jobq__child_connection *connection, int fd)
{
    const size_t n = connection->count;

    if (n < JOBQ_ARRAY_LENGTH(connection->fds) &&
        jobq__fd_identify(fd, &connection->fds[n].identity))
        connection->fds[connection->count++].fd = fd;
}

/* After a store call: records which descriptors belong to the connection, so that is_intact() can
 * detect later that a handler has closed one. These are the descriptors that the call opened and
 * those recorded earlier. The earlier ones are identified again, because the driver may have
 * reconnected under the same descriptor number. */
static void record_fds(jobq__child_connection *connection)
{
    const jobq__child_connection old = *connection;
    jobq__fd_set open_fds;

    list_fds(&open_fds);
    connection->count = 0;
    for (size_t i = 0; i < old.count; i++)
        if (contains_fd(&open_fds, old.fds[i].fd))
            record_fd(connection, old.fds[i].fd);
    for (int fd = 3; fd < JOBQ__FD_SET_SIZE; fd++)
        if (contains_fd(&open_fds, fd) && !contains_fd(&old.before, fd))
            record_fd(connection, fd);
}

static void clear_fds(jobq__child_connection *connection)
{
    connection->opened_by_library = false;
    connection->count = 0;
}

static bool is_intact(const jobq__child_connection *connection)
{
    for (size_t i = 0; i < connection->count; i++)
        if (!jobq__fd_is(connection->fds[i].fd, &connection->fds[i].identity))
            return false;
    return true;
}

/* Drops the connection without closing its descriptors, which may have been reused. A file-based
 * store keeps per-process state that is now invalid, so in that case the child is recycled. */
static void abandon(jobq_worker *worker)
{
    jobq__store *store = worker->queue->store;

    jobq__store_abandon(store);
    clear_fds(&worker->child->connection);
    if (!(jobq__store_driver(store)->features & JOBQ_FEATURE_FILE))
        return;
    worker->child->connection.broken = true;
    jobq__child_recycle(worker, "a handler closed the connection to the store");
}

static bool is_open(const jobq_worker *worker)
{
    return jobq__store_is_open(worker->queue->store);
}

int jobq__child_acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    jobq_worker *worker = job->owner;
    struct jobq__child *child = worker->child;
    jobq__child_connection *connection = &child->connection;

    if (connection->opened_by_library && !is_open(worker)) /* closed by the application */
        clear_fds(connection);
    if (connection->opened_by_library && !is_intact(connection))
        abandon(worker);
    if (connection->broken)
        return jobq__error_set(JOBQ_EIO,
                               "job %s: the application closed the store's file descriptor; the "
                               "child process will be replaced after this job",
                               job->id);
    access->store = worker->queue->store;
    access->lease_ms = worker->run_conf->s.lease_ms;
    access->worker = jobq__slice_text(worker->shared.control_block->worker_id);
    if (is_open(worker) && !connection->opened_by_library) /* opened by the application */
        return 0;
    list_fds(&connection->before);
    connection->opened_by_library = true;
    connection->users += !child->attempts[job->concurrency_slot].uses_connection;
    child->attempts[job->concurrency_slot].uses_connection = true;
    return 0;
}

void jobq__child_release_store(const jobq_job *job)
{
    const jobq_worker *worker = job->owner;
    jobq__child_connection *connection = &worker->child->connection;

    if (connection->opened_by_library)
        record_fds(connection);
}

void jobq__child_release_connection(jobq_worker *worker, jobq__child_attempt *attempt)
{
    jobq__child_connection *connection = &worker->child->connection;

    attempt->uses_connection = false;
    if (--connection->users > 0 || !connection->opened_by_library)
        return;
    if (!is_open(worker) || is_intact(connection))
        jobq__store_disconnect(worker->queue->store);
    else
        abandon(worker);
    clear_fds(connection);
}
